"""What the name in a limit's braces refers to: a request, or a metric or group. `compare --fail-if` uses it too."""

from collections.abc import Callable, Iterable
from difflib import get_close_matches
from functools import cached_property
from typing import Final

from swarmproof.core.lookups import lookup
from swarmproof.core.message import Message
from swarmproof.core.redaction import HIDDEN
from swarmproof.judge.limit_language.statistics import Statistic
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.metric_store import MetricInfo, Values
from swarmproof.records.measurements.metrics import BUILT_IN, GROUP, METRIC

#: These say which is meant where a request and a metric have the same name.
METRIC_PREFIX: Final = "metric:"
REQUEST_PREFIX: Final = "request:"


def bare_name(wanted: str) -> str:
    """Return the name without its prefix."""
    prefix = next(filter(wanted.startswith, (METRIC_PREFIX, REQUEST_PREFIX)), "")
    return wanted.removeprefix(prefix).strip()


class NameIndex:
    """Some request names, by each way in which a limit may write them."""

    def __init__(self, names: Iterable[str]) -> None:
        self._names = dict.fromkeys(sorted(names))

    def __contains__(self, name: object) -> bool:
        return name in self._names

    @cached_property
    def _without_method(self) -> dict[str, list[str]]:
        return _grouped((name.partition(" ")[2], name) for name in self._names if " " in name)

    @cached_property
    def _by_last_word(self) -> dict[str, list[str]]:
        return _grouped((name.split()[-1], name) for name in self._names if name.strip())

    def matching(self, wanted: str) -> list[str]:
        """Return the request with exactly this full name, or else those that have it after their method."""
        if wanted in self._names:
            return [wanted]
        found = self._without_method.get(wanted, [])
        return self.matching(bare_name(wanted)) if not found and wanted.startswith(REQUEST_PREFIX) else found

    def ending_with(self, wanted: str) -> list[str]:
        """Return the requests whose last word is `wanted`, unless one has that whole name."""
        if self.matching(wanted):
            return []
        words = {wanted, wanted.removeprefix(REQUEST_PREFIX).strip()}
        return sorted(name for word in words for name in self._by_last_word.get(word, ()))

    def find(self, wanted: str) -> str | None:
        """By its full name, else by its name without the method, else by its last word. Only one may match."""
        found = self.matching(wanted) or self.ending_with(wanted)
        return found[0] if len(found) == 1 else None

    def why_ambiguous(self, wanted: str) -> Message | None:
        """Ask for the method if requests with several methods have this name; else return None."""
        if len(found := self.matching(wanted)) < 2:
            return None
        choices = " or ".join(f"{{{name}}}" for name in found)
        return Message(f"{bare_name(wanted)} was requested with several methods", f"write {choices}")


def _grouped(pairs: Iterable[tuple[str, str]]) -> dict[str, list[str]]:
    groups: dict[str, list[str]] = {}
    for key, name in pairs:
        groups.setdefault(key, []).append(name)
    return groups


@lookup
def names_of_load(store: LatencyStore) -> NameIndex:
    return NameIndex(store.operations())


@lookup
def all_names(store: LatencyStore) -> NameIndex:
    """Return the index of `request_names`."""
    return NameIndex(request_names(store))


def find_request(store: LatencyStore, wanted: str | None) -> str | None:
    """As `NameIndex.find`, for a name that may be that of a metric or group, which outranks a last word.

    It may also be a listener's request. If it fits one of the load equally well, it means that one.
    """
    if not wanted or find_metric(store, wanted):
        return None
    return _candidates(store, wanted).find(wanted)


def request_names(store: LatencyStore) -> list[str]:
    """Return the requests that a limit can name: those of the load, and those of `test_start` and `test_stop`."""
    return sorted({*store.operations(), *store.listeners.operations()})


def _candidates(store: LatencyStore, wanted: str) -> NameIndex:
    names, of_load = all_names(store), names_of_load(store)
    found = names.matching(wanted) or names.ending_with(wanted)
    return of_load if any(name in of_load for name in found) else names


def is_only_of_listeners(store: LatencyStore, wanted: str | None) -> bool:
    """Whether the name is that of a request which listeners sent, but no user."""
    request = find_request(store, wanted)
    return request is not None and request not in names_of_load(store)


def is_last_word(store: LatencyStore, wanted: str | None) -> bool:
    """Whether the name is no whole name in `store`, but the last word of some request."""
    return bool(wanted and not find_metric(store, wanted) and all_names(store).ending_with(wanted))


def name_note(store: LatencyStore, wanted: str | None) -> str:
    """Say in parentheses how a name was read, if it is the last word of a request; else return ""."""
    if wanted == "*" and (request := find_request(store, wanted)):
        return f" ({{*}} is read as the request {{{request}}}, and not as each name)"
    found = _candidates(store, wanted).ending_with(wanted) if wanted else []
    if not found:
        return ""
    if info := find_metric(store, wanted):
        kind = "group" if info.kind == GROUP else "metric"
        return "" if found[1:] else f" ({{{wanted}}} is read as the {kind}, not as the request {{{found[0]}}})"
    if found[1:]:
        return f" ({len(found)} names end with that word: write a whole one, such as {{{found[0]}}})"
    return f" ({{{wanted}}} is read as {{{found[0]}}})"


def remedy_for_unmeasured(store: LatencyStore, wanted: str | None) -> str:
    """Return the next step for a limit without a figure. It names a request that contains an unknown name."""
    is_known = not wanted or find_metric(store, wanted) or find_request(store, wanted)
    accounts = store.evidence.load.classes
    if not is_known and wanted in accounts:
        return f"for the requests of that class, write {{class:{wanted}}}"
    if not is_known and any(wanted in account.tasks for account in accounts.values()):
        return f"for the runs of that task, write {{task:{wanted}}}"
    longer = [] if is_known else [name for name in request_names(store) if wanted and bare_name(wanted) in name]
    if longer:
        return f"write a whole name, such as {{{longer[0]}}}"
    if wanted and not is_known and (closest := get_close_matches(wanted, request_names(store), n=1)):
        return f"check the name in the threshold: the run has no such name, and the closest is {{{closest[0]}}}"
    return "check the threshold: the run has no samples for its name, or none in its period"


def why_unmatched(store: LatencyStore, wanted: str) -> str:
    """Return why the name refers to no single request, group or metric in `store`; "" if it does."""
    if find_metric(store, wanted) or find_request(store, wanted):
        return ""
    if ambiguity := all_names(store).why_ambiguous(wanted):
        return ambiguity.text
    closest = get_close_matches(wanted, request_names(store), cutoff=0)
    known = f"; the closest names: {', '.join(f'{{{name}}}' for name in closest)}" if closest else ""
    return f"nothing with this name was sent or measured{name_note(store, wanted) or known}"


def why_merged(wanted: str | None) -> Message | None:
    """Return why a limit on a redacted name cannot pass; None for any other name."""
    if HIDDEN not in (wanted or ""):
        return None
    return Message(
        "a part of its name was hidden as a secret, so the figure may be that of several names, or of another one",
        "give the request (with name=), group or metric a name without that part",
    )


def find_metric(store: LatencyStore, wanted: str | None) -> MetricInfo | None:
    """Return the metric or group of this name. A built-in one yields to a request, as `connect` did before it."""
    if wanted is None:
        return None
    info = store.metrics.get(bare_name(wanted) if wanted.startswith(METRIC_PREFIX) else wanted)
    is_shadowed = info is not None and info.kind in BUILT_IN and len(names_of_load(store).matching(wanted)) == 1
    return None if is_shadowed else info


def hanging_blocks_text(info: MetricInfo, values: Values, holds: Callable[[float], bool]) -> str:
    """Describe the hanging blocks of a group, if its `fail_ratio` would miss its limit if they failed; else ""."""
    hung = info.hung()
    count = min(hung.count, values.unfinished)
    if not count or holds((values.failed + count) / (values.complete.count + values.failed + count)):
        return ""
    return f"{count} of its blocks had neither completed nor failed after up to {hung.maximum:.1f} s"


def why_unusable(store: LatencyStore, wanted: str, info: MetricInfo, statistic: Statistic) -> Message | None:
    """Return why this figure of the metric that `wanted` names cannot be evaluated, with a remedy; None if it can."""
    requests = all_names(store).matching(wanted)
    if requests and info.kind not in BUILT_IN:
        return Message(
            f"{wanted} names both a {info.kind} and the request {requests[0]}",
            f"write {{{METRIC_PREFIX}{wanted}}} or {{{REQUEST_PREFIX}{wanted}}}",
        )
    if info.name in store.metrics.incomplete:
        return Message(
            f"values of {info.name} were dropped, because the script has too many metrics", "use fewer names"
        )
    if info.is_mixed:
        return Message(f"{info.name} was recorded with different units or kinds")
    if statistic.needs_metric and info.kind != METRIC:
        return Message(f"only a Metric has a {statistic.name}", f"limit the mean or the count of {info.name}")
    has_such_outcomes = statistic.counts_failures and info.kind == GROUP
    if statistic.is_ratio and not has_such_outcomes:
        return Message(f"{info.name} has no {statistic.name}", "limit that of its requests")
    return None
