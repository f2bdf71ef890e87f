"""Backbones that start as a lapped transform fitted to the data: ``lapped_cnn``, ``lapped_vit``."""

from arch.lapped import backbone as backbone
