"""The method and its machinery: predictive reconstruction, training, metrics, reports."""

__version__ = "0.2.0"
