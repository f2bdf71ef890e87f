"""This package runs a trained VAE for inference.

Begin with ``Autoencoder`` in ``autoencoder.py``, the public class that encodes, decodes and
predicts. ``opening.py`` loads its weights and config, and ``outputs.py`` has its result types.
``tiling.py`` cuts large frames into blended tiles, and ``long_video.py`` processes long videos
chunk by chunk. ``latent_file.py`` stores a video's latents. The subpackage ``export`` writes ONNX,
torch.export and standalone exports.

Models are found by name in ``pvvae.pretrained``, and wrapped for diffusers in ``pvvae.diffusers``.
The networks are in ``arch``, and their training is in ``pvvae.vae``.
"""

from pvvae.autoencoder.autoencoder import Autoencoder

__all__ = ["Autoencoder"]
