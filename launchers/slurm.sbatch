#!/usr/bin/env bash
# One run on Slurm:
#
#   sbatch --nodes=2 --gpus-per-node=8 --cpus-per-task=40 --time=1-00:00:00 \
#     launchers/slurm.sbatch CONFIG [key=value...]
#
# from the folder that run folders are relative to; it must be seen by all nodes. One process for
# each GPU of a node, or $PVVAE_PROCESSES, as far as a step has clips for them.
# The one task of a node holds all its processes: ask for
# processes x (1 + data.workers) cores. `pvvae doctor` looks at every node first, unless
# PVVAE_DOCTOR=0; a node that is wrong, or twice the first to fail, is done without. Five minutes
# before the time limit the run saves, and the job queues itself again; so it does when a node dies.
# The same line again goes on from what is there. With --measure, the job runs `pvvae plan
# --measure` on its nodes instead.
#SBATCH --job-name=pvvae
#SBATCH --nodes=1
#SBATCH --ntasks-per-node=1
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH --signal=B:USR2@300
#SBATCH --kill-on-invalid-dep=yes

trap '' USR2 # until the program below listens: before that there is nothing to save
python=${PVVAE_PYTHON:-.venv/bin/python}
command -v "$python" >/dev/null || python=python3
exec "$python" -m pvvae.launch launchers.job "$@"
