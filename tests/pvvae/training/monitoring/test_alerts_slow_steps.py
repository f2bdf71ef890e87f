from pvvae.training.monitoring.alerts import SlowSteps


def said(seconds, *, planned=0.4, **more):
    watch = SlowSteps(lambda: planned)
    lines = [watch.advice({"seconds_per_step": s, **more}, steps=200) for s in seconds]
    return [line for line in lines if line]


def test_lasting_slowness_is_said_once_and_a_slow_start_is_not():
    assert said([9.0, 0.5, 0.5] + [0.5] * 20) == []
    (line,) = said([1.0] * 20)
    assert line.startswith("a step takes 1 s, 2.5 times as long as planned. Check that no other")
    assert said([1.0] * 20, planned=None) == said([1.0] * 20, data_wait_share=0.6) == []


def test_the_remedy_names_a_process_that_is_always_the_slowest():
    assert "Process 3 keeps" in said([1.0] * 3, slowest_rank=3, slowest_ratio=2.0)[0]
    assert "links between the GPUs" in said([1.0] * 3, slowest_rank=3, slowest_ratio=1.1)[0]


def test_a_short_run_makes_no_plan():
    assert SlowSteps(lambda: 1 / 0).advice({"seconds_per_step": 1.0}, steps=50) is None
