"""Parses the entries of `tolerate`. The table of kinds says what each of them explains."""

import difflib
from typing import NamedTuple

from swarmproof.judge.kinds import LAG_TOLERANCE
from swarmproof.judge.kinds.table import KINDS
from swarmproof.records.run.load_info import LOST_WORKERS_TOLERANCE
from swarmproof.records.run.observations import split_tolerance


class Tolerance(NamedTuple):
    """One entry of `tolerate`, such as `restarts{worker}`. Without a subject it applies to all."""

    name: str
    subject: str | None

    def __str__(self) -> str:
        return self.name if self.subject is None else f"{self.name}{{{self.subject}}}"


def tolerance_names() -> list[str]:
    """Return the names that `tolerate` accepts."""
    return sorted({name for kind in KINDS.values() for name in kind.tolerances})


def parse_tolerance(text: str) -> Tolerance:
    """Parse `NAME` or `NAME{SUBJECT}`. Errors: ValueError."""
    (name, subject), names = split_tolerance(text), tolerance_names()
    if name not in names:
        hint = "".join(f"did you mean {one!r}? " for one in difflib.get_close_matches(text.partition("{")[0], names, 1))
        raise ValueError(
            f"{text!r} is not a tolerance; {hint}write NAME or NAME{{SUBJECT}} with one of: {', '.join(names)}"
        )
    if name == LOST_WORKERS_TOLERANCE and subject is not None:
        raise ValueError(f"{text!r} cannot name a worker, because their names change; write {name}")
    if name == LAG_TOLERANCE and subject is not None:
        raise ValueError(f"{text!r} cannot have a subject, because lag delays all requests; write {name}")
    return Tolerance(name, subject)
