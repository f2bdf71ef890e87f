"""Effects, confidence intervals and scaling laws."""
