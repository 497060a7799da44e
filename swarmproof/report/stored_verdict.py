"""verdict.json and counterexample.json with typed fields, as the reports read them.

The files may be of any release, or damaged: a value that is missing or has the wrong type reads as its default.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from swarmproof.judge.data.backlogs import FollowerDelay
from swarmproof.judge.outages.recovery import RecoveryTime
from swarmproof.judge.verdict import INVALID, MISSED, UNKNOWN, VALID, Amendments, distinct_names
from swarmproof.records.storage.json_record import EMPTY, JsonRecord


class ExampleOperation(JsonRecord):
    """One operation of a counterexample. Keys, values and names are whatever the history had."""

    id: Any = None
    client: Any = None
    node: Any = None
    op: Any = "?"
    key: Any = "?"
    value: Any = None
    expect: Any = None
    out: Any = None
    ok: Any = True
    final: bool = False
    #: Of a transaction: its name, its steps, and how many steps with other keys are not shown.
    name: Any = "transaction"
    steps: Sequence[Sequence[Any]] = ()
    left_out: Any = None
    call_s: float | None = None
    return_s: float | None = None
    call_after_fault_s: float | None = None
    return_after_fault_s: float | None = None

    def has(self, field: str) -> bool:
        """Whether the field was recorded. None is a value too: that of an absent key."""
        return field in self.to_json()


class ExampleFault(JsonRecord):
    """The fault that is nearest to a counterexample."""

    kind: str = ""
    chosen: str = ""
    at_s: float = 0.0
    is_crash_between: bool = False


class Counterexample(JsonRecord):
    """One violation, and the operations that prove it."""

    kind: str = ""
    sentence: str = ""
    #: Of wrong replies: a sentence for each other request name or kind.
    others: Sequence[str] = ()
    key: str | None = None
    ledger: str | None = None
    operations: Sequence[ExampleOperation] = ()
    fault: ExampleFault | None = None
    #: Of a cycle of transactions: the kind of each edge, and its reason.
    edges: Sequence[str] = ()
    reasons: Sequence[str] = ()


class Explanation(JsonRecord):
    """The cause of a violation in the store's terms, and the page of its manual."""

    sentence: str = ""
    page: str = ""
    next_step: str = ""


class Coverage(JsonRecord):
    """What a check examined."""

    operations: int | None = None
    what: str = "operations"
    nodes: Sequence[str] = ()
    from_s: float | None = None
    to_s: float | None = None


class LimitResult(JsonRecord):
    """One threshold. `holds` is None if it could not be decided."""

    limit: str = ""
    measured: float | None = None
    holds: bool | None = None
    text: str = ""
    #: For a limit on `*` or the default, the names that missed it.
    requests: Sequence[str] = ()

    @property
    def verdict(self) -> str:
        return UNKNOWN if self.holds is None else VALID if self.holds else MISSED


class LimitEvidence(JsonRecord):
    """The evidence of the check `thresholds`."""

    results: Sequence[LimitResult] = ()
    #: The default limit on failures, if any request was left for it.
    default: LimitResult | None = None
    #: The missed threshold that ended the load early.
    aborted: str = ""

    @property
    def with_default(self) -> list[LimitResult]:
        return [*self.results, self.default] if self.default else [*self.results]


class WritesAtRisk(JsonRecord):
    """The writes of a ledger that one fault met."""

    fault: str = ""
    at_s: float = 0.0
    acknowledged_before: int | None = None
    in_flight: int | None = None
    sent_during: int | None = None


class WriteMark(JsonRecord):
    """When `count` writes with one kind of violation were sent."""

    kind: str = ""
    at_s: float = 0.0
    acknowledged_s: float | None = None
    ref: str = ""
    count: int = 1


class WriteExample(JsonRecord):
    """One write, edit or read of a ledger with a violation."""

    kind: str = ""
    ref: str = ""
    id: Any = None
    outcome: str = ""
    sent_s: float = 0.0
    fault: str = ""
    request: str = ""
    attempts: int = 1
    copies: int = 0
    sentence: str = ""


class LedgerEvidence(JsonRecord):
    """The evidence of a ledger's check. A count is None if it is unknown, or does not apply."""

    ledger: str | None = None
    follows: str | None = None
    acknowledged: int | None = None
    indeterminate: int | None = None
    refused: int | None = None
    stopped: int | None = None
    retries: int | None = None
    found: int | None = None
    acknowledged_found: int | None = None
    indeterminate_found: int | None = None
    lost: int | None = None
    duplicated: int | None = None
    refused_present: int | None = None
    vanished: int | None = None
    orphans: int | None = None
    pending: int | None = None
    #: Of a follower: the seconds since the start, and its delay then.
    delays: Sequence[Sequence[float]] = ()
    changes: int | None = None
    deletions: int | None = None
    indeterminate_edits: int | None = None
    reads_of_users: int | None = None
    lost_edits: int | None = None
    came_back: int | None = None
    wrong_contents: int | None = None
    refused_edits: int | None = None
    stale_reads: int | None = None
    left_behind: int = 0
    left_behind_paths: Sequence[str] = ()
    at_risk: Sequence[WritesAtRisk] = ()
    marks: Sequence[WriteMark] = ()
    examples: Sequence[WriteExample] = ()


class RaceEvidence(JsonRecord):
    """The evidence of a race on a resource."""

    resource: str = ""
    race: str | None = None
    pairs: int | None = None
    violations: int | None = None
    errors: int | None = None
    requests: Sequence[str] = ()
    result: str = ""
    waiver: str = ""
    incomplete_records: bool = False


class NameRecovery(JsonRecord):
    """What the faults did to one request name. `recovered` is None if the run does not show it."""

    name: str = ""
    outage_s: float = 0.0
    failed: int = 0
    recovered: bool | None = None


class UnplannedOutage(JsonRecord):
    """An outage without a fault. It is doubtful if the users may only have been idle."""

    from_s: float = 0.0
    to_s: float = 0.0
    is_doubtful: bool = False


class OtherEvidence(JsonRecord):
    """The few values that reports use from the evidence of other checks."""

    damaged_files: Mapping[str, str] = EMPTY
    marks: Sequence[WriteMark] = ()
    unplanned_outages: Sequence[UnplannedOutage] = ()
    unsent_requests: Sequence[str] = ()
    invariant: str | None = None
    unchecked_fields: Sequence[str] = ()
    #: How many of the script's exceptions only followed from such a request.
    after_requests_broken_by_faults: int = 0
    #: How many more followed from a failed request that a limit counts.
    counted_as_failed_requests: int = 0
    requests: Sequence[NameRecovery] = ()
    lost_writes: int = 0
    lost_at_least: bool = False
    #: Whether the check could count its lost writes, but not say which they are.
    lost_are_unnamed: bool = False
    acknowledged_writes: int | None = None
    duplicated_writes: int = 0
    recovery: RecoveryTime = RecoveryTime()
    backlog: FollowerDelay = FollowerDelay()
    #: By address of the host's list.
    node_names: Mapping[str, str] = EMPTY


class StoredCheck(JsonRecord):
    """One check. Its properties are typed views of `evidence`."""

    name: str = ""
    verdict: str = ""
    reason: str = ""
    brief: str = ""
    evidence: Mapping[str, Any] = EMPTY
    examined: Coverage = Coverage()
    explanation: Explanation = Explanation()
    counterexample: Counterexample = Counterexample()

    @property
    def limits(self) -> LimitEvidence:
        return LimitEvidence.from_json(self.evidence)

    @property
    def ledger(self) -> LedgerEvidence:
        return LedgerEvidence.from_json(self.evidence)

    @property
    def race(self) -> RaceEvidence:
        return RaceEvidence.from_json(self.evidence)

    @property
    def facts(self) -> OtherEvidence:
        return OtherEvidence.from_json(self.evidence)


class StoredObservation(JsonRecord):
    """Something abnormal that the run saw, and its effect on the verdict."""

    kind: str = ""
    subject: str = ""
    sentence: str = ""
    effect: str = ""
    explained_by: str = ""
    is_listed: bool = False


class LossTotals(JsonRecord):
    """The totals of all checks that looked for lost writes."""

    acknowledged: int = 0
    lost: int = 0
    duplicated: int = 0
    what: str = "acknowledged writes"
    at_least: bool = False


class StoredClaim(JsonRecord):
    """What became of the claim about one workload."""

    workload: str = ""
    claim: str = ""
    #: False if it is only the workload's default.
    stated: bool = True
    verdict: str = ""
    checks: Sequence[str] = ()


class StoredVerdict(JsonRecord):
    """The whole of verdict.json. It is false for a run that has not been judged."""

    verdict: str = ""
    summary: str = ""
    #: The claim, if it is weaker than linearizability.
    claims: str = ""
    #: These two are None in the files of earlier releases.
    has_claims: bool | None = None
    not_checked: Sequence[str] | None = None
    claimed: Sequence[StoredClaim] = ()
    observations: Sequence[StoredObservation] = ()
    losses: LossTotals | None = None
    checks: Sequence[StoredCheck] = ()
    operations: int = 0
    harness_problems: Sequence[str] = ()
    amendments: Amendments = Amendments()

    def check(self, name: str) -> StoredCheck:
        """Return the first check of that name, or an empty one."""
        return next((check for check in self.checks if check.name == name), StoredCheck())

    @property
    def has_lost_writes(self) -> bool:
        return bool(self.lost_writes)

    @property
    def may_name_lost_writes(self) -> bool:
        """Whether a check with proven losses may have rows for lost-writes.csv."""
        facts = (check.facts for check in self.checks if check.verdict == INVALID)
        return any(one.lost_writes and not one.lost_are_unnamed for one in facts)

    @property
    def lost_writes(self) -> int:
        """The proven losses of all checks."""
        return sum(check.facts.lost_writes or 0 for check in self.checks if check.verdict == INVALID)

    @property
    def ledgers(self) -> dict[str, LedgerEvidence]:
        """The evidence of each ledger, by its name."""
        every = (check.ledger for check in self.checks)
        return {evidence.ledger: evidence for evidence in every if evidence.ledger is not None}


def by_name(checks: Sequence[StoredCheck]) -> dict[str, StoredCheck]:
    """Return all checks in their order. Of several with one name, the worst has it and the others are numbered."""
    return dict(zip(distinct_names([(check.name, check.verdict) for check in checks]), checks, strict=True))
