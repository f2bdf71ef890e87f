"""Finding the shipped training configs, alone and inside studies."""

import functools

from launchers.commands.training.configs import runnable_configs
from launchers.studies.request import read
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.vae.config import VAETrainingConfig
from stages import program


@functools.cache
def trains(stage):
    """Whether a stage of this name trains a VAE or a denoiser."""
    return stage in program.names() and issubclass(
        program.config_class(stage), VAETrainingConfig | DenoiserTrainingConfig
    )


@functools.cache
def _files():
    return {
        str(path.relative_to(SHIPPED_CONFIGS)): codec.read_yaml(path) for path in runnable_configs()
    }


def training_files():
    """Paths below configs/ of the files that `pvvae train` trains a network from."""
    return [name for name, plain in _files().items() if trains(plain.get("stage"))]


def study_files():
    """Paths below configs/ of the studies."""
    return [name for name, plain in _files().items() if "stages" in plain]


def training_runs(name):
    """The resolved config of a training file, or those of a study's training runs."""
    if name not in study_files():
        return [program.resolved(program.load(SHIPPED_CONFIGS / name, [])[1])]
    cells = read(SHIPPED_CONFIGS / name, [], seeds=[0], only=None).expansion.cells
    runs = {task.address: task.plain for cell in cells for task in cell.runs.values()}
    return [program.spelled_out(plain) for plain in runs.values() if trains(plain.get("stage"))]
