"""The page about probes: predictions, and Table 3 with baselines."""
