"""This package makes a VAE a diffusers model, and a generator a pipeline. It needs diffusers.

Begin with ``AutoencoderPV`` in ``autoencoder_pv.py``, which extends ``Autoencoder`` from
``pvvae.autoencoder``. ``loading.py`` loads and saves it, and ``config.py`` has the attributes that
other projects' pipelines read. ``PVPipeline`` in ``pipeline.py`` generates videos with a
``DenoiserPV`` (``denoiser_pv.py``), and ``call_arguments.py`` interprets its arguments. The sampler
itself is in ``pvvae.denoiser``.

Import this package before loading a pipeline that contains one of our models, or loading one with
``AutoModel``: diffusers imports no module just because a file names it.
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
# A pipeline from the hub may have only components whose module is in this table.
LOADABLE_CLASSES[__name__] = {"ModelMixin": ["save_pretrained", "from_pretrained"]}
# A config.json has no library to name: AutoModel looks in diffusers itself.
diffusers.AutoencoderPV = AutoencoderPV
diffusers.PVPipeline = PVPipeline  # as DiffusionPipeline does
