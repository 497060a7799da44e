"""The options with which a restart deploys a new version. They can run any program, so only a plan may have them."""

import json
import shlex
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.faults.options import Option, read_yes
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.targets.command_lines import split_commands, words
from swarmproof.targets.rollouts import MIGRATE_WITHIN_S, Version, shown_command
from swarmproof.targets.tables import environment

#: Requests are counted by the second, so a shorter period might not show whether the new version works.
MIN_ROLLBACK_AFTER_S: Final = 2.0


@dataclass(frozen=True)
class _PlanOption[T](Option[T]):
    """`encode` gives the text of a list or table, and `show` the form of a value in messages and records."""

    encode: Callable[[Any], str] | None = None
    show: Callable[[Any], str] | None = None

    def text(self, value: object) -> str:
        text = super().text(value)
        return self.encode(value) if self.encode else text


def _encode_env(value: object) -> str:
    if not isinstance(value, dict) or not value or not all(isinstance(one, str) for one in value.values()):
        raise ValueError('expected a table of strings, such as { VERSION = "2" }')
    return json.dumps(environment(value), ensure_ascii=False)


def _encode_migration(value: object) -> str:
    if not (commands := split_commands(value)):
        raise ValueError("the command is empty")
    return json.dumps(commands, ensure_ascii=False)


def _read_name(text: str) -> str:
    if not text or not text.isascii() or not all(one.isalnum() or one in "._-/:@" for one in text) or ".." in text:
        raise ValueError(f"{text!r} is not a name of an image or container")
    return text


def _read_limit_s(text: str) -> float:
    if not (seconds := parse_duration_s(text)):
        raise ValueError("it must be more than 0")
    return seconds


def _read_hold_s(text: str) -> float:
    if (seconds := parse_duration_s(text)) < MIN_ROLLBACK_AFTER_S:
        raise ValueError(f"the new version must run for at least {show_s(MIN_ROLLBACK_AFTER_S)} to be tested")
    return seconds


NEW_COMMAND: Final = _PlanOption(
    "command",
    shlex.split,
    lambda value: shlex.join(words(value)),
    lambda words: f"`{shown_command(words)}`",
    example="'./app-2 {port}'",
    types=(str, list),
    help="The new version's command.",
)
ENV: Final[_PlanOption[dict[str, str]]] = _PlanOption(
    "env",
    json.loads,
    _encode_env,
    ",".join,  # the names only, since a value may be secret
    example='{VERSION="2"}',
    types=(dict,),
    help="Variables that the new version adds or changes.",
)
IMAGE: Final = _PlanOption("image", _read_name, example="shop:2", types=(str,), help="The new version's image.")
CONTAINER: Final = _PlanOption(
    "container", _read_name, example="app", types=(str,), help="The container to change, in a pod with several."
)
MIGRATE: Final[_PlanOption[list[list[str]]]] = _PlanOption(
    "migrate",
    json.loads,
    _encode_migration,
    lambda commands: ",".join(f"`{shown_command(words)}`" for words in commands),
    example="'./migrate'",
    types=(str, list),
    help="A command, or several, to run first in the new version's environment.",
)
MIGRATE_LOCALLY: Final = _PlanOption(
    "migrate_locally",
    read_yes,
    example="yes",
    default="no",
    types=(bool,),
    help="Run `migrate` on this machine, not in a container.",
)
MIGRATE_WITHIN: Final = _PlanOption(
    "migrate_within",
    _read_limit_s,
    example="10m",
    default=f"{MIGRATE_WITHIN_S:g}s",
    help="Timeout of each `migrate` command.",
)
ROLLBACK_AFTER: Final = _PlanOption(
    "rollback_after", _read_hold_s, example="10s", help="Return to the old version this long after the rollout."
)
READY_WITHIN: Final = Option(
    "ready_within", _read_limit_s, example="60s", help="How long a new instance may take to become ready."
)

_IN_PLANS: Final[tuple[_PlanOption[Any], ...]] = (
    *(NEW_COMMAND, ENV, IMAGE, CONTAINER),
    *(MIGRATE, MIGRATE_LOCALLY, MIGRATE_WITHIN, ROLLBACK_AFTER),
)
DEPLOY_OPTIONS: Final = (READY_WITHIN, *_IN_PLANS)


def needs_plan(option: Option[object]) -> bool:
    return isinstance(option, _PlanOption)


def shown_value(option: Option[object] | None, text: str) -> str:
    """An option's value for messages and records."""
    return option.show(option.read(text)) if isinstance(option, _PlanOption) and option.show else text


def version_of(options: Mapping[str, str]) -> Version:
    """The version that a restart with these options deploys. It has no changes for a plain restart."""

    def value(option: Option[Any], absent: Any = None) -> Any:
        text = options.get(option.name, option.default)
        return absent if text is None else option.read(text)

    return Version(
        command=value(NEW_COMMAND, ()),
        env=value(ENV, {}),
        image=value(IMAGE, ""),
        container=value(CONTAINER, ""),
        migration=value(MIGRATE, ()),
        migrates_locally=value(MIGRATE_LOCALLY),
        migrate_within_s=value(MIGRATE_WITHIN),
        ready_within_s=value(READY_WITHIN),
    )


def check_options(options: Mapping[str, str], *, is_repeated: bool) -> None:
    """Errors: ValueError for options that make no sense together."""
    version = version_of(options)
    for option in (MIGRATE_LOCALLY, MIGRATE_WITHIN):
        if option.name in options and not version.migration:
            raise ValueError(f"`{option.name}` needs `migrate`")
    if ROLLBACK_AFTER.name in options and not version.changes:
        raise ValueError("there is nothing to roll back; give the new version's `command`, `env` or `image`")
    if version.container and not (version.changes or version.migration):
        raise ValueError("`container` needs `command`, `env`, `image` or `migrate`")
    if is_repeated and version.changes and ROLLBACK_AFTER.name not in options:
        raise ValueError("a repeated deploy would change nothing the second time; add `rollback_after`")
