"""Removing tokens, keys and passwords from text that is meant to be sent to others."""

import re
from collections.abc import Iterable, Iterator, Mapping

HIDDEN = "[redacted]"
ENDINGS = (
    "token|secret|passw(?:or)?d|passphrase|[_.-]pass|[_.-]pwd|[_.-]pat|key|key[_-]?id|"
    "credentials?|auth|authorization|cookie|jwt|signature|webhook(?:_url)?|connection_string"
)
"""How the names of secrets end. Words like ``tokens`` and ``key_frames`` are no such names."""
NAME = rf"(?i:{ENDINGS})"
QUOTED = r""""[^"\n]*"|'[^'\n]*'"""
VALUES = tuple(
    re.compile(pattern, re.MULTILINE)
    for pattern in (
        rf"""{NAME}\\?["']? ?= ?({QUOTED}|\S+)""",
        rf"""{NAME}\\?["']?:[ \t]*({QUOTED}|\S.*)""",
        rf"""(?<![\w-])--[\w-]{{0,40}}{NAME}[ \t]+({QUOTED}|[^\s-]\S*)""",
        r"(?:Bearer|Basic) +([\w.~+/=-]{8,})",
        r"://([^/\s]{1,500})@",
        r"""://[^\s?"']{1,500}\?([^\s"']+)""",
        r"://[\w.-]{0,80}(?:hooks\.slack\.com|/api/webhooks|webhook\.office\.com)/(\S+)",
    )
)
"""Places of secrets, which are the first group: after their names, and within addresses."""
FORMS = re.compile(
    r"(?s:-----BEGIN [A-Z ]*PRIVATE KEY.*?(?:-----END [A-Z ]*PRIVATE KEY[A-Z ]*-----|\Z))"
    r"|(?<![A-Za-z0-9])(?:hf_[A-Za-z0-9]{20,}|(?:gh[pousr]_|github_pat_|glpat-|wandb_v1_|sk-|AIza|"
    r"xox[a-z]-|pypi-|eyJ)[\w.-]{20,}|A[KS]IA[A-Z0-9]{16}|[0-9a-f]{40}(?![A-Za-z0-9]))"
    r"|(?m:^[ \t]*(?=\S*[a-z])(?=\S*[A-Z])[A-Za-z0-9+/]{60,}={0,2}$)"
)
"""Secrets that are known by their form. Keys of Weights & Biases are 40 hexadecimal digits, and
lines of base64 are what is left of a private key whose beginning was cut off."""
SECTION = re.compile(rf"""(?m)^( *)(?:- )?["']?[\w.-]*{NAME}["']?:.*((?:\n\1 +\S.*)+)""")
"""A secret's name in YAML, and the indented lines that belong to it."""
NO_SECRET = ("null", "none", "true", "false", "", "|", ">", "|-", ">-", "value...]", HIDDEN)
SHORTEST = 8
"""Characters from which a known secret is also removed where it stands without its name."""


def redacted(texts: Iterable[str], environment: Mapping[str, str]) -> list[str]:
    """The texts without secrets. One that is found in any of them is removed from all."""
    texts = list(texts)
    known = {value for name, value in environment.items() if is_secret(name)}
    known |= {value for text in (*texts, *environment.values()) for value in _values(text)}
    # Paths and plain words follow such names too, and must stay readable elsewhere.
    known = {
        one for one in known if len(one) >= SHORTEST and not re.fullmatch(r"[a-z_.]+|/.*", one)
    }
    known |= {v for name, v in environment.items() if is_secret(name) and len(v) >= SHORTEST}
    ordered = sorted(known, key=len, reverse=True)
    return [_without(text, ordered) for text in texts]


def is_secret(name: str) -> bool:
    """Whether a variable of this name holds a secret."""
    return re.search(rf"{NAME}$|(?i:secret|passw|_token_|api_?key)", name) is not None


def _values(text: str) -> Iterator[str]:
    for pattern in VALUES:
        for found in pattern.finditer(text):
            value = found[1].strip().strip("\"'")
            yield value
            if found[0].endswith("@"):  # the password of user:password
                yield value.partition(":")[2]


def _without(text: str, known: Iterable[str]) -> str:
    text = FORMS.sub(HIDDEN, text)
    text = SECTION.sub(lambda found: _hidden(found, 2, f"\n{found[1]}  {HIDDEN}"), text)
    for pattern in VALUES:
        text = pattern.sub(lambda found: _hidden(found, 1, HIDDEN), text)
    for secret in known:
        text = text.replace(secret, HIDDEN)
    return text


def _hidden(found: re.Match[str], group: int, instead: str) -> str:
    if found[group].strip().lower() in NO_SECRET:
        return found[0]
    start, end = (place - found.start() for place in found.span(group))
    return found[0][:start] + instead + found[0][end:]
