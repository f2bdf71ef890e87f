"""Studies: factors, runs, effects and their confidence intervals."""
