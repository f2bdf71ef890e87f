"""This package estimates a stage's FLOPs, memory, time and disk space, for ``pvvae plan``.

Begin with ``make_plan`` in ``plan.py``. It turns a ``Stage`` (``stage.py``), which summarises a
training config (``training_configs.py``), into the ``Plan`` that ``table.py`` prints.

- A rehearsal runs one micro-batch on the meta device (``vae_rehearsal.py``,
  ``denoiser_rehearsal.py``), while ``counting.py`` and ``storages.py`` count FLOPs and activations.
- ``compute.py`` gives a step's FLOPs and communication, ``floors.py`` lower bounds on its time,
  ``loader.py`` the time to load its clips, and ``states.py`` the memory of each ZeRO stage.
- ``cost.py`` caches a plan's totals, and ``flops.py`` supplies estimates to a running trainer.
- ``trials`` runs real steps instead, and ``measured.py`` keeps their times for later plans.
- ``encoding_and_sampling.py`` plans latent extraction and generation, ``reconstruction.py`` chooses
  tiles and chunks that fit in memory, and ``network_flops.py`` splits FLOPs by resolution.

The speed and memory of each known GPU are in ``pvvae/training/monitoring/gpus.py``.
"""

ENCODING = "encoding"
"""Phase in which a frozen encoder makes latents of clips, in fp32."""
FRACTION = 0.3
"""Share of peak FLOP/s. Ours, not measured: large Transformers train at 40 to 50% (PaLM, appendix
B: 46%), 3D convolutions with few channels and LPIPS in fp32 below that."""
