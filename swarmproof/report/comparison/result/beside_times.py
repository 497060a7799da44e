"""What differs between an earlier and a later run apart from their times: names, failures, lost writes and verdicts."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from swarmproof.core.exit_codes import EXIT_INVALID, EXIT_THRESHOLD, EXIT_VALID
from swarmproof.core.listing import name_some
from swarmproof.judge.questions import DATA
from swarmproof.records.measurements.latency import CANCELLED, FAILED, UNKNOWN
from swarmproof.records.measurements.request_names import is_folded
from swarmproof.records.run.invocation import Way
from swarmproof.report.comparison.drift import LEAST_RISE
from swarmproof.report.comparison.each_name import has_risen
from swarmproof.report.comparison.result.opening import ALL_REQUESTS, Line, Tone, first_lines
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some
from swarmproof.report.published.lines import main_reason
from swarmproof.report.topics.losses import kept_text, losses_by_check

#: New or missing names in a line.
_MOST_NAMES: Final = 5
#: Failures come in bursts, which chance does not allow for. So a share must also grow by this factor, or by so much.
_LEAST_FACTOR: Final = 2
_LEAST_RISE: Final = 0.1
#: By outcome: the label of its lines, what its requests did, and what they are called.
_OUTCOMES: Final = {
    FAILED: ("failed", "failed", "failures"),
    UNKNOWN: ("unknown", "had an unknown outcome", "unknown outcomes"),
}


class _Failure(NamedTuple):
    """Why a run did not pass."""

    headline: str
    reason: str
    published_reason: str
    exit_code: int | None


class Side(NamedTuple):
    """What a sentence calls a run, and what these lines need of it."""

    word: str
    #: The successes, failures and unknown outcomes of each request name, and of all requests.
    outcomes: Mapping[str, Sequence[int]]
    total: Sequence[int]
    has_faults: bool
    #: The writes that it has lost or damaged, and what became of its writes if there are none.
    losses: Sequence[str]
    kept: str
    has_lost: bool
    failure: _Failure | None
    damaged_files: Sequence[str]

    @classmethod
    def of(cls, run: Contents, word: str = "") -> Side:
        store, stored, result = run.latency, run.stored, run.result
        code, decision, failure = result.exit_code, result.decision, None
        if code != EXIT_VALID and (code is not None or run.info.way is not Way.LOCUST):  # that need not have a verdict
            failure = _Failure(result.shown_headline, result.reason, main_reason(result, stored), code)
        return cls(
            word,
            outcomes={name: store.outcomes(name)[:CANCELLED] for name in store.operations()},
            total=store.outcomes()[:CANCELLED],
            has_faults=bool(run.faults),
            losses=list(losses_by_check(run, decision.answers[DATA].findings).values()) if decision else [],
            kept=kept_text(stored) or result.lost,
            has_lost=any(check.facts.lost_writes or check.ledger.lost for check in stored.checks),
            failure=failure,
            damaged_files=list(run.damage),
        )


class _Shares(NamedTuple):
    """The requests of a name that had one outcome, and all its requests, in both runs."""

    name: str
    parts: list[int]
    sizes: list[int]

    @property
    def shares(self) -> tuple[float, float]:
        return self.parts[0] / self.sizes[0], self.parts[1] / self.sizes[1]

    @property
    def may_have_risen(self) -> bool:
        return self.shares[1] >= (1 + LEAST_RISE) * self.shares[0] and has_risen(self.shares, self.sizes)

    def has_changed(self, step: int, names: int) -> bool:
        """Whether the share has risen, or with a `step` of -1 fallen."""
        less, more = self.shares[::step]
        is_large = more >= min(_LEAST_FACTOR * less, less + _LEAST_RISE)
        return is_large and has_risen((less, more), self.sizes[::step], names)


def name_lines(a: Side, b: Side) -> Iterator[Line]:
    """Yield the requests that only one run has, the busiest first."""
    for label, tone, side, other in (("new", Tone.NEUTRAL, b, a), ("missing", Tone.DOUBTFUL, a, b)):
        sizes = {name: sum(counts) for name, counts in side.outcomes.items() if name not in other.outcomes}
        names = [f"{name} ({count(sizes[name])} ×)" for name in sorted(sizes, key=lambda name: -sizes[name])]
        text = f"only in {side.word}: {name_some(names, _MOST_NAMES)}" if names else ""
        if names and any(map(is_folded, other.outcomes)):
            yield Line("folded", f"{text}; {other.word} had too many names, and may have counted these in a shared row")
        elif names:
            yield Line(label, text, tone, some(len(names), f"{label} request"))


def failure_lines(a: Side, b: Side) -> Iterator[Line]:
    """Yield the names that fail clearly more or less often, or else what all requests together show."""
    counts: dict[str | None, Sequence[Sequence[int]]] = {
        name: (before, b.outcomes[name]) for name, before in a.outcomes.items() if name in b.outcomes
    }
    counts[None] = a.total, b.total
    for outcome in _OUTCOMES:
        rows = {
            name: _Shares(name or ALL_REQUESTS, [side[outcome] for side in sides], list(map(sum, sides)))
            for name, sides in counts.items()
            if all(map(sum, sides)) and any(side[outcome] for side in sides)
        }
        yield from _outcome_lines(outcome, rows, (a.word, b.word), has_faults=a.has_faults and b.has_faults)


def _outcome_lines(
    outcome: int, rows: Mapping[str | None, _Shares], words: tuple[str, str], *, has_faults: bool
) -> Iterator[Line]:
    label, verb, noun = _OUTCOMES[outcome]

    def line(row: _Shares, noise: str, tone: Tone, brief: str) -> Line:
        before, after = (f"{count(part)} of {count(size)}" for part, size in zip(row.parts, row.sizes, strict=True))
        return Line(label, f"{row.name}: {before} {verb} in {words[0]}, {after} in {words[1]}; {noise}", tone, brief)

    def changed(step: int) -> list[_Shares]:
        found = {name: row for name, row in rows.items() if row.has_changed(step, len(rows))}
        of_names = [row for name, row in found.items() if name is not None] or list(found.values())
        return sorted(of_names, key=lambda row: -abs(row.shares[1] - row.shares[0]))

    more, fewer = changed(1), changed(-1)
    worse = "clearly more", Tone.BAD, f"more {noun}"
    doubtful = "more, but their number differs from fault to fault", Tone.DOUBTFUL, f"possibly more {noun}"
    yield from first_lines([line(row, *(doubtful if has_faults and row.parts[0] else worse)) for row in more])
    total = None if more else rows.get(None)
    if total and not total.parts[0]:
        first = max(rows.values(), key=lambda row: row.parts[1])  # the total, unless one name has them all
        yield line(first, "too few to tell from chance", Tone.DOUBTFUL, f"possibly more {noun}")
    elif total and not has_faults and total.may_have_risen:
        yield line(total, "more, but one burst can explain that", Tone.DOUBTFUL, f"possibly more {noun}")
    yield from first_lines([line(row, "clearly fewer", Tone.GOOD, f"fewer {noun}") for row in fewer])


def loss_lines(sides: Sequence[Side]) -> Iterator[Line]:
    """Yield what became of the writes of the last run, and of the others, if any run has lost or damaged some."""
    if not any(side.losses for side in sides):
        return
    lines = []
    for side in reversed(sides):
        if not (side.losses or side is sides[0] or side is sides[-1]):
            continue
        text = "; ".join(side.losses) or side.kept
        brief = f"{'lost writes' if side.has_lost else 'wrong data'} in {side.word}" * bool(side.losses)
        tone = Tone.NEUTRAL if not side.losses else Tone.BAD if side is sides[-1] else Tone.DOUBTFUL
        lines.append(Line("lost", f"in {side.word}: {text}", tone, brief))
    yield from first_lines(lines)


def verdict_lines(side: Side, *, is_newest: bool) -> Iterator[Line]:
    """Yield why a run did not pass, and whether its figures may be incomplete."""
    if failure := side.failure:
        head = f"{side.word} is {failure.headline}"
        tone = Tone.BAD if is_newest and failure.exit_code in (EXIT_INVALID, EXIT_THRESHOLD) else Tone.DOUBTFUL
        text = ": ".join(filter(None, [head, failure.reason]))
        yield Line("verdict", text, tone, head, f"{head}: {failure.published_reason}")
    if files := side.damaged_files:
        text = f"the records of {side.word} are damaged, so its figures may be incomplete: {name_some(files)}"
        yield Line("damaged", text, Tone.DOUBTFUL, "damaged records")
