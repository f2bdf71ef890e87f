from collections import Counter

import numpy as np
import pytest

from pvvae.data.schedule import MIX_BLOCK, Mixture
from pvvae.errors import ConfigError

SMALL, LARGE = range(10), range(10, 5010)


def test_folders_have_their_shares_whatever_their_sizes():
    found = Mixture([SMALL, LARGE], [1.0, 3.0], seed=0).sample_ids(np.arange(4 * MIX_BLOCK))
    for block in found.reshape(4, MIX_BLOCK):
        assert (block < 10).sum() == MIX_BLOCK // 4
    counts = Counter(found[found < 10].tolist())
    assert set(counts) == set(SMALL)
    assert max(counts.values()) - min(counts.values()) <= 1  # each once an epoch


def test_no_sample_comes_again_before_the_others_have_come():
    found = Mixture([SMALL, LARGE], [1.0, 3.0], seed=0).sample_ids(np.arange(6 * MIX_BLOCK))
    large = found[found >= 10]
    assert len(set(large.tolist())) == len(large) == 6 * MIX_BLOCK * 3 // 4


def test_a_place_is_found_without_the_others():
    mixture = Mixture([SMALL, LARGE], [0.3, 0.7], seed=5)
    whole = mixture.sample_ids(np.arange(3000))
    assert mixture.sample_ids(np.array([2999, 7])).tolist() == [whole[2999], whole[7]]


@pytest.mark.parametrize("weights", [[1.0], [1.0, 1.0, 1.0], [0.01, 5.0]])
def test_every_place_belongs_to_a_folder(weights):
    numbers = [range(100 * i, 100 * i + 100) for i in range(len(weights))]
    found = Mixture(numbers, weights, seed=0).sample_ids(np.arange(MIX_BLOCK))
    shares = np.bincount(found // 100, minlength=len(weights)) / MIX_BLOCK
    assert shares == pytest.approx(np.array(weights) / sum(weights), abs=1 / MIX_BLOCK)


def test_a_folder_that_would_never_be_drawn_is_refused():
    with pytest.raises(ConfigError, match=r"data\.more: a weight is below 1/1024 of all weights"):
        Mixture([SMALL, LARGE], [1e-5, 1.0], seed=0)
