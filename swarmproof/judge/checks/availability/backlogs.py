"""One check for each ledger that follows another: is its delay after the faults as it was before them?"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from swarmproof.core.message import Message
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.assessment import Assessment
from swarmproof.judge.case import Case
from swarmproof.judge.checks.accounting import Accounting
from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.checks.availability.outages import late_recovery
from swarmproof.judge.data.backlogs import Backlog, Course, delay_text
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import LATE_RECOVERY, NO_RECOVERY, UNPROVEN_RECOVERY
from swarmproof.judge.verdict import VALID
from swarmproof.records.histories.ledgers import LATE_ENTRIES
from swarmproof.records.run.observations import Observation, tolerate_options
lazy from swarmproof.judge.checks.availability.recovery_time import Recovery

_RUN_LONGER: Final = "let the load go on after the fault; without a run time it lasts until this is decided"
#: Why the recovery is undecided, and the next step.
_UNDECIDED: Final = {
    Course.FALLING: ("was still catching up when the load ended", _RUN_LONGER),
    Course.TOO_EARLY: ("had not yet caught up when the load ended", _RUN_LONGER),
    Course.HIGHER_LOAD: ("did not catch up, but the load was higher than before", "inject the fault at a steady load"),
    Course.NO_BASELINE: ("was behind, and its usual delay is not known", "give the ledger within=, or inject later"),
}


def assess(case: Case) -> Iterator[Assessment]:
    for name, backlog in case.backlogs.items():
        yield Assessment(
            f"backlog {name}",
            [Finding.of(liveness.NAME, VALID, f"{name}: {_before_and_after(name, backlog)}", subject=name)],
            {"backlog": backlog.figures(name).to_json()},
            observations=() if backlog.course is Course.NORMAL else (_observation(case, name, backlog),),
            family=liveness.NAME,
        )


def with_catching_up(case: Case, recovery: Recovery) -> Recovery:
    """Extend the recovery time of the requests until the delay of every follower was normal."""
    for name, backlog in case.backlogs.items():
        figures = backlog.figures(name)
        recovery = recovery._replace(at_least_s=max(recovery.at_least_s or 0.0, figures.at_least_s))
        if figures.caught_up_s is None:
            what = "was not seen to catch up" if backlog.final_gap else "had not caught up when the load ended"
            recovery = recovery._replace(seconds=None, remark=f": {name} {what}")
        elif recovery.seconds is not None and figures.caught_up_s > recovery.seconds:
            recovery = recovery._replace(seconds=figures.caught_up_s, remark=f" (until {name} had caught up)")
    return recovery


def unmeasured_delay(case: Case) -> Message | None:
    """Return which follower's missing measurements make the recovery time inexact, if any."""
    lacking = (_unmeasured(name, backlog) for name, backlog in case.backlogs.items())
    return next(filter(None, lacking), None)


def without_backlog(case: Case, check: Assessment) -> Assessment:
    """Entries that are late because of a fault's backlog concern the recovery, and not whether the data was kept."""
    late = next((found for found in check.observations if found.kind == LATE_ENTRIES), None)
    if not (late and (backlog := case.backlogs.get(late.subject)) and backlog.covers(late.from_ns or 0)):
        return check
    observations = [found for found in check.observations if found is not late]
    is_reported = backlog.course in (Course.STAYS, Course.LATE)  # by `assess`
    if not (is_reported or Accounting(case).explanation(late)):
        observations.append(replace(late, kind=LATE_RECOVERY, next_step="raise within=, or add --tolerate late"))
    evidence = {name: value for name, value in check.evidence.items() if name != "late"}  # `run_plan` adds it to `lost`
    return replace(check, observations=tuple(observations), evidence=evidence)


def _observation(case: Case, name: str, backlog: Backlog) -> Observation:
    delays = _before_and_after(name, backlog)
    if backlog.course is Course.STAYS:
        kind, text = NO_RECOVERY, f"did not catch up: {delays}"
        step = (
            f"see the delay of {name} in the report's timeline; "
            f"if the delay is acceptable, add {tolerate_options('late', [name])}"
        )
    elif backlog.course is Course.LATE:
        last = backlog.late_periods[-1][-1]
        deadline = backlog.deadline_of(last)
        late = late_recovery((last.at_ns - deadline.healed_ns) / NS_PER_S, deadline.within_s)
        kind, text, step = LATE_RECOVERY, late.sentence, late.next_step
    elif (backlog.final_gap or backlog.course is Course.UNMEASURED) and (lack := _unmeasured(name, backlog)):
        kind, text, step = UNPROVEN_RECOVERY, f"may have fallen behind: {lack.sentence}", lack.next_step
    else:
        why, step = _UNDECIDED[backlog.course]
        kind, text = UNPROVEN_RECOVERY, f"{why}: {delays}"
    as_late = Observation(LATE_ENTRIES, name, f"{name} {text}", next_step=step)
    # A plan that tolerates late entries accepts a backlog too.
    return as_late if Accounting(case).explanation(as_late) else replace(as_late, kind=kind)


def _unmeasured(name: str, backlog: Backlog) -> Message | None:
    if backlog.final_gap:
        when = f"in the last {backlog.final_gap.seconds:.0f} s of the load"
    elif backlog.gaps_after_heals:
        when = f"for {max(gap.seconds for gap in backlog.gaps_after_heals):.0f} s after the fault"
    elif not backlog.since_fault:
        when = "after the fault"
    else:
        return None
    problem = f" (last problem: {backlog.problem})" if backlog.problem else ""
    return Message(
        f"the delay of {name} was not measured {when}{problem}",
        f"give {name} a reader that works during the load, or add {tolerate_options('late', [name])}",
    )


def _before_and_after(name: str, backlog: Backlog) -> str:
    if not backlog.since_fault:
        return "its delay was not measured after the fault"
    figures, when = backlog.figures(name), "when it was last measured" if backlog.final_gap else "at the end"
    before = "" if figures.before_s is None else f"{delay_text(figures.before_s)} before the fault, and "
    return f"its delay was {before}{delay_text(figures.after_s)} {when}"
