"""Spells the options in advice for the way of running that prints it.

Advice is written, and stored, with the options of `swarmproof run`. `locust`, `run_plan` and `election-test` have other
names for some of them, and a script may have taken a name for itself:

    use --workers 3     use --processes 3     use workers=3     use `load.workers = 3` in the plan

An option that advice names must be in `OPTIONS`. A test checks that, and tries each spelling on the real parsers.
"""

import json
import re
import shlex
from typing import Final, NamedTuple

from swarmproof.core.portable import system
from swarmproof.judge.kinds.own_words import OwnWords
from swarmproof.records.run.invocation import Way
from swarmproof.records.run.run_info import RunInfo


class Option(NamedTuple):
    """The other names of an option of `swarmproof run`. Without a keyword, it is one of the locustfile's options."""

    #: Of `run_plan`.
    keyword: str = ""
    #: For `election-test`, which takes everything from the plan. Empty if it replaces that key.
    plan_key: str = ""
    is_list: bool = False
    is_switch: bool = False
    #: Whether Locust defines it, so that no script can.
    is_locusts: bool = False


OPTIONS: Final = {
    "-u": Option("users", "load.users", is_locusts=True),
    "-r": Option("spawn_rate", "load.spawn_rate", is_locusts=True),
    "-t": Option("run_time", is_locusts=True),
    "--rate": Option("rate", "load.rate"),
    "--workers": Option("workers", "load.workers"),
    "--tolerate": Option("tolerate", "tolerate", is_list=True),
    "--threshold": Option("thresholds", is_list=True),
    "--claims": Option("claims", "claims"),
    "--details": Option("details", is_switch=True),
    "--stop-timeout": Option(is_locusts=True),
    "--max-lateness": Option(),
    "--max-names": Option(),
    "--keepalive": Option(),
    "--ack": Option(),
    "--breaker-reset": Option(),
    "--breaker": Option(is_switch=True),
    "--exact-echo": Option(is_switch=True),
    "--fast-requests": Option(is_switch=True),
}
#: The flags that are called `--swarmproof-NAME` if the script defines them too.
OWN_FLAGS: Final = (*(flag for flag, option in OPTIONS.items() if not option.is_locusts), "--seed")

#: An argument as `system.quote` writes it.
QUOTED: Final = r"""(?:'[^']*'|"(?:[^"\\]|\\.)*")+"""
#: A command in backticks is complete, and `(--details)` only marks what is left out. A value is quoted, a number, or
#: the name of a tolerance or of an acknowledgement.
_MENTION: Final = re.compile(
    rf"`(?:[^`]*`)?|\(--details\)|(?<![\w-])(?P<flag>{'|'.join(OPTIONS)})(?![\w-])"
    rf"(?: (?P<value>{QUOTED}|\d+s?\b|(?<=--workers )auto\b|(?<=--ack )(?:raw|framed|any)\b|"
    rf"(?<=--tolerate )[\w-]+(?:\{{\S*\}})?))?"
)


def spell_options(advice: str, info: RunInfo, own: OwnWords | None = None) -> str:
    """Return advice with the options of the way in which this run was started. `own` knows the names in it."""

    def spelled(found: re.Match[str]) -> str:
        return spell_option(found["flag"], found["value"] or "", info) if found["flag"] else found[0]

    return (own or OwnWords()).replace(_MENTION, spelled, advice)


def spell_for_search(advice: str) -> str:
    """Return advice for the command line of a search, which takes the locustfile's options only through `-o`."""

    def spelled(found: re.Match[str]) -> str:
        if not found["flag"] or (option := OPTIONS[found["flag"]]).keyword:
            return found[0]
        return f"-o {_key(found['flag'])}={'true' if option.is_switch else found['value'] or '...'}"

    return _MENTION.sub(spelled, advice)


def spell_option(flag: str, value: str, info: RunInfo) -> str:
    """Return one option of `OPTIONS`. Its `value` is quoted for the shell, or empty."""
    way, option = info.way, OPTIONS[flag]
    if way is Way.PYTHON:
        return _for_python(flag, option, value)
    if way is Way.ELECTION_TEST and flag != "--details":
        return _for_plan(flag, option, value)
    if flag == "--workers":
        return _for_workers(value, info)
    if way.is_locust and flag == "--claims":
        return f"{flag} {value}".rstrip() + " with `swarmproof check`"
    return f"{own_flag(flag, info)} {value}".rstrip()


def own_flag(flag: str, info: RunInfo) -> str:
    """Return the flag under which this run's script has left swarmproof's option."""
    return f"--swarmproof-{flag[2:]}" if flag in info.invocation.taken_flags else flag


def can_fork_workers(info: RunInfo) -> bool:
    """Whether one option starts more workers in this way of running; see `_for_workers`."""
    return not info.invocation.expected_workers and (system.IS_UNIX or not info.way.is_locust)


def _for_workers(count: str, info: RunInfo) -> str:
    """Locust refuses --processes beside --master, and on Windows. `swarmproof run` refuses it beside --workers."""
    if info.invocation.expected_workers:
        return f"{count} workers, with --expect-workers {count}"
    if info.way.is_locust and not system.IS_UNIX:
        return f"{count} workers, with --master --expect-workers {count}"
    has_processes = any(word.partition("=")[0] == "--processes" for word in info.arguments)
    if info.way.is_locust or has_processes:
        return f"--processes {-1 if count == 'auto' else count}".rstrip()
    return f"{own_flag('--workers', info)} {count}".rstrip()


def _for_python(flag: str, option: Option, value: str) -> str:
    literal = "True" if option.is_switch else _literal(option, value) or "..."
    return f"{option.keyword}={literal}" if option.keyword else f'options={{"{_key(flag)}": {literal}}}'


def _for_plan(flag: str, option: Option, value: str) -> str:
    if option.keyword and not option.plan_key:
        return f"{flag} {value}".rstrip() + " with `swarmproof run`"
    key = option.plan_key or f"load.options.{_key(flag)}"
    literal = "true" if option.is_switch else _literal(option, value)
    return f"`{key} = {literal}` in the plan" if literal else f"`{key}` in the plan"


def _key(flag: str) -> str:
    return flag[2:].replace("-", "_")


def _literal(option: Option, value: str) -> str:
    """Return a value in the syntax that Python and TOML share."""
    if not value or value.isdecimal():
        return value
    text = value.strip('"').replace('\\"', '"') if value.startswith('"') else "".join(shlex.split(value))
    return json.dumps([text] if option.is_list else text, ensure_ascii=False)
