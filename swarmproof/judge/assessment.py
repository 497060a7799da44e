"""`Assessment`: what a built-in check returns. Its verdict and its reason follow from its findings."""

from collections.abc import Mapping, Sequence
from dataclasses import KW_ONLY, asdict, dataclass, field, replace
from typing import Any

from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds import DUPLICATES, LOST_WRITES, UNREAD_DATA
from swarmproof.judge.kinds.table import kind_of, kind_of_check
from swarmproof.judge.observations.rulings import Ruling, unexplained
from swarmproof.judge.questions import DATA, EFFECTS, INVALID, NOT_APPLICABLE, NOTED, UNKNOWN, VALID, Question
from swarmproof.records.histories.lost_write_list import LostWriteList
from swarmproof.records.run.observations import Observation


@dataclass(frozen=True, slots=True)
class Examined:
    """What a check looked at. The supervisor's probes are never part of it."""

    #: How many operations of the users, and what they are in the plural: "acknowledged writes", "requests".
    operations: int
    what: str = "operations"
    nodes: tuple[str, ...] = ()
    #: The period, in seconds from the start of the load.
    from_s: float | None = None
    to_s: float | None = None

    def to_json(self) -> dict[str, Any]:
        return {**asdict(self), "nodes": list(self.nodes)}


@dataclass(frozen=True, slots=True)
class WriteCounts:
    """What a check found out about the users' writes."""

    #: None if the check does not look for lost writes.
    acknowledged: int | None = None
    #: None if they could not be counted.
    lost: int | None = None
    duplicated: int = 0
    _: KW_ONLY
    #: Whether more may be lost.
    is_lower_bound: bool = False
    #: When the wrong writes were sent, as `write_marks.marks` returns it.
    marks: Sequence[Mapping[str, Any]] = ()
    #: The lost writes, if the history shows which they are.
    listed: LostWriteList | None = field(default=None, compare=False, repr=False)
    #: The total for a headline such as "3 of 20 were lost". None if the check's sentence says more than that.
    headline_total: int | None = None
    #: Whether these are the entries of a ledger that follows another one. No client had them acknowledged.
    is_follower: bool = False
    #: Whether a ledger lacks entries that had to be stored at once, which a store's failover can explain.
    lacks_stored_entries: bool = False
    #: Whether the search was inconclusive, and the check lists that as not checked.
    is_omitted: bool = False

    @property
    def violation(self) -> str | None:
        """The kind of finding that these counts prove, if any."""
        return LOST_WRITES if self.lost else DUPLICATES if self.duplicated else None


@dataclass(slots=True)
class Assessment:
    """The findings of one check, with their proof and their coverage."""

    name: str
    #: At least one.
    findings: Sequence[Finding]
    #: Figures for verdict.json and the reports. The judge decides nothing by them.
    evidence: dict[str, Any] = field(default_factory=dict)
    #: One violation as JSON data, with a ``sentence`` that describes it.
    counterexample: dict[str, Any] | None = None
    _: KW_ONLY
    writes: WriteCounts = field(default_factory=WriteCounts)
    examined: Examined | None = None
    #: What the check left out: one short phrase each.
    not_checked: tuple[str, ...] = ()
    #: Abnormal things that the check noticed. `weighing.apply_rulings` replaces them with `rulings`.
    observations: tuple[Observation, ...] = ()
    rulings: tuple[Ruling, ...] = ()
    #: Whether the headline sums up the observations. A workload's checker cannot know which of them are tolerated.
    sums_up_observations: bool = False
    #: The keys that violate the check, and those that it could not decide.
    invalid_keys: tuple[str, ...] = ()
    unknown_keys: tuple[str, ...] = ()
    #: The reason in a few words, for a sentence about several checks.
    brief: str = ""
    #: The cause in the store's terms, as in `Check.explanation`.
    explanation: dict[str, str] | None = None
    #: The kind of a check whose name the user chooses, such as "invariant".
    family: str = ""
    #: The question of the check, if it is not that of its kind.
    stated_question: Question | None = None
    #: For a check beyond the claim: the verdict that it would have had.
    verdict_if_claimed: str | None = None

    @classmethod
    def not_applicable(cls, name: str, why: str, *, not_checked: tuple[str, ...] = ()) -> Assessment:
        return cls(name, [Finding.of(name, NOT_APPLICABLE, why)], not_checked=not_checked)

    @property
    def kind(self) -> str:
        return self.family or self.name

    @property
    def question(self) -> Question:
        """The question that stays open if the check is in doubt."""
        return self.stated_question or kind_of_check(self.kind).question

    @property
    def headline(self) -> Finding:
        """The first of the worst findings. A noted one never decides a check."""
        return min(self.findings, key=lambda finding: (finding.effect == NOTED, finding.rank))

    @property
    def verdict(self) -> str:
        return self.headline.effect

    @property
    def reason(self) -> str:
        return self.headline.full_text

    def with_headline(self, finding: Finding) -> Assessment:
        headline = self.headline
        return replace(self, findings=[finding if other is headline else other for other in self.findings])

    def reworded(self, sentence: str, *, details: str = "") -> Assessment:
        """Change the words of the headline, and none of its other fields."""
        return self.with_headline(replace(self.headline, sentence=sentence, details=details))

    def with_explanation(self, explanation: dict[str, str] | None) -> Assessment:
        """Add the cause in the store's terms. The setting that prevents it becomes the next step of a violation."""
        step = (explanation or {}).get("next_step", "")
        findings = [finding.with_diagnosis(step) if finding.effect == INVALID else finding for finding in self.findings]
        return replace(self, findings=findings, explanation=explanation)

    def with_possible_further_losses(self) -> Assessment:
        writes = replace(self.writes, is_lower_bound=True)
        return replace(self, writes=writes, evidence=self.evidence | {"lost_at_least": True})

    def all_findings(self) -> list[Finding]:
        """Return what `decide` gets: the check's findings, and those of the observations that they do not cover."""
        covered = {(finding.question, finding.effect) for finding in self.findings}
        found = [self._with_coverage(finding) for finding in self.findings if finding.effect in EFFECTS]
        found += [finding for finding in unexplained(self.rulings) if (finding.question, finding.effect) not in covered]
        answered = {finding.question for finding in found if finding.effect != NOTED}
        if self.writes.acknowledged is not None and DATA not in answered:
            found.append(self._about_kept_writes())
        # An observation is worse than the headline only if a doubt or a weaker claim has set it aside.
        counting = (finding for finding in found if finding.effect == NOTED or finding.rank >= self.headline.rank)
        return [replace(finding, check=self.name) for finding in counting]

    def _with_coverage(self, finding: Finding) -> Finding:
        is_pass = finding.effect == self.verdict == VALID and not kind_of(finding.kind).waives_question
        return replace(finding, examined=int(self.examined.operations)) if is_pass and self.examined else finding

    def _about_kept_writes(self) -> Finding:
        """A check that failed for a wrong read has still looked for lost writes."""
        if self.verdict != INVALID or self.writes.lost != 0 or self.writes.is_lower_bound:
            return Finding.of(UNREAD_DATA, UNKNOWN, "lost writes could not be ruled out")
        examined = self.examined.operations if self.examined else 0
        return Finding(DATA, self.kind, "", VALID, "no acknowledged write was lost", examined=examined)
