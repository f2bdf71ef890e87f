"""Tables 2 and 7, Figures 5 and 6: reconstruction, prediction error and latent distances."""

from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from statistics import fmean, median

import numpy as np
from torch import Tensor

from arch.interface import PeerConfig
from arch.ranges import Number, TileKey
from pvvae import distributed
from pvvae.artefacts.probes import ArtefactProber, default_clips
from pvvae.artefacts.summary import KEY as ARTEFACTS
from pvvae.artefacts.summary import sentences, summarise_rows
from pvvae.autoencoder.tiling import TiledBackbone, with_tile_key
from pvvae.config.reading import read_object
from pvvae.data.clip_shape import ClipRate
from pvvae.data.held_out import HeldOutClips
from pvvae.data.latents.metadata import encoder_digest
from pvvae.data.read_ahead import read_all
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.errors import ConfigError
from pvvae.evaluate.clip_set import EvaluationClips
from pvvae.evaluate.judges import Judges
from pvvae.evaluate.reconstruction import (
    JUDGE,
    PCA,
    UNTRAINED,
    ReconstructionScorer,
    Summary,
    check_inner_frames,
    summarise,
)
from pvvae.evaluate.stage import EvaluationConfig, finish_with_results
from pvvae.evaluate.timing.rounds import Load, spread
from pvvae.evaluate.timing.speed import Rounds, flops, time_in_turn
from pvvae.files import write_array
from pvvae.metrics.lpips import check_side
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.pixel_errors import clip_psnrs
from pvvae.metrics.plugin_scorer import PluginScorer
from pvvae.metrics.plugins.interface import check_metrics
from pvvae.metrics.results import FILE, Results, Value
from pvvae.metrics.weight_catalog import I3D_KINETICS, LPIPS_ALEX
from pvvae.metrics.weight_loading import weights_digest
from pvvae.model import PredictiveVAE
from pvvae.pretrained.baseline import FIT_CLIPS, fit_crops, read_baseline, write_baseline
from pvvae.pretrained.runs import load_vae, vae_config
from pvvae.pretrained.vae_source import EncodedClips, bare_backbone
from pvvae.run.folder import is_in_overfitting_test, is_run
from pvvae.run.interface import OPTIONAL_CLIPS, OPTIONAL_WEIGHTS, Input, Interface
from pvvae.run.items import ItemResults, ItemRow, ResumableItems
from pvvae.run.progress import progress, say
from pvvae.run.resume import is_our_choice
from pvvae.run.run import Run
from pvvae.vae.predictor import prediction_facts
from pvvae.vae.step_zero import untrained_vae

ROUNDS = Rounds(warmup=2, timed=5)
"""A rough timing of one clip. Table 2's ISpeed comes from stage measure_reconstruction."""
OWN_PREDICTOR = "this key may come from the config's file, and predictor=null uses vae instead"
MEAN_CLIPS = 2048
"""Training clips that the mean frame is taken over. Ours: sampling them costs about 0.002 dB."""
HARD_CLIPS = 3
"""Clips that are saved beside the first ones, so that a study can show a bad case. Ours."""


@Interface(
    inputs={
        "vae": Input("weights"),
        "predictor": Input("weights"),
        "clips": Input("clips", videos="held_out"),
        "train": Input("shards"),
        "manifest": OPTIONAL_CLIPS,
        "judges": OPTIONAL_WEIGHTS,
    },
    output="reconstruction_scores",
    hardware="one_gpu",
    clip_section="",
)
@dataclass(frozen=True, kw_only=True)
class Config(ClipRate, EncodedClips, EvaluationConfig):
    """Evaluate a VAE's reconstructions of the first frames of each video. Table 2 also has 512 x
    512."""

    predictor: str | None = None
    """Run folder of the VAE that predicts withheld frames; null uses ``vae``. Name the predictive
    run, since decoder fine-tuning no longer trains prediction. If ``vae`` is a peer, null skips
    prediction."""
    clips: str
    """Evaluation clips: a folder of shards, of videos or of frames, or a list of them."""
    train: str | None = None
    """Shards of the training set, for two baselines: its mean frame, and a PCA of its patches at
    the evaluated size. With null, the PCA is the one in the run folder of ``vae``, if any."""
    latent_clips: Number = 1000
    """Number of clips, from the first, for the latent distances of Figure 5c and d (section
    4.3)."""
    shown: Number = 6
    """Number of clips saved for the report. Unless it is 0, the three others with the most detail
    and motion are saved too."""
    tfvd: bool | None = None
    """Whether to measure tFVD, of clips decoded from interpolated latents; null is false."""
    controls: bool = False
    """Also give every score except artefacts to the PCA (``pca_...``) and to the VAE before the
    first update of its first stage (``untrained_...``). I3D then processes twice as many clips."""
    artefact_clips: Number | None = field(default=None, metadata={"omit_default": True})
    """Number of clips, from the first, that are searched for artefacts; 0 turns the search off.
    null is an eighth of the clips, but at least 8 and at most 64."""
    tile: TileKey = "auto"
    """Reconstruct in tiles of this many pixels, which changes the protocol. ``trained`` takes the
    size of a Transformer's training crops, and ``windows`` attends in windows of that size
    instead. ``auto`` is ``trained`` where that helps, and null takes whole frames."""

    def __post_init__(self) -> None:
        super().__post_init__()
        check_metrics(self.metrics, where="metrics", frames=self.frames)

    def check(self, processes: int) -> None:
        self.check_length(self.frames, where="frames")
        check_side(JUDGE, height=self.height, width=self.width, where="height, width")
        self.check_rate()
        super().check(processes)
        if self.predictor is not None:
            try:
                vae_config(Path(self.predictor))
            except ConfigError as error:
                raise ConfigError(f"predictor: {error}; {OWN_PREDICTOR}") from None

    def searched(self, clips: int) -> int:
        """The number of clips to search for artefacts, out of a total of ``clips``."""
        wanted = default_clips(clips) if self.artefact_clips is None else self.artefact_clips
        return min(wanted, clips)

    def training_clips(self, limit: int) -> HeldOutClips:
        """Clips of ``train`` for the baselines."""
        assert self.train is not None
        return self.held_out_clips(self.train, limit=limit, stride=self.frame_stride, fps=self.fps)


def run(config: Config) -> None:
    """Measure, and write RUN/results.json and the clips to show."""
    with Run(config, stage="evaluate_reconstruction") as record:
        if record.finished:
            if config.controls:
                _require_controls(record.folder, config)
            return
        config.check(distributed.world_size())
        frame = config.height, config.width
        vae = with_tile_key(config.opened_vae(), config.vae, config.tile, frame=frame)
        predictor = _predictor(config, vae)
        if config.tfvd:
            check_inner_frames(config.frames, vae.backbone)
        judges = Judges(config.judges or (), device=distributed.device())
        plugins = PluginScorer(
            config.metrics, frames=config.frames, seed=config.seed, source="reconstruction_scores"
        )
        clips = config.draw(
            config.clips,
            frames=config.frames,
            frame_stride=config.frame_stride,
            fps=config.fps,
            models=[config.vae, config.predictor],
        )
        kept = ItemResults(record.folder / "measured")
        scorer = _measure(vae, predictor, judges, plugins, clips, config, record, kept)
        rows = kept.rows(range(len(clips)))
        if config.shown and distributed.is_main():
            _save_hard_clips(scorer, clips, rows, config)
        if len(rows) == 1:
            say(f"{config.clips}: rFVD is left out, since it needs at least two clips")
        found = summarise(
            rows,
            frames=config.frames,
            group=vae.backbone.stride.time,
            fvd_frames=config.fvd_frames,
            fvd_side=config.i3d_side,
            seed=config.seed,
            psnr_frames=config.psnr_frames,
        )
        found.metrics.update(judges.distances(rows, paired=True, seed=config.seed))
        found.protocol.update(judges.protocol)
        if isinstance(vae.backbone, TiledBackbone):
            found.protocol["tile"] = str(vae.backbone.tiling)
        elif config.tile == "windows" and (window := vae.backbone.spatial_window):
            found.protocol["tile"] = f"windows of {window[0]} x {window[1]} pixels"
        _add_artefacts(found, rows[: config.searched(len(rows))], vae, seed=config.seed)
        _note_untrained_prediction(found, config)
        if not is_in_overfitting_test(record.folder):  # its VAE is not meant for other clips
            _say_findings(found)
        results = plugins.added_to(_results(config, vae, clips, found), rows=rows)
        done = {"clips": len(clips)}
        finish_with_results(record, results, kind="reconstruction", done=done, beside=done)
        kept.discard()


def _add_artefacts(
    found: Summary, rows: Sequence[ItemRow], vae: PredictiveVAE, *, seed: int
) -> None:
    """Add the artefact measures, but not to the protocol, so earlier results stay comparable."""
    if not rows:
        return
    stride = vae.backbone.stride
    artefacts = summarise_rows(rows, group=stride.time, cell=stride.space, seed=seed)
    found.metrics.update(artefacts.metrics)
    found.facts[ARTEFACTS] = artefacts.facts


def _note_untrained_prediction(found: Summary, config: Config) -> None:
    """Add a note to the error of prediction if the scored decoder was not trained to predict."""
    source, error = config.predictor or config.vae, found.metrics.get("predicted_mse")
    if error and isinstance(source, str) and prediction_facts(Path(source)).predicts is False:
        note = "the decoder that predicts was last trained without dropping frames"
        found.metrics["predicted_mse"] = replace(error, note=note)


def _say_findings(found: Summary) -> None:
    for sentence in sentences(found.facts[ARTEFACTS]) if ARTEFACTS in found.facts else ():
        say(sentence)
    if note := found.metrics["psnr"].note:
        say(f"note: {note}")


def _tiled_like(vae: PredictiveVAE, other: PredictiveVAE) -> PredictiveVAE:
    """Wrap ``other`` to use the same tiling as ``vae``, if that is tiled."""
    if not isinstance(vae.backbone, TiledBackbone):
        return other
    tiled = PredictiveVAE(TiledBackbone(other.backbone, vae.backbone.tiling), pad=other.kind_of_pad)
    tiled.pad, tiled.training = other.pad, other.training
    return tiled


def _require_controls(folder: Path, config: Config) -> None:
    if _is_own_run(config) and f"{UNTRAINED}_psnr" not in read_object(folder / FILE)["metrics"]:
        raise ConfigError(
            f"controls: {folder} was finished without them; name another run folder, or set "
            "controls=false"
        )


def _is_own_run(config: Config) -> bool:
    return isinstance(config.vae, str) and is_run(Path(config.vae))


def _controls(
    config: Config, vae: PredictiveVAE, baseline: PredictiveVAE | None
) -> dict[str, PredictiveVAE]:
    """The available baselines (PCA, untrained VAE), by name. All processes must call this."""
    if not config.controls:
        return {}
    found = {} if baseline is None else {PCA: baseline}
    if _is_own_run(config):
        return found | {UNTRAINED: _tiled_like(vae, untrained_vae(Path(str(config.vae))))}
    say("controls: step 0 is left out, since vae names no run folder")
    return found


def _predictor(config: Config, vae: PredictiveVAE) -> PredictiveVAE | None:
    """The VAE that predicts withheld frames, if any.

    Raises:
        ConfigError: if ``predictor`` is not a VAE, or has another temporal stride than ``vae``,
            or if a shipped config names one that does not belong to ``vae``.
    """
    if config.predictor is None:
        return None if isinstance(config.vae, PeerConfig) else vae
    predictor = load_vae(Path(config.predictor))
    config.grid(predictor.backbone, where="predictor")
    mine, theirs = (one.backbone.stride.time for one in (vae, predictor))
    if mine != theirs:
        raise ConfigError(
            f"predictor: {config.predictor} has groups of {theirs} frames, and vae of {mine}; name "
            "a VAE with the same stride in time"
        )
    is_other = encoder_digest(predictor.backbone.encoder) != encoder_digest(vae.backbone.encoder)
    if is_other and is_our_choice("predictor", Path(config.run)):
        raise ConfigError(
            f"predictor: the config's {config.predictor} has another encoder than vae; name the "
            "run that predicts for it, or set predictor=null to use vae itself"
        )
    return _tiled_like(vae, predictor.to(distributed.device()))


def _baseline(config: Config, vae: PredictiveVAE, folder: Path) -> PredictiveVAE | None:
    """The PCA at the latent shape of ``vae``; one that is fitted here is stored in ``folder``."""
    if config.train is None:
        return read_baseline(Path(config.vae)) if isinstance(config.vae, str) else None
    if read_baseline(folder) is None:
        known = config.training_clips(FIT_CLIPS)
        clips = read_all(known, range(len(known)), workers=config.workers or 0)
        crops = fit_crops((to_pixels(clip.frames) for clip in clips), vae.backbone)
        write_baseline(folder, like=vae.backbone, clips=crops)
    return read_baseline(folder)


def _measure(
    vae: PredictiveVAE,
    predictor: PredictiveVAE | None,
    judges: Judges,
    plugins: PluginScorer,
    clips: EvaluationClips,
    config: Config,
    record: Run,
    kept: ItemResults,
) -> ReconstructionScorer:
    """Measure this process's clips into ``kept``, and save the first ones for the report."""
    device = distributed.device()
    baseline = distributed.from_main(lambda: _baseline(config, vae, record.folder))
    controls = _controls(config, vae, baseline)
    examiner = ReconstructionScorer(
        vae,
        predictor,
        device=device,
        fvd_frames=config.fvd_frames,
        fvd_side=config.i3d_side,
        seed=config.seed,
        real_features=config.features_folder,
        baseline=baseline,
        judges=judges,
        tfvd=bool(config.tfvd),
        controls=controls,
        plugins=plugins,
    )

    prober, searched = ArtefactProber(vae), config.searched(len(clips))

    def measured(index: int) -> bool:
        """Whether a clip has all its scores; another release or config may have stored fewer."""
        needed = [*(f"{name}_ssim" for name in controls), *([ARTEFACTS] * (index < searched))]
        return kept.has(index) and all(key in kept.row(index) for key in needed)

    items = ResumableItems(record, range(len(clips)), kept=measured)
    with closing(read_all(clips, items.mine(), workers=config.workers or 0)) as ahead:
        for index, clip in zip(items, ahead, strict=True):
            x = to_pixels(clip.frames).to(device)
            row, pictures = examiner.examine(x, number=index, latent=index < config.latent_clips)
            if clips.shows_balls:
                row = {**row, **examiner.ball_positions(x, number=index)}
            if index < searched:
                recon = to_uint8(pictures["reconstruction"])[0]
                row = {**row, **prober.row(clip.frames, recon, number=index)}
            if index < config.shown:
                _save(pictures, record.folder / "clips", index)
            kept.keep(index, row)
    return examiner


def _save(videos: Mapping[str, Tensor], folder: Path, index: int) -> None:
    for name, video in videos.items():
        write_array(folder / f"{index:06d}_{name}.npy", to_uint8(video)[0])


def _save_hard_clips(
    scorer: ReconstructionScorer, clips: EvaluationClips, rows: Sequence[ItemRow], config: Config
) -> None:
    """Save the clips with the most detail. No VAE has a say, so all of them save the same ones."""
    others = [index for index in range(config.shown, len(rows)) if "detail" in rows[index]]
    for index in sorted(others, key=lambda index: -float(rows[index]["detail"]))[:HARD_CLIPS]:
        x = to_pixels(clips[index].frames).to(distributed.device())
        _save(scorer.videos(x, number=index), Path(config.run, "hard_clips"), index)


def _results(config: Config, vae: PredictiveVAE, clips: EvaluationClips, found: Summary) -> Results:
    """The summary with the mean-frame baseline, the VAE's size and its seconds per clip."""
    metrics = dict(found.metrics)
    if config.train is not None:
        metrics["mean_frame_psnr"] = Value(value=_mean_frame_psnr(clips, config))
    metrics["parameters"] = Value(value=sum(p.numel() for p in vae.parameters()))
    times = _speed(vae, clips)
    return Results(
        metrics=metrics,
        protocol={
            "size": config.size,
            "clips": clips.protocol(),
            **found.protocol,
        },
        counts={"clips": len(clips), "skipped": len(clips.skipped)},
        seeds={"clips": config.seed_of_clips, "intervals": config.seed, "pad": config.seed},
        weights={"i3d": weights_digest(I3D_KINETICS), "lpips_alex": weights_digest(LPIPS_ALEX)},
        facts={"latent": vae.backbone.latent_config, **_clip_flops(config), **found.facts},
        times=times,
    )


def _clip_flops(config: Config) -> dict[str, int]:
    """The FLOPs of encoding and decoding one clip in whole frames, if they can be counted."""
    source = Path(config.vae) if isinstance(config.vae, str) else config.vae
    shape = (1, 3, config.frames, config.height, config.width)
    with suppress(Exception):  # a network that only runs on real tensors is still scored
        return {"clip_flops": flops(lambda: bare_backbone(source), shape)}
    return {}


def _mean_frame_psnr(clips: EvaluationClips, config: Config) -> float:
    """PSNR of a baseline that outputs the training set's mean frame for every clip."""
    known = config.training_clips(MEAN_CLIPS)
    total = np.zeros((config.height, config.width, 3))
    with progress("mean frame", len(known)) as bar:
        for clip in read_all(known, range(len(known)), workers=config.workers or 0):
            total += clip.frames.mean(axis=0)
            bar.update()
    mean = total / len(known)
    shown = to_unit(to_pixels(np.rint(mean).astype(np.uint8)[None]))  # (1, C, 1, H, W)
    measured = read_all(clips, range(len(clips)), workers=config.workers or 0)
    targets = (to_unit(to_pixels(clip.frames)) for clip in measured)
    return fmean(
        float(clip_psnrs(shown.expand_as(x), x, frames=config.psnr_frames)) for x in targets
    )


def _speed(vae: PredictiveVAE, clips: EvaluationClips) -> Mapping[str, float]:
    """Median seconds to encode and to decode one clip, their spread, and the machine's load."""
    x = to_pixels(clips[0].frames).to(distributed.device())
    load = Load()
    seconds = time_in_turn({"vae": vae.backbone}, x, rounds=ROUNDS, train=False)
    found = load.facts()
    for part in ("encode", "decode"):
        found[f"{part}_seconds"] = median(seconds[part]["vae"])
        found |= spread(f"{part}_seconds", seconds[part]["vae"])
    return found
