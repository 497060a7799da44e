"""From a plan's `options` and `-o NAME=VALUE` to command-line arguments.

Only the parser of the locustfile knows whether `warm=true` is a flag or a text, and `ids=1 2` one value or two. So the
supervisor passes `--NAME=VALUE` (`pack`), and the Locust process rewrites that when it has its parser (`fit`).
"""

import argparse
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from swarmproof.load.locust_adapter.parsers import actions_by_flag
from swarmproof.load.options.own import PREFIX, is_own
from swarmproof.load.options.run_settings import ChoosesReads

#: Followed by the number of arguments after it that `pack` has made.
_MARK: Final = "--plan-options="
_BOOLEANS: Final = {"true": True, "false": False}
#: Options that exist only if the locustfile has one of swarmproof's user classes.
OF_OUR_USERS: Final = ("engine", "depth", "receive-times", "breaker", "timeout", "tls-ca")
UNRECOGNIZED: Final = "unrecognized arguments: "


def read_options(texts: Iterable[str]) -> dict[str, Any]:
    """The values of `-o`; a repeated name gets a list. Errors: ValueError."""
    found: dict[str, list[str | bool]] = {}
    for text in texts:
        name, equals, value = text.partition("=")
        if not equals or not key_of(name):
            raise ValueError(f"--option {text!r} must be NAME=VALUE, such as depth=16")
        found.setdefault(key_of(name), []).append(_BOOLEANS.get(value, value))
    return {name: values if len(values) > 1 else values[0] for name, values in found.items()}


def key_of(name: str) -> str:
    return name.strip().lstrip("-").replace("-", "_")


def pack(options: Mapping[str, Any]) -> list[str]:
    words = [
        f"--{name.replace('_', '-')}={str(one).lower() if isinstance(one, bool) else one}"
        for name, value in {key_of(name): value for name, value in options.items()}.items()
        for one in (value if isinstance(value, list) else [value])
    ]
    return [f"{_MARK}{len(words)}", *words] if words else []


def fit(arguments: Sequence[str], parser: Any, *, for_worker: bool = False) -> list[str]:
    """The arguments as `parser` needs them. A worker gets swarmproof's options from its master instead."""
    flags = actions_by_flag(parser)
    words = [_own_flag(word, flags) for word in arguments]
    start = next((at for at, word in enumerate(words) if word.startswith(_MARK)), None)
    if start is None:
        return words
    end = start + 1 + int(words[start].removeprefix(_MARK))
    given: dict[str, list[str]] = {}
    for word in words[start + 1 : end]:
        name, _, value = word.partition("=")
        given.setdefault(find_flag(parser, name) or name, []).append(value)
    fitted: list[str] = []
    for flag, values in given.items():
        if not (for_worker and is_own(flags.get(flag))):
            fitted += _words_for(flag, flags.get(flag), values)
    return [*words[:start], *fitted, *words[end:]]


def find_flag(parser: Any, name: str) -> str | None:
    """The parser's spelling of an option, with hyphens or underscores."""
    flags = actions_by_flag(parser)
    return name if name in flags else next((flag for flag in flags if key_of(flag) == key_of(name)), None)


def takes_one_value(action: argparse.Action) -> bool:
    """Whether a second use of the option replaces the first."""
    return type(action) in (argparse._StoreAction, argparse._StoreTrueAction, ChoosesReads) and not action.nargs


def spelled(flag: str, values: Sequence[str]) -> list[str]:
    """One use of an option."""
    return [f"{flag}={values[0]}"] if len(values) == 1 and values[0].startswith("-") else [flag, *values]


def why_unrecognized(message: str) -> str | None:
    """Reword argparse's error about unrecognized arguments for the user. Returns None for any other error."""
    if not message.startswith(UNRECOGNIZED):
        return None
    message = message.replace(PREFIX, "--")
    names = [word.partition("=")[0] for word in message.removeprefix(UNRECOGNIZED).split() if word.startswith("--")]
    ours = [name for name in names if name[2:] in OF_OUR_USERS]
    if "--tls-ca" in ours:
        return (
            "--tls-ca is for swarmproof's own users, and this locustfile has none; in an HttpUser, set "
            "`self.client.verify` to the file in on_start; for a FastHttpUser, import that class from swarmproof"
        )
    if ours:
        return (
            f"{ours[0]} is for swarmproof's own users, and this locustfile has none; for HTTP, write `from swarmproof "
            "import FastHttpUser` instead of Locust's; no other change is needed"
        )
    if "--keep-data" in names:
        return "--keep-data is for a store's users on an existing cluster, and this locustfile has none; leave it out"
    return f"this locustfile has no option {' '.join(names) or message.removeprefix(UNRECOGNIZED)}"


def _own_flag(word: str, flags: Mapping[str, Any]) -> str:
    """`--swarmproof-rate` is called `--rate` unless the locustfile has taken that name."""
    short = f"--{word.removeprefix(PREFIX)}"
    return short if word.startswith(PREFIX) and is_own(flags.get(short.partition("=")[0])) else word


def _words_for(flag: str, action: argparse.Action | None, values: list[str]) -> list[str]:
    if action is None or action.nargs in (None, 0, "?"):
        return [word for value in values for word in _one_use(flag, action, value)]
    if len(values) > 1 and not isinstance(action, argparse._AppendAction):
        return spelled(flag, values)
    return [word for value in values for word in spelled(flag, value.split())]


def _one_use(flag: str, action: argparse.Action | None, value: str) -> list[str]:
    is_flag = action is None or action.nargs == 0
    if value == "false" and isinstance(action, argparse.BooleanOptionalAction):
        return [f"--no-{flag[2:]}"]
    # `type=bool` would read the text "false" as True.
    if value == "false" and action is not None and action.type is bool:
        return [flag, ""]
    if value == "false" and (is_flag or is_own(action)):
        return []
    if value == "true" and (action is None or action.nargs is not None):
        return [flag]
    return [f"{flag}={value}"] if action is not None and is_flag else spelled(flag, [value])


def goes_to_swarmproof(flag: str) -> str:
    """The warning for an option that `swarmproof run` has taken although the locustfile defines it too."""
    return f"{flag} goes to swarmproof; for the locustfile's option of that name, write -o {key_of(flag)}=VALUE"
