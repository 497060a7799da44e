"""The phases of a load, and why it ended: `phases` and `ending` in run.json, and `phase` in the supervisor's status.

    warm-up | baseline | faults | recovery deadline | closing window

A phase that the load did not reach, or that had no length, is left out. Runs up to 0.2.0 recorded none.
"""

from collections.abc import Sequence
from typing import Final

from swarmproof.records.storage.json_record import JsonRecord

#: Left out of the baseline, the figures and the limits.
WARM_UP: Final = "warm-up"
#: Until the first fault is injected.
BASELINE: Final = "baseline"
#: Until the last fault is healed.
FAULTS: Final = "faults"
#: The time that the system has to recover.
DEADLINE: Final = "recovery deadline"
#: The rest of the load, whose requests show whether it has.
CLOSING: Final = "closing window"
PHASES: Final = (WARM_UP, BASELINE, FAULTS, DEADLINE, CLOSING)
#: How each is shown, and a shorter form for a narrow bar of a chart.
WORDS: Final = {
    WARM_UP: ("warm-up",),
    BASELINE: ("before the faults", "before"),
    FAULTS: ("injecting faults", "faults"),
    DEADLINE: ("time allowed for recovery", "deadline"),
    CLOSING: ("after the faults", "after"),
}

#: Why a load ended. Without a run time: the evidence had decided, or had not when the cap was reached.
DECIDED: Final = "decided"
CAP: Final = "cap"
#: Its run time was over, or the last stage or iteration of every class.
RUN_TIME: Final = "run time"
#: `swarmproof compare` had its answer, or the other side's load had ended.
COMPARED: Final = "compared"
#: Its load shape or other code of the locustfile ended it.
SCRIPT: Final = "script"
#: Ctrl-C, `swarmproof down` or the Stop button.
BY_HAND: Final = "by hand"
#: A threshold with `abort`, or a failure of the harness.
ABORTED: Final = "aborted"
#: SIGTERM, SIGHUP or a second Ctrl-C ended the whole run before its records were complete.
TERMINATED: Final = "terminated"


class Phase(JsonRecord):
    """One of `PHASES`, on the monotonic clock."""

    name: str = ""
    begin_ns: int = 0
    end_ns: int = 0


class Ending(JsonRecord):
    """How the load ended."""

    cause: str = ""
    #: Only if the load was to end by itself: the latest end, in seconds after its start.
    cap_s: float | None = None
    #: For display: what it was still waiting for, such as "app to answer again".
    awaited: Sequence[str] = ()


class CurrentPhase(JsonRecord):
    """The phase of a running load. `awaited` and `cap_s` are as in `Ending`."""

    name: str = ""
    awaited: Sequence[str] = ()
    cap_s: float | None = None
    #: When the phase will end, if that is known, in seconds after the start of the load.
    until_s: float | None = None
    #: Why it lasts longer than usual, or how to end it.
    reason: str = ""

    def describe(self) -> str:
        """Return a text such as "after the faults: waiting for a write to orders (until 95 s at most)"."""
        text = WORDS[self.name][0] if self.name in WORDS else self.name
        if self.until_s is not None:
            text = f"{'must recover by' if self.name == DEADLINE else f'{text} until'} {self.until_s:.0f} s"
        text += f" ({self.reason})" if self.reason else ""
        if not self.awaited:
            return text
        # The limit for a fault is a last resort, and says nothing about how long it will take.
        cap = "" if self.cap_s is None or self.name == FAULTS else f" (until {self.cap_s:.0f} s at most)"
        return f"{text}: waiting for {', '.join(self.awaited)}{cap}"


def phases_between(start_ns: int, ends_ns: Sequence[int | None], end_ns: int) -> list[Phase]:
    """Divide a load. `ends_ns` has the end of each of `PHASES` but the last, or None for one that has not ended."""
    phases, begin_ns = [], start_ns
    for name, until_ns in zip(PHASES, (*ends_ns, None), strict=True):
        last_ns = end_ns if until_ns is None else min(until_ns, end_ns)
        if last_ns > begin_ns:
            phases.append(Phase(name=name, begin_ns=begin_ns, end_ns=last_ns))
            begin_ns = last_ns
    return phases
