"""The method and its machinery: predictive reconstruction, training, metrics, reports."""

import sys

from pvvae.packages import ClashGuard

__version__ = "0.7.0"

sys.meta_path.insert(0, ClashGuard())
