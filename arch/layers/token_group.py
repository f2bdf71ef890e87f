"""Which of a clip's tokens this process holds: all, unless several processes share the clip."""

from torch import Tensor


class TokenGroup:
    """A network's interface to sequence parallelism. This base class is for a single process.

    ``pvvae.engine.sequence_parallel`` has the subclass that communicates. A network calls these
    methods wherever the sharded axis changes. All shards are equally long: the last ones are padded
    with zeros, which are removed when the axis is gathered.

    Source: DeepSpeed-Ulysses (arXiv 2309.14509) exchanges tokens for attention heads, DSP (arXiv
    2403.10266) one axis of a clip for the other; both are :meth:`exchange`.
    """

    processes = 1
    """Processes that share a clip."""

    def split(self, x: Tensor, *, dim: int) -> Tensor:
        """This process's shard along ``dim`` of a tensor that all processes hold in full."""
        return x

    def gather(self, x: Tensor, *, dim: int, length: int) -> Tensor:
        """All-gather the shards along ``dim``, and trim that axis to ``length``."""
        return x

    def exchange(self, x: Tensor, *, whole: int, length: int, split: int) -> Tensor:
        """All-to-all: gather the axis ``whole``, trimmed to ``length``, and shard ``split``."""
        return x


def check_heads(heads: int, processes: int) -> None:
    """Check that the attention heads divide evenly among the processes.

    Raises:
        ValueError: naming the valid numbers of processes.
    """
    if heads % processes:
        fitting = [n for n in range(1, heads + 1) if heads % n == 0]
        raise ValueError(
            f"{processes} processes cannot share {heads} attention heads evenly; use "
            f"{' or '.join(map(str, fitting))}"
        )
