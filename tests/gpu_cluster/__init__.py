"""A simulated GPU cluster: a real Slurm with two nodes of eight GPUs, which compute on the CPU.

``cluster.py`` starts it for one kind of site, and ``node.py`` says what a process there may do.
``fork_server.py`` makes its Python processes start quickly. The product knows nothing of all this.
NCCL, GPU kernels, speed and memory are not simulated.
"""
