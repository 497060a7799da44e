"""The options that a locustfile declares with `is_secret=True`.

Their values are hidden by their position, because one as short as a PIN cannot be searched for in other texts.
"""

import contextlib
import re
import tomllib
from collections.abc import Collection, Iterable, Sequence
from itertools import pairwise
from typing import Any, Final

from swarmproof.core.redaction.names import HIDDEN

_OPTION_PREFIX: Final = re.compile(r"--option=|-o(?=[^=])|")
_FLAG: Final = re.compile(r"--.*|-[A-Za-z]")
_TOML_PAIR: Final = re.compile(
    r"""([\w-]++)["']?[ \t]*+=[ \t]*+(?=("(?>[^"\\\n]|\\.)*+"|'[^'\n]*+'|\[[^\]]*+\]|[\w.+-]++))"""
)

SECRET_FLAGS: Final[set[str]] = set()


def remember_secret_flags(flags: Iterable[str]) -> None:
    """From now on, `redact_data` hides the values of these options in command lines and tables of options."""
    SECRET_FLAGS.update(flags)


def is_secret_option(name: str, flags: Collection[str] = SECRET_FLAGS) -> bool:
    """`name` is a flag, or a key of a plan's options."""
    return name in flags or f"--{name.lstrip('-').replace('_', '-')}" in {flag.replace("_", "-") for flag in flags}


def without_option_values(words: Sequence[str], flags: Collection[str] = SECRET_FLAGS) -> list[str]:
    """Hide the values of these options, whether written `--pin 1`, `--pin=1`, `-p1` or `-o pin=1`."""
    return [_masked(word, before, flags) for before, word in pairwise(["", *words])] if flags else list(words)


def _masked(word: str, before: str, flags: Collection[str]) -> str:
    if before in flags and word and not _FLAG.fullmatch(word):
        return HIDDEN
    name, _, value = _OPTION_PREFIX.sub("", word, count=1).partition("=")
    if value and is_secret_option(name, flags):
        return word.removesuffix(value) + HIDDEN
    return word[:2] + HIDDEN if word[:2] in flags and word[2:] else word


def plan_without_option_values(text: str) -> str:
    """Hide them in the text of a plan, which keeps its layout, and any other key of the same name."""
    for pair in reversed(list(_TOML_PAIR.finditer(text))) if SECRET_FLAGS else ():
        if is_secret_option(pair[1]) and pair[2] not in ('""', "''"):
            changed = f'{text[: pair.start(2)]}"{HIDDEN}"{text[pair.end(2) :]}'
            with contextlib.suppress(tomllib.TOMLDecodeError):
                text = changed if _without_options(changed) == _without_options(text) else text
    return text


def _without_options(text: str) -> dict[str, Any]:
    plan = tomllib.loads(text)
    if isinstance(plan.get("load"), dict):
        plan["load"].pop("options", None)
    return plan
