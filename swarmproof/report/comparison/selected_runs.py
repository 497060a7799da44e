"""What `{class:Shopper}`, `{task:Shopper.checkout}` and `{*}` refer to in two compared runs."""

import copy
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from swarmproof.judge.limit_language.limit_names import find_request
from swarmproof.judge.limit_language.limits import Limit
from swarmproof.judge.limit_language.selector_syntax import EACH, Key, Selector
from swarmproof.judge.limit_language.selectors import Selection, expanded, is_each, selection_of
from swarmproof.records.derived.planned_work import pauses_of_class
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.refused_calls import RefusedCalls
from swarmproof.report.comparison.change import Change, GateError
from swarmproof.report.contents import Contents


class Selected(NamedTuple):
    """A limit, and the runs to judge it on. These have only the samples of its class or task, if any."""

    change: Change
    base: Contents
    run: Contents


def is_of_each_name(change: Change, stores: Sequence[LatencyStore]) -> bool:
    return all(is_each(store, as_limit(change)) for store in stores)


def compared_names(change: Change, stores: Sequence[LatencyStore]) -> list[str]:
    """Return the requests of either run that `*` stands for in a threshold on this figure."""
    limit = as_limit(change)
    found = (find_request(store, one.operation) for store in stores for one in expanded(store, limit))
    return sorted(set(filter(None, found)))


def why_unanswerable(change: Change, base: Contents, run: Contents) -> str:
    """Return why a run has no figure for the class or task, or "". Errors: GateError if neither knows it."""
    selections = dict(zip(("base", "run"), _selections(change, base, run), strict=False))
    if selections and (problem := selections["run"].selector.problem):
        raise GateError(f"{change.text!r}: {problem.text}")
    for which, selection in selections.items():
        if why := selection.why_unanswerable(as_limit(change)):
            return f"in the {which}, {why.text}"
    lacking = [which for which, selection in selections.items() if not selection.has_samples]
    if not lacking:
        return ""
    selector = selections["run"].selector
    kind = Key.TASK if selector.task else Key.CLASS
    if len(lacking) == 1:
        return f"the {lacking[0]} has no samples of that {'request' if selector.name else kind}"
    raise GateError(f"{change.text!r}: {_why_unknown_to_both(selector, kind, base, run)}")


def _why_unknown_to_both(selector: Selector, kind: Key, base: Contents, run: Contents) -> str:
    accounts = [item for contents in (base, run) for item in contents.latency.evidence.load.classes.items()]
    sent = {request for name, account in accounts if name == selector.user_class for request in account.requests}
    if selector.name and sent:
        return f"that class sent no such request; choose from {', '.join(sorted(sent))}"
    known = {one for name, account in accounts for one in (account.tasks if selector.task else [name]) if one}
    choices = ", ".join(f"{{{kind}:{name}}}" for name in sorted(known)) or "none"
    return f"neither run has samples of that {kind}; choose from {choices}"


def selected(change: Change, base: Contents, run: Contents, *, with_doubtful: bool = False) -> Selected:
    """`with_doubtful` adds the samples that may or may not belong to the class or task."""
    if not (selections := _selections(change, base, run)):
        return Selected(change, base, run)
    before, after = (_store_of(selection, with_doubtful=with_doubtful) for selection in selections)
    for view, contents in ((before, base), (after, run)) if change.statistic.is_rate else ():
        view.pauses = pauses_of_class(view.viewed, view.user_class, contents.info.load)
    selector = selections[0].selector
    rest = replace(change, operation=EACH if selector.is_each else selector.name or None)
    return Selected(rest, replace(base, latency=before), replace(run, latency=after))


def has_doubtful_samples(change: Change, base: Contents, run: Contents) -> bool:
    return any(selection.doubtful for selection in _selections(change, base, run))


def _selections(change: Change, base: Contents, run: Contents) -> list[Selection]:
    """Empty for a name, also if only one run has a request or metric that is called like the selector."""
    before, after = (selection_of(contents.latency, change.operation) for contents in (base, run))
    return [before, after] if before and after else []


def _store_of(selection: Selection, *, with_doubtful: bool) -> LatencyStore:
    view, whole = copy.copy(selection.store), selection.store.viewed  # other limits share the selection
    if with_doubtful and selection.doubtful:
        sources = [*view.sources(), *selection.doubtful.sources()]
        view = whole.restricted_to(sources, of=whole.task_runs if selection.is_task else None)
    # A refused call has already failed its task.
    view.refused = RefusedCalls() if selection.is_task else selection.store.refused
    return view


def as_limit(change: Change) -> Limit:
    return Limit(change.text, "", change.metric, change.operation, None, None, "<", 0.0, None, aborts=False)
