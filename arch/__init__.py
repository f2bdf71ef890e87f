"""Networks: backbones, denoisers, discriminators. Knows torch and einops, nothing of training."""

import sys

from arch.aliases import AliasFinder

sys.meta_path.insert(0, AliasFinder())
