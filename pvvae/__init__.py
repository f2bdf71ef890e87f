"""PV-VAE: a video VAE that learns to predict, and a diffusion model on its latents.

Begin with ``model.py``, which is the idea of the paper. The networks are in the package ``arch``.

- The method: ``model.py``, ``vae`` (its loss and training step) and ``denoiser`` (diffusion).
- The training system: ``training`` (the loop), ``engine`` (DeepSpeed), ``distributed``, ``run``
  (run folders and checkpoints), ``config`` and ``metrics``.
- Data: ``data`` prepares videos and loads clips and latents, and ``toy`` draws synthetic videos.
- Using a model: ``pretrained`` finds and loads it, ``autoencoder`` and ``diffusers`` run it, and
  ``latents.py`` reads its stored latents.
- ``stored`` brings what earlier releases stored into today's form.
- ``testing.py`` checks a user's network, and ``arch_edits.py`` keeps track of their edits of ours.
- Single modules serve all of them, such as ``errors.py``, ``seeding.py``, ``files.py`` (atomic
  writes), ``formats.py`` (version stamps), ``addresses.py`` (URLs), ``outages.py`` (waiting for
  storage), ``accelerator.py`` (CUDA) and ``allocation.py`` (a job's GPUs and network).

Those are the core, which imports none of the following:

- ``plan`` estimates memory, FLOPs and hours.
- ``evaluate`` scores and times trained models, and ``artefacts`` finds grids, flicker and seams.
- ``report`` shows runs as a page or a table, in the frame and with the plots of ``pages``.
- ``study`` compares runs over seeds, and fits scaling laws.
- ``lab`` has the analyses of latents, the probes and the demo.
- ``runs.py`` reads runs as data frames, and ``notebooks.py`` trains with the networks of cells.
"""

import os
import sys
from importlib.machinery import ModuleSpec

from pvvae.packages import ARCH_VARIABLE, ClashGuard

__version__ = "0.10.0"


class _ChosenArch:
    """Import hook that finds the version of ``arch`` which a run was planned with."""

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if not (name.startswith("arch.") and ARCH_VARIABLE in os.environ):
            return None
        from pvvae.arch_edits import spec_in_arch

        return spec_in_arch(name)


sys.meta_path[:0] = [ClashGuard(), _ChosenArch()]
