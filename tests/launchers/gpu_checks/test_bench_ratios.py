"""A bench ends with all of its ratios."""

from launchers.gpu_checks.bench_ratios import main, summary


def test_ratios_stand_in_one_line() -> None:
    assert summary({"loop/bare": 0.9694, "a/b part": 2.0}) == "loop/bare: 0.969; a/b part: 2.000"


def test_the_last_line_of_a_bench_has_them(capsys) -> None:
    models = ("tiny/vit", "tiny/cnn")
    assert main(["layout", "--clip", "5x32x32", "--models", *models]) == 0
    last = capsys.readouterr().out.splitlines()[-1]
    assert last.startswith("tiny/vit/tiny/cnn: ")
    assert main(["layout", "--clip", "5"]) == 2
