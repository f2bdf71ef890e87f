"""This package exports a VAE for use without pvvae.

Begin with ``graphs.py``, which wraps the encoder and the decoder as graphs of fixed shape.
``write_graphs`` in ``folder.py`` saves them as torch.export programs or ONNX files.
``write_standalone`` in ``standalone.py`` saves the weights with a copy of the source code, which
diffusers loads through ``modeling_pvvae.py``.

The ordinary export, a config with safetensors, is written by ``pvvae.pretrained.vae_folder``.
"""
