"""A released module that was merged into another keeps both of its names."""


def test_the_released_list_of_stages_is_in_the_order_of_its_key():
    from pvvae.run.stage_order import STAGES, stage_order

    assert len(STAGES) == 8
    assert tuple(sorted(set(STAGES), key=stage_order)) == STAGES
