"""Evaluations of clips and of folders of clips."""
