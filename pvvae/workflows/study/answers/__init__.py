"""Answers of a study, computed from its outcomes."""
