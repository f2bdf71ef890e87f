"""A trainer without a network, for tests of the loop."""

import torch

from pvvae.run.quarantine import Quarantine
from pvvae.training.monitoring.throughput import Wait, Work

EVERY = 2


class KilledError(Exception):
    pass


class Scripted:
    """Its weights are the number of steps taken, and its scores are given by validation."""

    def __init__(self, scores, *, killed_at=None):
        self.wait, self.work, self.quarantine = Wait(), Work(None), Quarantine(1000)
        self.scores, self.killed_at, self.weights, self.furthest = scores, killed_at, 0, 0

    def start(self, step, *, rollbacks):
        assert step == self.weights

    def step(self, step):
        if step == self.killed_at:
            raise KilledError
        self.weights = self.furthest = step + 1
        return {"mse": torch.tensor(1.0)}

    def norms(self, step):
        return {"gradient_norm": 1.0}

    rates = norms

    def evaluate(self, step):
        assert step == self.weights
        return {"score": self.scores[step // EVERY]} if self.scores else {}

    def snapshot(self):
        def write(folder, weights=self.weights):
            (folder / "weights").write_text(str(weights))
            return [folder / "weights"]

        return write

    def load(self, folder):
        self.weights = int((folder / "weights").read_text())
