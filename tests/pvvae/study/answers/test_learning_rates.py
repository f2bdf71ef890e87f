"""What a page says of arms that were also run at each other's learning rates."""

from pvvae.study.analysis import analyse
from pvvae.study.answers.learning_rates import edge_warnings
from pvvae.study.outcomes import Outcome, RateChoice
from pvvae.study.spec.study import read_study
from tests.support.tiny import CONFIGS

STUDY = read_study(CONFIGS / "studies/backbones.yaml")
CNN, VIT, CNN_MOVED, VIT_MOVED = STUDY.factors["backbone"]


def analysed(psnr, *, rates=(1e-3, 4e-3)):
    """Of cells with this PSNR, in which the CNN and the Transformer chose these rates."""
    grid = {"measure": "psnr", "steps": 9, "rates": (5e-4, 1e-3, 4e-3), "scores": (1.0, 2.0, None)}
    own = dict(zip((CNN, VIT, VIT_MOVED, CNN_MOVED), 2 * rates, strict=True))
    outcomes = [
        Outcome(
            arm={"backbone": name},
            seed=seed,
            values={"psnr": value + 0.1 * seed * (name in (VIT, VIT_MOVED)), "heldout": value},
            curves={"heldout": ((0, 10.0), (9, value))},
            sweeps={"vae": RateChoice(rate=own[name], **grid)},
        )
        for name, value in psnr.items()
        for seed in STUDY.seeds
    ]
    return analyse(STUDY, outcomes)


def test_the_effect_is_given_at_each_arm_s_rate():
    found = analysed({CNN: 20.0, VIT: 22.0, CNN_MOVED: 9.0, VIT_MOVED: 19.0})
    assert not found.doubts  # a cell need not learn at a rate that is not its own
    assert (
        "With shared learning rates, the Transformer changes the PSNR not by +2.1 dB "
        "(95% interval: 1.9 dB to 2.3 dB) but by −0.9 dB (95% interval: −1.1 dB to −0.7 dB) at the "
        "rates of CNN, and by +13.1 dB (95% interval: 12.9 dB to 13.3 dB) at the rates of "
        "Transformer."
    ) in found.sentences
    (warning,) = edge_warnings(found.sweeps)
    assert "of Transformer, 0.004, is the highest" in warning


def test_a_missing_cell_and_equal_rates_are_said():
    found = analysed({CNN: 20.0, VIT: 22.0, VIT_MOVED: 19.0})
    assert any("unknown amount at the rates of Transformer" in s for s in found.sentences)
    same = analysed({CNN: 20.0, VIT: 22.0}, rates=(1e-3, 1e-3))
    assert sum("chose the same learning rates" in sentence for sentence in same.sentences) == 1
