"""Comparing two runs bit for bit."""

import torch
from safetensors.torch import load_file

from pvvae.run.folder import checkpoint_folders, read_metrics


def log(run):
    return [{k: v for k, v in line.items() if k != "times"} for line in read_metrics(run)]


def state(run):
    """Weights, optimizer moments and EMA of all networks, at the last step."""
    last = checkpoint_folders(run / "checkpoints")[-1]
    return {str(p.relative_to(last)): load_file(p) for p in last.rglob("*.safetensors")}


def assert_same(branch, whole):
    assert log(branch) == log(whole)
    torch.testing.assert_close(state(branch), state(whole), rtol=0, atol=0)
