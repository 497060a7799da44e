"""What is known about one request name after one fault. Each fact is recorded by one of `passes`."""

from dataclasses import dataclass
from enum import Enum

from swarmproof.judge.outages.baseline import BY_CHANCE
from swarmproof.judge.outages.periods import FAILED, Incident
from swarmproof.judge.outages.reconnects import ScriptCause


class LateFailures(Enum):
    """How the failures after the deadline compare with those that the server has anyway."""

    UNUSUAL = "unusual"
    UNCLEAR = "unclear"
    ORDINARY = "ordinary"


@dataclass(frozen=True, slots=True, kw_only=True)
class Facts:
    """The defaults are those of a name that worked throughout."""

    # From its own timeline (`detection`).
    #: Whether any request shows what became of it after the fault.
    was_requested: bool = True
    #: Whether successes followed each of its outages.
    was_seen_to_end: bool = True
    #: Whether a request is known to have failed or hung past the deadline.
    is_late: bool = False
    #: Whether it missed the deadline only by the lack of irregular pushes.
    may_be_idle: bool = False
    #: Whether a stall of the generator hides if it worked again by the deadline.
    has_stall_at_deadline: bool = False

    # From comparisons with the baseline (`closing`).
    #: With `is_late`. A hang is never ordinary, and is not weighed.
    late_failures: LateFailures = LateFailures.UNUSUAL
    #: With `is_late`: how likely so many failures are for a server that has recovered.
    late_chance: float = 0.0
    #: How many requests failed in the outage past the deadline, if they were weighed.
    failed_late: int = 0
    #: How many failed past the deadline in no outage, although the server had never failed before the fault.
    failed_lingering: int = 0
    #: Whether the calm after its last failure is no longer than the gaps between its waves of failures.
    is_between_waves: bool = False

    # From the other names, the schedule and the script (`passes`, `spike_stages`).
    #: Whether it stands for all names together, after a fault from which none was seen to recover.
    is_all_names: bool = False
    #: Whether its classes paused or ended by plan before it was seen to recover.
    has_planned_silence: bool = False
    #: Whether it failed only while that was to be expected, and was not sent again.
    failed_only_when_expected: bool = False
    #: The silences and the unexplained failures that last until the end of the load, in the order of time.
    doubts: tuple[Incident, ...] = ()
    #: Whether one of these began under this fault, and not under an earlier one.
    has_new_doubt: bool = False
    #: How the script may have prolonged the outage.
    script_cause: ScriptCause | None = None
    #: Whether it failed only once or twice after a scheduled spike, while other requests worked.
    has_stray_failures: bool = False
    #: With `has_stray_failures`: whether a request or a stream also waited past the deadline.
    has_late_wait: bool = False
    #: Whether the stages after a spike ended during one of its requests, which was not even slow by then.
    was_in_flight: bool = False
    #: Whether the load ended before the last deadline.
    is_cut_short: bool = False

    @property
    def has_unusual_late_trouble(self) -> bool:
        """Whether its own timeline proves a missed deadline. All names together may include some that never worked."""
        return self.is_late and self.late_failures is LateFailures.UNUSUAL and not self.is_all_names

    @property
    def has_proven_miss(self) -> bool:
        """Whether its requests prove that it did not work after the deadline, whoever is to blame."""
        return self.has_unusual_late_trouble or self.closing_chance < BY_CHANCE

    @property
    def is_over(self) -> bool:
        """Whether its failures and silences were seen to stop."""
        return self.was_seen_to_end and not self.doubts and not self.is_between_waves

    @property
    def has_trouble(self) -> bool:
        """Whether anything speaks against a recovery in time."""
        has_late_outage = self.is_late and self.late_failures is not LateFailures.ORDINARY
        is_deadline_hidden = self.has_stall_at_deadline or self.has_planned_silence or self.may_be_idle
        return not self.is_over or has_late_outage or is_deadline_hidden or self.failed_lingering > 0

    @property
    def has_worked_in_time(self) -> bool:
        return self.was_requested and not self.has_trouble

    @property
    def is_excused(self) -> bool:
        """Whether it was no longer needed. One that should have gone on, such as a push that ceased, is not excused."""
        return self.failed_only_when_expected and not self.has_new_doubt

    @property
    def has_ended(self) -> bool:
        return self.is_over or self.is_excused

    @property
    def has_ceased(self) -> bool:
        """Whether it was silent from a fault until the load ended."""
        return bool(self.doubts) and self.doubts[-1].symptom != FAILED

    @property
    def closing_chance(self) -> float:
        """How likely its last requests are for a server that has recovered; 1 if nothing speaks against that."""
        return min((doubt.chance for doubt in self.doubts), default=1.0)

    @property
    def chance(self) -> float:
        """The same for the strongest evidence against it."""
        return min(self.closing_chance, self.late_chance if self.has_unusual_late_trouble else 1.0)
