"""PV-VAE: a video VAE that learns to predict, and a diffusion model on its latents.

Begin with ``model.py``, which is the idea of the paper. The networks are in the package ``arch``.

- The method: ``model.py``, ``vae`` (its loss and training step) and ``denoiser`` (diffusion).
- The training system: ``training`` (the loop), ``engine`` (DeepSpeed), ``distributed``, ``run``
  (run folders and checkpoints), ``config`` and ``metrics``.
- Data: ``data`` prepares videos and loads clips and latents, and ``toy`` draws synthetic videos.
- Using a model: ``pretrained`` finds and loads it, ``autoencoder`` and ``diffusers`` run it, and
  ``latents.py`` reads its stored latents.
- ``stored`` brings what earlier releases stored into today's form.
- ``testing.py`` checks a user's network.
- Single modules serve all of them, such as ``errors.py``, ``seeding.py``, ``files.py`` (atomic
  writes), ``formats.py`` (version stamps), ``addresses.py`` (URLs), ``outages.py`` (waiting for
  storage), ``accelerator.py`` (CUDA) and ``allocation.py`` (a job's GPUs and network).

Those are the core, which imports none of the following:

- ``plan`` estimates memory, FLOPs and hours.
- ``evaluate`` scores and times trained models, and ``artefacts`` finds grids, flicker and seams.
- ``report`` shows runs as a page or a table, in the frame and with the plots of ``pages``.
- ``study`` compares runs over seeds, and fits scaling laws.
- ``lab`` has the analyses of latents, the probes and the demo.
- ``runs.py`` reads runs as data frames.
"""

import sys

from pvvae.packages import ClashGuard

__version__ = "0.10.0"

sys.meta_path.insert(0, ClashGuard())
