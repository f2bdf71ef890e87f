"""Last stage of the overfitting test: export the generator, and pass or fail the whole chain."""

from dataclasses import dataclass
from pathlib import Path

from pvvae import distributed
from pvvae.errors import ConfigError
from pvvae.evaluate.overfit.outputs import Chain
from pvvae.evaluate.overfit.verdict import first_miss, verdict
from pvvae.files import write_text
from pvvae.report.overfit_page import overfit_page
from pvvae.run.interface import Input, Interface, Output
from pvvae.run.run import Run, RunConfig

PAGE = "index.html"
STAGES: dict[Output, str] = {
    "picked_clips": "pick_clips",
    "image_vae": "image_pretrain",
    "video_vae": "predictive",
    "decoder": "decoder_finetune",
    "latents": "extract_latents",
    "denoiser": "latte",
    "samples": "generate",
}
"""The stages that the verdict can blame, by their output."""


@Interface(
    inputs={
        "picked": Input("clips"),
        **dict.fromkeys(("image_vae", "predictor", "vae", "latte"), Input("weights")),
        "encoded": Input("files"),
        "samples": Input("samples"),
    },
    output="scores",
    hardware="one_gpu",
)
@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    """Every stage's output is compared with frames that were decoded from the source files."""

    picked: str
    """Run folder of pick_clips."""
    image_vae: str
    """Run folder of image_pretrain."""
    predictor: str
    """Run folder of predictive."""
    vae: str
    """Run folder of decoder_finetune."""
    encoded: str
    """Run folder of extract_latents."""
    latte: str
    """Run folder of latte."""
    samples: str
    """Run folder of generate; the folder that holds it is exported."""


def run(config: Config) -> None:
    """Write RUN/export and RUN/index.html.

    Raises:
        ConfigError: with the verdict, unless the test passes. The run then stays unfinished.
    """
    with Run(config, stage="evaluate_overfit") as record:
        if record.finished:
            return
        chain = Chain(
            clips=Path(config.picked),
            image_vae=Path(config.image_vae),
            predictor=Path(config.predictor),
            vae=Path(config.vae),
            latents=Path(config.encoded),
            latte=Path(config.latte),
            samples=Path(config.samples),
            export=record.folder / "export",
            stages=STAGES,
        )
        outputs, controls = distributed.from_main(chain.outputs), chain.controls()
        packaged = chain.is_packaged
        if distributed.is_main():
            write_text(record.folder / PAGE, overfit_page(outputs, controls, packaged=packaged))
        said = f"the overfitting test {verdict(outputs, packaged=packaged)}"
        if first_miss(outputs) is not None:
            record.close()
            raise ConfigError(f"{said}; see {record.folder / PAGE}")
        scores = {one.name: one.worst._asdict() for one in outputs + controls if one.worst}
        record.write_metrics([{"step": 0, "kind": "verdict", "verdict": said, "times": {}}])
        record.finish({"verdict": said, "scores": scores})
