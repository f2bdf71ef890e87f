"""Mistakes of users are lines that a terminal can show."""

import pytest

from pvvae.errors import LONGEST, ConfigError, memory_line, one_line, said_of


def test_a_mistake_is_one_line_whatever_the_names_in_it():
    said = str(ConfigError(f"{'a' * 5000}\n.tar: missing; pack it again"))
    assert len(said) <= LONGEST
    assert said.startswith("aaaa")
    assert said.endswith("a\\n.tar: missing; pack it again")


def test_an_error_of_a_network_is_said_of_a_key():
    for error, line in (
        (ValueError("got 16"), "frames: got 16"),
        (ConfigError("else"), "else"),
    ):
        with pytest.raises(ConfigError) as caught, said_of("frames"):
            raise error
        assert str(caught.value) == line


@pytest.mark.parametrize(
    ("error", "what"),
    [
        (RuntimeError("CUDA out of memory. Tried to allocate 2.00 GiB."), "(CUDA out of memory. "),
        (RuntimeError("DefaultCPUAllocator: can't allocate memory: you"), "(DefaultCPUAllocator"),
        (RuntimeError("CUDA error: CUBLAS_STATUS_ALLOC_FAILED when calling"), "(CUDA error: CUB"),
        (RuntimeError("cuDNN error: CUDNN_STATUS_ALLOC_FAILED"), "(cuDNN error"),
        (RuntimeError("CUDNN_STATUS_INTERNAL_ERROR_DEVICE_ALLOCATION_FAILED"), "(CUDNN_STATUS"),
        (RuntimeError("FIND was unable to find an engine to execute this computation"), "(FIND"),
        (RuntimeError("Unable to find a valid cuDNN algorithm to run convolution"), "(Unable"),
        (MemoryError(), "(none was left)"),
    ],
)
def test_too_little_memory_is_a_line(error, what):
    assert memory_line(error).startswith(f"not enough memory {what}")
    assert memory_line(RuntimeError("shapes differ")) is None


@pytest.mark.parametrize("most", [20, 80, 81])
def test_a_line_is_cut_in_its_middle_to_its_length(most):
    text = "".join(chr(ord("a") + i % 26) for i in range(200))
    line = one_line(text, most)
    assert most - 2 <= len(line) <= most
    begin, end = line.split(" ... ")
    assert text.startswith(begin)
    assert text.endswith(end)
    assert one_line(line, most) == line
