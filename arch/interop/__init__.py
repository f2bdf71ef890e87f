"""Loading other projects' weights and packages.

``weights.py`` reads and checks weight files, and the other readers build on it.
``diffusers_source.py`` finds a diffusers VAE in a folder or on the hub, and ``wan_file.py``
translates Wan's single file. ``features.py`` has ``FrozenFeatures``, which runs DINOv2 or V-JEPA 2.
``packages.py`` imports optional packages. Our own trained models are read by ``pvvae.pretrained``.
"""
