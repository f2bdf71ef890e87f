import numpy as np
import pytest

from pvvae.data.schedule import permuted

IDS = [7440298, 1755597, 5319693, 1942919, 5283866]


@pytest.mark.parametrize("count", [1, 2, 3, 4, 5, 16, 17, 1000, 4096, 4097])
def test_every_number_comes_once(count):
    found = permuted(np.arange(count), count, seed=3, epoch=1)
    assert sorted(found.tolist()) == list(range(count))


def test_a_place_is_found_without_the_others():
    whole = permuted(np.arange(1000), 1000, seed=0, epoch=0)
    assert permuted(np.array([999, 5]), 1000, seed=0, epoch=0).tolist() == [whole[999], whole[5]]


def test_seed_and_epoch_make_other_orders_without_a_trace_of_the_first():
    count = 4096
    orders = [
        permuted(np.arange(count), count, seed=s, epoch=e) for s, e in ((0, 0), (0, 1), (1, 0))
    ]
    for order in orders:
        # Of a random order, the correlation with the places has a deviation of 1 / 64.
        assert abs(np.corrcoef(np.arange(count), order)[0, 1]) < 4 / 64
        assert (order == np.arange(count)).sum() < 10  # one on average
    assert abs(np.corrcoef(orders[0], orders[1])[0, 1]) < 4 / 64


def test_the_order_is_this_one_forever():
    """Another would change the data of every run over a large set that is taken up again."""
    assert permuted(np.arange(5), 10**7, seed=0, epoch=0).tolist() == IDS
