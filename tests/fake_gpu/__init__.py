"""Checks with the CUDA builds of torch and its kernels on a pretended H800 (`make fake-gpu`)."""
