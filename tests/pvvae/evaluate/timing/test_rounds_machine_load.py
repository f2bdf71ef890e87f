"""Times of a busy machine are said to be such."""

from pvvae.evaluate.timing.rounds import in_words, is_crowded

IDLE = {"others_cores": 0.1, "cores": 2.0, "threads": 1.0}
BUSY = {"others_cores": 1.8, "cores": 2.0, "threads": 1.0}


def test_a_machine_is_crowded_when_more_cores_are_wanted_than_there_are():
    assert (is_crowded(IDLE), is_crowded(BUSY), is_crowded({})) == (False, True, False)
    assert in_words(IDLE) == "others 0.1 of 2 cores"
    assert in_words(BUSY) == "others 1.8 of 2 cores: too busy to compare"
    assert in_words({}) == ""
