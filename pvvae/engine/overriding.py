"""Temporary changes to attributes of torch and DeepSpeed."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager


@contextmanager
def overridden(owner: object, **values: object) -> Iterator[None]:
    """Set those of the attributes that ``owner`` has, and restore them afterwards."""
    with ExitStack() as stack:
        for name, value in values.items():
            if hasattr(owner, name):
                stack.callback(setattr, owner, name, getattr(owner, name))
                setattr(owner, name, value)
        yield
