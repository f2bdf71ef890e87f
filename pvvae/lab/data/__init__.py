"""Readers of data sets with true flow or point tracks."""
