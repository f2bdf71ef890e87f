"""What numbers of latents depend on stands beside them."""

from pathlib import Path

from pvvae.lab.latents.analysis import AnalysedVAE, KeptLatents
from pvvae.lab.latents.page import notes_on
from pvvae.metrics.results import Results, Value
from pvvae.run.items import ItemResults


def _vae(label: str, shape: list[int], **notes: str | None) -> AnalysedVAE:
    results = Results(
        metrics={name: Value(value=1.0, note=note) for name, note in notes.items()},
        protocol={},
        counts={},
        facts={"latent_shape": shape},
    )
    return AnalysedVAE(label, results, KeptLatents(ItemResults(Path("none")), []), (4, 8))


def test_a_note_stands_once_with_its_numbers_and_the_vaes_that_have_it() -> None:
    one = _vae("one", [6, 3, 4, 4], viv="sized", rank_time="sized", lds=None)
    two = _vae("two", [6, 3, 4, 4], viv="sized", rank_time=None, lds="few")
    assert notes_on([one, two], named=str) == ["rank_time (one); viv: sized.", "lds (two): few."]
    assert notes_on([one], named=str.upper) == ["RANK_TIME; VIV: sized."]


def test_latents_of_several_sizes_are_named() -> None:
    both = [_vae("one", [6, 3, 4, 4]), _vae("two", [12, 3, 2, 2])]
    (line,) = notes_on(both, named=str)
    assert line.startswith("These latents differ in size (one 6 × 3 × 4 × 4, two 12 × 3 × 2 × 2):")
