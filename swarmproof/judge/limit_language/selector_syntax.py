"""How the parts of a selector are written in a limit's braces.

    {stage:2}                  one stage of the load
    {class:Shopper}            the requests of that class's users
    {task:Shopper.checkout}    whole runs of that task, passes through that sequence, or visits that run it
    {*}                        each request name separately
    {stage:2, class:Admin, search}

Commas separate the parts, in any order. Those with a key are taken from both ends, and what remains is the name, which
may have commas itself. A request or metric that is really called like one or more parts keeps its name.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from swarmproof.core.message import Message
from swarmproof.judge.limit_language.limit_names import METRIC_PREFIX
from swarmproof.records.loads.spelling import as_defined

EACH: Final = "*"


class Key(StrEnum):
    STAGE = "stage"
    CLASS = "class"
    TASK = "task"


#: A key with the spaces before its colon.
KEY_PATTERN: Final = rf"(?ai:{'|'.join(Key)})\s*"
_KEYED: Final = re.compile(rf"\s*(?P<key>{KEY_PATTERN}):(?P<value>.*)", re.DOTALL)
_STAGE_NUMBER: Final = re.compile(r"0*[1-9][0-9]{0,8}")


@dataclass(frozen=True, slots=True)
class Selector:
    """Each part narrows the samples. One that is left out is empty."""

    #: Counts from 1.
    stage: int = 0
    user_class: str = ""
    task: str = ""
    #: A request, metric, group or query, as it would stand alone in the braces.
    name: str = ""
    is_each: bool = False
    #: Why the parts have no meaning.
    problem: Message | None = None

    def __str__(self) -> str:
        keyed = zip(Key, (self.stage, self.user_class, self.task), strict=True)
        parts = [f"{key}:{value}" for key, value in keyed if value]
        return ", ".join(filter(None, [*parts, EACH if self.is_each else self.name]))

    def as_defined(self, tasks: Mapping[str, Iterable[str]]) -> Selector:
        """Return it with the script's spelling. `tasks` has the qualified names of each class's tasks."""
        known = set(tasks)
        for user_class in tasks if self.task else ():
            for task in tasks[user_class]:
                parts = task.split(".")
                known |= {task, *(".".join([user_class, *parts[first:]]) for first in range(len(parts)))}
        return replace(self, user_class=as_defined(self.user_class, set(tasks)), task=as_defined(self.task, known))


def parse_selector(wanted: str | None, is_name: Callable[[str], bool] = lambda _: False) -> Selector | None:
    """Return None if the text is only a name. `is_name` says whether a request or metric is really called so."""
    pieces = (wanted or "").split(",")
    leading, trailing = _keyed_count(pieces), _keyed_count(pieces[::-1])
    if not (leading or trailing):
        return Selector(is_each=True) if wanted == EACH and not is_name(EACH) else None
    # A meaningful selector has each key once, so a real name leaves no more parts than that.
    most = len(Key)
    cuts = [
        (front, back)
        for front in range(min(leading, most) + 1)
        for back in range(min(trailing, most) + 1)
        if front + back < len(pieces)
    ]
    for front, back in sorted(cuts, key=sum):
        stop = len(pieces) - back
        if is_name(name := ",".join(pieces[front:stop]).strip()):
            return _selector([*pieces[:front], *pieces[stop:]], name=name) if front or back else None
    stop = max(len(pieces) - trailing, leading)
    keyed, rest = [*pieces[:leading], *pieces[stop:]], [piece.strip() for piece in pieces[leading:stop]]
    if rest == [EACH]:
        return _selector(keyed, is_each=True)
    if EACH in rest or keys_in(",".join(rest)) or (rest and not (rest[0] and rest[-1])):
        why = Message("a selector has one name or *, and no empty part", "write a limit for each name")
        return Selector(problem=why)
    return _selector(keyed, name=",".join(pieces[leading:stop]).strip())


def keys_in(text: str) -> list[str]:
    """Return the keys of the text's parts as they are spelled, such as "Task "."""
    return [match["key"] for match in map(_KEYED.fullmatch, text.split(",")) if match]


def _keyed_count(pieces: Sequence[str]) -> int:
    return next((place for place, piece in enumerate(pieces) if not _KEYED.fullmatch(piece)), len(pieces))


def _selector(keyed: Iterable[str], *, name: str = "", is_each: bool = False) -> Selector:
    values: dict[Key, str] = {}
    for piece in keyed:
        spelled, _, value = piece.partition(":")
        key, value = Key(spelled.strip().lower()), value.strip()
        if key in values:
            return Selector(problem=Message(f"it has `{key}:` twice", f"write a limit for each {key}"))
        if key is Key.STAGE and not _STAGE_NUMBER.fullmatch(value):
            return Selector(problem=Message("stages are numbered from 1", "write it like {stage:2} or {stage:2, NAME}"))
        if not value:
            return Selector(problem=Message(f"`{key}:` has no name", f"write it like {{{key}:NAME}}"))
        values[key] = value
    stage, user_class, task = (values.get(key, "") for key in Key)
    if task and (name or is_each):
        why = Message(
            "a task is measured as a whole", "leave out the task or the name, or combine the name with a class"
        )
        return Selector(problem=why)
    if user_class and name.startswith(METRIC_PREFIX):
        return Selector(problem=why_not_by_class(name))
    return Selector(int(stage or 0), user_class, task, name, is_each)


def why_not_by_class(metric: str) -> Message:
    return Message(f"the values of {metric} are not recorded by class", "leave out the class, or use a name for each")
