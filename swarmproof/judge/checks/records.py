"""The check `records`: the run finished, none of its record files is damaged, and run.json has no invalid value.

Such a value reads as its default, which may hide a lost worker, a threshold or an incomplete final read.
"""

import errno
from typing import Any, Final

from swarmproof.core.listing import name_some
from swarmproof.core.machine_errors import remedy_for
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import UNFINISHED_RUN
from swarmproof.judge.verdict import VALID
from swarmproof.records.integrity.damage import is_unfinished
from swarmproof.records.run.load_kinds import MACHINE_FAILURE
from swarmproof.records.run.observations import DAMAGED_RECORDS, Observation
from swarmproof.records.run.phases import TERMINATED
from swarmproof.records.run_directory import RUN_JSON
from swarmproof.records.storage.appending import describe_stopped

NAME: Final = "records"
_AFTER_TERMINATION: Final = "run it again; to end a run early with a verdict, use `swarmproof down` or one Ctrl-C"


def assess(case: Case) -> Assessment | None:
    """Return no check if the records are whole. The rules for its observations make it UNKNOWN."""
    found = observations_of_damage(case)
    if damaged := case.info.damaged:
        source = "the first line of the export" if case.protocol is None else RUN_JSON
        text = f"{source} is damaged: invalid value for {name_some(damaged)}"
        found.append(Observation(DAMAGED_RECORDS, RUN_JSON, text))
    if case.info.ending.cause == TERMINATED:
        text = "the run did not finish: a signal terminated it, so these results are partial"
        found.append(Observation(UNFINISHED_RUN, "", text, next_step=_AFTER_TERMINATION))
    elif is_unfinished(case.info) and case.info.load.end_ns is not None:  # the check `generator` reports the load's end
        found.append(Observation(UNFINISHED_RUN, "", "the run did not finish: its supervisor recorded no end"))
    elif case.info.invocation.way and case.info.start_ns and not (case.info.load.role or case.info.end_ns):
        text = "no load is recorded: the run ended before it, is still starting, or could not write the records"
        found.append(Observation(UNFINISHED_RUN, "", text))
    if not found:
        return None
    evidence: dict[str, Any] = {"damaged": damaged, "damaged_files": dict(case.damage)}
    if case.operations_before > case.operations:  # this verdict replaces the one that has the number
        evidence["operations_before"] = case.operations_before
    return Assessment(NAME, [Finding.of(NAME, VALID, "")], evidence, observations=tuple(found))


def observations_of_damage(case: Case) -> list[Observation]:
    """Return one for each damaged file. Those that the generator's machine has refused come first."""
    steps = {name: _step_for(name, text) for name, text in case.damage.items()}
    return [
        Observation(MACHINE_FAILURE if step else DAMAGED_RECORDS, name, case.damage[name], next_step=step)
        for name, step in sorted(steps.items(), key=lambda entry: not entry[1])
    ]


def _step_for(name: str, damage: str) -> str:
    numbers = (number for number, error in errno.errorcode.items() if damage == describe_stopped(name, error))
    return remedy_for(next(numbers, None))
