"""`swarmproof compare RUN_A RUN_B`: what two runs have in common, what not, and which differences mean something."""

from collections.abc import Collection, Iterator
from dataclasses import asdict, dataclass, field
from typing import Any, Final

from swarmproof.core.listing import name_some
from swarmproof.core.redaction import HIDDEN
from swarmproof.judge.limit_language.statistics import statistic_named
from swarmproof.judge.outages.recovery import WORDS
from swarmproof.records.histories.ledgers import LEDGER
from swarmproof.report.comparison.changed_ends import ChangedEnds, changed_ends
from swarmproof.report.comparison.compared_metrics import MetricPair, compared_metrics
from swarmproof.report.comparison.estimates import Estimator, estimator_of
from swarmproof.report.comparison.load_settings import NOT_SET, Setting, load_settings, option_settings
from swarmproof.report.comparison.periods import Timing, timing_of
from swarmproof.report.contents import Contents, start_time
from swarmproof.report.json_values import is_number
from swarmproof.report.ledgers import compared_ledgers
from swarmproof.report.published.lines import main_reason, public
from swarmproof.report.published.problems import unmet_limits
from swarmproof.report.stored_verdict import StoredCheck, by_name
from swarmproof.report.topics.load_account import class_schedules

#: Percentiles that are compared, and the share of 100 that each is.
PERCENTILES: Final = {"p50": 50.0, "p90": 90.0, "p99": 99.0, "p99.9": 99.9}
#: Differences of the plans that are listed; two unrelated plans differ in everything.
_MOST_DIFFERENCES: Final = 40
#: The keys of `RunInfo.setup`, in a sentence.
_SETUP_WORDS: Final = {"plan": "plan", "seed": "seed", "versions": "versions", "host": "machine"}

#: What the intervals in a table mean.
_ABOUT: Final = {
    Timing.SEPARATE: "the 90% intervals come from the variation within each run, and miss any change of the machine",
    Timing.SIMULTANEOUS: "B / A compares the whole runs; paired ratios and 90% intervals compare the same seconds",
    Timing.IN_TURNS: "B / A compares the whole runs; paired ratios and 90% intervals compare neighbouring turns",
}


@dataclass(slots=True)
class Difference:
    """Something of which the runs were told different things."""

    what: str
    a: str
    b: str


@dataclass(slots=True)
class Percentile:
    """In microseconds; the other fields are those of `Ratios`."""

    name: str
    a_us: float
    b_us: float
    ratio: float | None
    says: str
    low: float | None = None
    high: float | None = None
    paired: float | None = None


@dataclass(slots=True)
class OperationPair:
    """One operation in both runs; ``rate`` per second. Counts as [a, b]."""

    operation: str
    count: list[int]
    failed: list[int]
    unknown: list[int]
    rate: list[float]
    rate_ratio: float | None
    #: The requests that have a response time, and the longest of these.
    timed: list[int]
    max_us: list[int]
    #: Whether it stands for all operations. One of them may also be called "all".
    is_total: bool
    percentiles: list[Percentile] = field(default_factory=list)


@dataclass(slots=True)
class Comparison:
    """Two runs side by side."""

    a: dict[str, Any]
    b: dict[str, Any]
    differences: list[Difference]
    operations: list[OperationPair]
    only_a: list[str]
    only_b: list[str]
    recovery: list[dict[str, Any]]
    checks: list[dict[str, str]]
    notes: list[str]
    #: Rows of a count's name and its value in each run.
    ledgers: list[list[str]] = field(default_factory=list)
    metrics: list[MetricPair] = field(default_factory=list)
    #: The settings that both runs recorded, so that `differences` would list them.
    compared: list[str] = field(default_factory=list)
    #: What a file for CI has in place of `notes`.
    published_notes: list[str] = field(default_factory=list)
    changed_ends: list[ChangedEnds] = field(default_factory=list)
    timing: Timing = Timing.SEPARATE

    @property
    def about(self) -> str:
        return _ABOUT[self.timing]

    @property
    def sameness(self) -> str:
        """The sentence for runs without `differences`."""
        if not self.compared:
            return "the runs recorded no settings to compare"
        return f"these are the same in both runs: {', '.join(self.compared)}"

    def to_json(self) -> dict[str, Any]:
        optional = ("ledgers", "metrics", "changed_ends")
        values = {key: value for key, value in asdict(self).items() if key != "published_notes"}
        return {key: value for key, value in values.items() if value or key not in optional} | {"about": self.about}


def compare(a: Contents, b: Contents) -> Comparison:
    """Never fails on what is missing: it says so in ``notes``."""
    ours, theirs = a.latency.operations(), b.latency.operations()
    common = [name for name in ours if name in theirs]
    names: list[str | None] = [*common]
    if len(common) > 1 and ours == theirs:
        names.append(None)
    notes = [f"A: {note}" for note in a.notes] + [f"B: {note}" for note in b.notes]
    for label, contents in (("A", a), ("B", b)):
        results = (result for check in contents.stored.checks for result in check.limits.with_default)
        notes += [f"{label} missed a threshold: {result.text}" for result in results if result.holds is False]
    runs = estimator_of(a, b)
    metrics, about_both = compared_metrics(runs)
    if not common:
        about_both.insert(0, "the runs have no operation in common, so there are no percentiles to compare")
    return Comparison(
        identity(a),
        identity(b),
        list(differences(a, b)),
        [_pair(runs, name) for name in names],
        [name for name in ours if name not in theirs],
        [name for name in theirs if name not in ours],
        _recovery(a, b),
        _checks(a, b),
        notes + about_both,
        compared_ledgers(a.stored, b.stored),
        metrics,
        _compared(a, b),
        [*_published_notes("A", a), *_published_notes("B", b), *map(public, about_both)],
        changed_ends=list(changed_ends(a, b).values()),
        timing=timing_of(a, b),
    )


def _published_notes(label: str, contents: Contents) -> list[str]:
    reasons = [main_reason(contents.result, contents.stored)] if contents.result.exit_code != 0 else []
    reasons += unmet_limits(contents.stored)
    reasons += [f"{name} is damaged" for name in contents.damage]
    return [f"{label}: {reason}" for reason in dict.fromkeys(reasons)]


def identity(contents: Contents) -> dict[str, Any]:
    """What tells a run from others."""
    return {
        "path": str(contents.run.path),
        "name": contents.run.path.name,
        "title": contents.title,
        "plan": plan_name(contents),
        "labels": dict(contents.info.labels),
        "seed": contents.info.seed,
        "start_time": start_time(contents),
        "verdict": contents.stored.verdict or "not judged",
        "headline": contents.result.headline,
        "colour": contents.result.colour,
        "summary": contents.stored.summary,
    }


def plan_name(contents: Contents) -> str:
    return contents.info.name or contents.info.load.locustfile or "?"


def differences(a: Contents, b: Contents) -> Iterator[Difference]:
    """What the runs were told: load, plan by key, seed, versions, host. Addresses and times always differ: left out."""
    of_setups = list(_setup_differences(a, b))
    have_plans = bool(a.info.stored_plan and b.info.stored_plan)
    yield from _load_differences(a, b, {entry.what for entry in of_setups[:_MOST_DIFFERENCES] if have_plans})
    if a.info.load.fast_requests != b.info.load.fast_requests:  # a run of plain Locust has no plan
        yield Difference("--fast-requests", *("on" if run.info.load.fast_requests else "off" for run in (a, b)))
    ours, theirs = class_schedules(a.info.load), class_schedules(b.info.load)  # the script may have changed
    for name in sorted({*ours, *theirs}):
        if ours.get(name) != theirs.get(name):
            yield Difference(f"load of {name}", ours.get(name, NOT_SET), theirs.get(name, NOT_SET))
    yield from of_setups[:_MOST_DIFFERENCES]
    if omitted := of_setups[_MOST_DIFFERENCES:]:
        yield Difference("and more", f"{len(omitted)} keys", "")


def _load_differences(a: Contents, b: Contents, listed: Collection[str]) -> Iterator[Difference]:
    """Leave out those that are `listed` as a key of the plans."""
    ours, theirs = load_settings(a.info), load_settings(b.info)
    pairs = {name: (ours[name], theirs[name]) for name in ours if name in theirs}
    our_options, their_options = option_settings(a.info), option_settings(b.info)
    if our_options is not None and their_options is not None:
        for flag, setting in sorted((our_options | their_options).items()):
            default = Setting(NOT_SET, setting.plan_key)
            pairs[flag] = our_options.get(flag, default), their_options.get(flag, default)
    for name, (first, second) in pairs.items():
        keys = (f"plan load.{first.plan_key}", f"plan load.options.{first.plan_key}")
        is_listed = first.plan_key == second.plan_key and any(key in listed for key in keys)
        if first.text != second.text and not is_listed:
            yield Difference(name, first.text, second.text)


def _setup_differences(a: Contents, b: Contents) -> Iterator[Difference]:
    of_b = b.info.setup()
    for what, of_a in a.info.setup().items():
        ours, theirs = _flat(of_a), _flat(of_b[what])
        for key in sorted({*ours, *theirs}):
            is_no_setting = what == "plan" and key.partition(".")[0] in ("seed", "private_logs", "labels")
            if ours.get(key) != theirs.get(key) and not is_no_setting:
                yield Difference(f"{what} {key}".strip(), ours.get(key, NOT_SET), theirs.get(key, NOT_SET))


def _compared(a: Contents, b: Contents) -> list[str]:
    theirs = load_settings(b.info)
    names = [name for name in load_settings(a.info) if name in theirs]
    if (options := a.info.load.options) is not None and b.info.load.options is not None:
        hidden = [flag for flag, text in options.items() if HIDDEN in text]
        names.append("load options" + (f" (except {name_some(hidden)})" if hidden else ""))
    setups = a.info.setup(), b.info.setup()
    return names + [word for key, word in _SETUP_WORDS.items() if all(_flat(setup[key]) for setup in setups)]


def _flat(value: Any, prefix: str = "") -> dict[str, str]:
    """``{"load.users": "20", "fault[0].kind": "kill"}``."""
    if isinstance(value, dict):
        nested = [_flat(item, f"{prefix}.{key}".lstrip(".")) for key, item in value.items()]
    elif isinstance(value, list):
        nested = [_flat(item, f"{prefix}[{place}]") for place, item in enumerate(value)]
    else:
        return {} if value is None else {prefix: str(value)}
    return {key: text for part in nested for key, text in part.items()}


def _pair(runs: Estimator, name: str | None) -> OperationPair:
    a, b = runs.stores
    ours, theirs = a.summary(name), b.summary(name)
    before, after = a.histogram(name), b.histogram(name)
    pair = OperationPair(
        "all" if name is None else name,
        [ours.count, theirs.count],
        [ours.failed, theirs.failed],
        [ours.unknown, theirs.unknown],
        [round(ours.rate, 3), round(theirs.rate, 3)],
        _ratio(ours.rate, theirs.rate),
        [before.total, after.total],
        [before.max_us, after.max_us],
        name is None,
    )
    for label, percent in PERCENTILES.items():
        first, second = before.percentile_us(percent), after.percentile_us(percent)
        found = runs.of_requests(statistic_named(label), (name, name))
        pair.percentiles.append(Percentile(label, first, second, *found.ratios()))
    return pair


def _ratio(a: float, b: float) -> float | None:
    return round(b / a, 4) if a > 0 else None


def _recovery(a: Contents, b: Contents) -> list[dict[str, Any]]:
    """Min, median and max of each figure that either run has."""
    found = []
    for figure, words in WORDS.items():
        ours, theirs = recovery_of(a, figure), recovery_of(b, figure)
        if ours or theirs:
            found.append({"figure": figure, "words": words, "a": ours, "b": theirs})
    return found


def recovery_of(contents: Contents, figure: str) -> dict[str, float] | None:
    """``{"min", "median", "max", "count"}`` in seconds, None when the run has none; and ``whole_seconds`` if it has."""
    spread = contents.info.recovery.get(figure)
    if spread is None or not spread.is_complete:
        return None
    return {name: float(number) for name, number in spread.to_json().items() if is_number(number)}


def _checks(a: Contents, b: Contents) -> list[dict[str, str]]:
    """Each check's answer in both runs, with the reasons where they differ."""
    ours, theirs = by_name(a.stored.checks), by_name(b.stored.checks)
    found = []
    for name in dict.fromkeys([*ours, *theirs]):
        pair = [side.get(name, StoredCheck()) for side in (ours, theirs)]
        first, second = (check.verdict or "–" for check in pair)
        row = {"check": name, "a": first, "b": second}
        has_counts = name.startswith(f"{LEDGER} ")
        if first != second or has_counts:
            row |= {"reason_a": pair[0].reason, "reason_b": pair[1].reason}
        found.append(row)
    return found
