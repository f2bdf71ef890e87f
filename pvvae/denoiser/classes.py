"""The class of each sample, chosen by name."""

from collections.abc import Sequence

from pvvae.denoiser.generator import Sampleable
from pvvae.errors import ConfigError


def class_choices(generator: Sampleable, asked: Sequence[str]) -> list[int]:
    """Labels to draw from: those of ``asked`` in its order, or all that were learned.

    Raises:
        ConfigError: for a class that the generator did not learn.
    """
    classes = generator.classes
    names = [classes[i] for i in generator.scale.learned] if classes else []
    unknown = [name for name in asked if name not in names]
    if unknown:
        known = ", ".join(names) or f"none, for {generator.name} learned without classes"
        what = "no clip was learned of" if unknown[0] in classes else "no class is called"
        raise ConfigError(f"classes: {what} {unknown[0]!r}; known: {known}")
    return [classes.index(name) for name in asked or names]


def continued_label(
    generator: Sampleable, own: str | None, *, asked: Sequence[str], where: str
) -> int:
    """The label under which a clip is continued. It is never drawn at random.

    Args:
        generator: continues the clip.
        own: the clip's class, which is taken if it was learned; otherwise "no class" is.
        asked: a single class overrides the clip's own; of several, the clip's must be one.
        where: the clip, for messages.

    Raises:
        ConfigError: if that leaves no label.
    """
    if not generator.classes:
        return 0
    if len(asked) == 1:
        return generator.classes.index(asked[0])
    if own in (asked or generator.classes) and own not in generator.facts.empty_classes:
        return generator.classes.index(own)
    if asked:
        raise ConfigError(f"classes: {where} is of none of them; name one class for all, or none")
    if not generator.facts.null_label:
        raise ConfigError(
            f"classes: {generator.name} was trained with label_dropout: 0, so it needs a class, "
            f"and {where} has none that it knows; name one"
        )
    return len(generator.classes)


def split_classes(text: str, known: Sequence[str]) -> tuple[str, ...]:
    """The names in a comma-separated list, where ``known`` names may contain commas."""
    pieces, names = text.split(","), []
    while pieces:
        joined = (n for n in range(len(pieces), 0, -1) if ",".join(pieces[:n]) in known)
        count = next(joined, 1)
        names.append(",".join(pieces[:count]))
        pieces = pieces[count:]
    return tuple(name for name in names if name)
