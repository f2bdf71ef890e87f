"""Write the digests of the shipped configs' values, by which a user's edits are recognised.

python -m tools.shipped

Run it after you have edited a shipped config, or added its name to configs/shipped.txt.
"""

from pvvae.config.reading import read_config_file
from pvvae.config.sources import SHIPPED_CONFIGS, SHIPPED_LIST, by_digest

FILE = SHIPPED_CONFIGS / SHIPPED_LIST


def listing() -> str:
    """The list of shipped configs, with the digests of their current values."""
    lines = []
    for line in FILE.read_text().splitlines():
        name = line.split()[0]
        is_comment = name.startswith("#")
        words = [line] if is_comment else [name, *by_digest(read_config_file(FILE.parent / name))]
        lines.append(" ".join(words) + "\n")
    return "".join(lines)


if __name__ == "__main__":
    FILE.write_text(listing())
