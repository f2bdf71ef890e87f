"""Commands and bounds that several checks share."""

from launchers.lab.gpu_checks.gpu_check import Words

EQUAL = "every test passes"
TESTED = "tolerances stand in the tests"
OURS = "ours"
BENCHED = "it ends; its figures are to be read"


def tests(*paths: str) -> Words:
    """The project's own tests in these files, or ``file::test`` for one of them.

    How long they may take is the doctor's to say: a busy machine is no failure.
    """
    named = (f"tests/{path}" for path in paths)
    return ("pytest", "-x", "--timeout", "0", "-m", "matrix or not matrix", *named)


XL: Words = ("bench", "latte", "--depth", "28", "--batch", "4", "--bf16")
XL += ("--warmup", "50", "--rounds", "100")
TINY_LATTE: Words = ("bench", "latte", "--depth", "2", "--width", "32", "--heads", "2")
TINY_LATTE += ("--size", "64", "--batch", "1", "--warmup", "0", "--rounds", "1", "--sampling", "1")
TINY_LATTE += ("--whole", "0", "--bf16")
TINY_METRICS: Words = ("bench", "metrics", "--clips", "2", "--clip", "17x32x32")
TINY_METRICS += ("--statistics", "32")
SPEEDS: Words = ("bench", "vae", "--models", "cnn", "vit", "wan2.2", "--bf16", "--train")
TINY_SPEEDS: Words = (
    "bench",
    "vae",
    "--models",
    "tiny/cnn",
    "tiny/vit",
    "--clip",
    "5x32x32",
)
TINY_SPEEDS += ("--batch", "1", "--warmup", "0", "--rounds", "1", "--bf16", "--train")
