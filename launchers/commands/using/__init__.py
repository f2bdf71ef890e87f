"""The commands that apply a trained model or hand it to others.

``reconstruct.py`` sends a video through a VAE, ``predict.py`` predicts a clip from its first
frames, and ``sample.py`` generates videos with a denoiser. ``export.py`` writes a model in one of
several formats, ``push.py`` uploads it to the Hugging Face hub, and ``demo.py`` shows the bundled
models. In each module, begin with ``add``, which declares the options.

Tiling and long videos are implemented in ``pvvae/autoencoder``, and sampling in ``pvvae/denoiser``.
"""
