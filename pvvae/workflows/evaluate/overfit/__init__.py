"""The judge of the overfitting test."""
