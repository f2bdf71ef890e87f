import numpy as np
import pytest

from pvvae.data.shards.sizes import BLOCK, Selection


@pytest.mark.parametrize("count", [1, 7, BLOCK, 3 * BLOCK + 5])
def test_the_chosen_ones_are_found_by_their_place(count):
    chosen = np.random.default_rng(count).random(count) < 0.1
    chosen[-1] = True
    if count > 2 * BLOCK:
        chosen[BLOCK : 2 * BLOCK] = False  # none of a block
    selection, wanted = Selection(chosen), np.flatnonzero(chosen).tolist()
    assert len(selection) == len(wanted)
    assert [selection[k] for k in range(len(wanted))] == wanted
    assert selection.numbers().tolist() == wanted
    assert np.array_equal(selection.has(np.arange(count)), chosen)
