"""``pvvae doctor``: checking a machine, and installing attention kernels."""
