"""The findings and limits of a verdict, without their recorded sentences."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass

from swarmproof.core.listing import name_some
from swarmproof.core.message import TRY
from swarmproof.core.redaction.urls import without_path_tokens
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds.table import KINDS, default_next_step, kind_of
from swarmproof.judge.limit_language.limits import DEFAULT_LIMIT, DEFAULT_NAME, ThresholdError, parse, sides_of
from swarmproof.judge.questions import FAILING, NOTED, UNKNOWN
from swarmproof.report.stored_verdict import LimitResult, StoredVerdict


@dataclass(frozen=True, slots=True)
class Problem:
    """A finding that fails a run, or that was noted."""

    effect: str
    #: A key of `KINDS`; "" for that of a plugin.
    kind: str
    #: The name of its check.
    check: str
    #: A name that the test uses, or "".
    subject: str

    @classmethod
    def of(cls, finding: Finding, names: Collection[str] = ()) -> Problem:
        """A subject is kept only if it is one of `names`, because a plugin may put anything there."""
        subject = finding.subject if finding.subject in names else ""
        return cls(finding.effect, finding.kind if finding.kind in KINDS else "", finding.check, subject)

    @property
    def text(self) -> str:
        """Such as `lost writes (ledger orders): acknowledged writes ... are missing from the final reads`."""
        if not self.kind:
            return without_path_tokens(f"{self.check or 'a check'}: {self.effect}")
        check = "" if self.check in (self.kind, "observations") else self.check
        places = ", ".join(filter(None, [check, "" if self.subject in check else self.subject]))
        title, meaning = self.kind + f" ({places})" * bool(places), kind_of(self.kind).meaning
        meaning = meaning[0].lower() + meaning[1:]
        if meaning.startswith("whether "):  # the kind is a check, and not an event
            title += " is undecided" if self.effect in (UNKNOWN, NOTED) else " failed"
            meaning = f"it checks {meaning}"
        return without_path_tokens(f"{title}: {meaning}")

    @property
    def next_step(self) -> str:
        """The advice that fits every finding of its kind. Its commands lack the run's arguments."""
        step = default_next_step(self.kind, self.effect) if self.effect in FAILING else ""
        return step.replace(TRY, f"{TRY} with the run's script and host")


def limit_text(result: LimitResult) -> str:
    """Such as `p99 < 5ms was missed: measured 9 ms`. The limit is as the user wrote it, also if it names an id."""
    outcome = {True: "was met", False: "was missed", None: "is undecided"}[result.holds]
    text = f"{result.limit} {outcome}"
    if result.requests and result.holds is False:
        text += f" by {name_some(list(dict.fromkeys(map(without_path_tokens, result.requests))))}"
    if result.measured is None:
        return f"{text}: it was not measured" if result.holds is False else text
    if result.holds is not None:
        with suppress(ThresholdError, ValueError, OverflowError):
            limit = parse(*sides_of(DEFAULT_LIMIT if result.limit == DEFAULT_NAME else result.limit))
            text += f": measured {limit.in_unit(result.measured)}"
    return text


def unmet_limits(verdict: StoredVerdict) -> list[str]:
    """Describe the thresholds that were missed, and then those that are undecided."""
    results = verdict.check("thresholds").limits.with_default
    return [limit_text(result) for holds in (False, None) for result in results if result.holds is holds]
