"""This package stores the latents that ``extract_latents`` writes, and reads them for denoisers.

Begin at ``write_shard`` and ``LatentDataset`` in ``shards.py``. ``metadata.py`` sums the channel
statistics and normalises by them (``LatentScale``), and ``batches.py`` serves training batches
(``CachedLatents``). ``captions.py`` keeps the captions, and ``clip_timing.py`` the frame rate. The
public reader is ``pvvae/latents.py``; ``pvvae/denoiser/online_latents.py`` encodes during training.
"""
