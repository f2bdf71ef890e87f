"""What is hidden is what both together take less than one after the other."""

from launchers.gpu_checks.inference import hidden


def test_decoding_is_hidden_wholly_in_part_or_not_at_all() -> None:
    assert hidden(10.0, 4.0, 10.0) == 1.0
    assert hidden(10.0, 4.0, 12.0) == 0.5
    assert hidden(10.0, 4.0, 14.0) == 0.0
    assert hidden(10.0, 4.0, 16.0) == -0.5
