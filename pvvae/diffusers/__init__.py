"""A trained VAE as a diffusers model, and a generator as a pipeline. Needs diffusers.

``import pvvae.diffusers`` before loading a pipeline that was saved with one of ours inside, or one
of ours with ``AutoModel``: diffusers imports no module just because a file names it.
"""

from arch.interface import import_torchvision
from pvvae.errors import ConfigError

try:
    import_torchvision()  # diffusers imports it where it finds it
    import diffusers

    # Its pipelines look for this name here, in the module of the class they are to load.
    from diffusers import ModelMixin
    from diffusers.pipelines.pipeline_loading_utils import LOADABLE_CLASSES
except ImportError as error:
    raise ConfigError(
        f"pvvae.diffusers needs diffusers ({error}); install the extra 'peers', or use "
        "pvvae.autoencoder, which needs nothing"
    ) from None

from pvvae.diffusers.autoencoder_pv import AutoencoderPV
from pvvae.diffusers.denoiser_pv import DenoiserPV
from pvvae.diffusers.pipeline import PVPipeline

__all__ = ["AutoencoderPV", "DenoiserPV", "ModelMixin", "PVPipeline"]

# Pipelines write down the module of a class, and look it up there when they are loaded.
AutoencoderPV.__module__ = DenoiserPV.__module__ = __name__
# Of a pipeline on the hub they refuse parts from modules that this does not have.
LOADABLE_CLASSES[__name__] = {"ModelMixin": ["save_pretrained", "from_pretrained"]}
# A config.json has no library to name: AutoModel looks in diffusers itself.
diffusers.AutoencoderPV = AutoencoderPV
diffusers.PVPipeline = PVPipeline  # as DiffusionPipeline does
