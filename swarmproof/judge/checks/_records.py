"""The check `records`: run.json has no value of the wrong type.

Such a value reads as its default, which may hide a lost worker, a threshold or an incomplete final read.
"""

from typing import Final

from swarmproof.judge.case import Case
from swarmproof.judge.verdict import UNKNOWN, Check
from swarmproof.records.run_directory import RUN_JSON

NAME: Final = "records"
#: The reason names so many keys; the evidence has all.
_NAMED: Final = 3


def check(case: Case) -> Check | None:
    """Return UNKNOWN if a value is damaged, and no check otherwise."""
    if not (damaged := case.info.damaged):
        return None
    source = "the first line of the export" if case.protocol is None else RUN_JSON
    more = f" and {len(damaged) - _NAMED} more" if len(damaged) > _NAMED else ""
    reason = f"{source} is damaged: invalid value for {', '.join(damaged[:_NAMED])}{more}"
    return Check(NAME, UNKNOWN, reason, {"damaged": damaged})
