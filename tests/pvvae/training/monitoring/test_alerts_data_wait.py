from pvvae.training.monitoring.alerts import DataWait


def test_lasting_waiting_is_said_once_and_a_slow_start_is_not():
    watch = DataWait()
    shares = [0.9, 0.9, 0.1, 0.4, 0.4, 0.4, 0.4]  # of 100 seconds each
    said = [
        watch.advice({"data_wait_share": s, "seconds_per_step": 1.0}, steps=100) for s in shares
    ]
    assert [line is not None for line in said] == [False] * 5 + [True, False]
    assert said[5].startswith("40% of the time goes to waiting for data")
