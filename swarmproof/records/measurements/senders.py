"""Which user class sent the requests of a name. The *sender* is the class's name, or "" if no user sent them.

A delta's entries by request name always have the requests of all classes. Two more entries divide them:

    "senders"   name -> sender, for a name that has one sender in this delta
    "shared"    sender -> the same entries, with only that sender's part of the other names

So the records grow only for names that several classes send. Releases up to 0.5.0 wrote neither.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, Final

from swarmproof.records.measurements.histogram import HistogramSum

NO_SENDER: Final = ""
#: A delta's entries by request name and second.
Entries = dict[str, dict[str, dict[int, Any]]]


def _summed_times(times: Iterable[Any]) -> list[Any]:
    return HistogramSum(times).histogram().pack()


def _summed_row(rows: Sequence[Any]) -> list[Any]:
    outcomes, response, service = zip(*rows, strict=True)
    return [list(map(sum, zip(*outcomes, strict=True))), _summed_times(response), _summed_times(service)]


#: How the values of one name and second add up, for each entry.
_SUMS: Final[dict[str, Callable[[list[Any]], Any]]] = {
    "operations": _summed_row,
    "bursts": lambda lists: [burst for bursts in lists for burst in bursts],
    "waits": lambda waits: list(map(_summed_times, zip(*waits, strict=True))),
    "untimed": sum,
    "refused": sum,
}


def join_senders(parts: Mapping[str, Entries]) -> dict[str, Any]:
    """Return the entries of one delta for those of each sender."""
    senders: dict[str, set[str]] = defaultdict(set)
    for sender, entries in parts.items():
        for by_name in entries.values():
            for name in by_name:
                senders[name].add(sender)
    delta: dict[str, Any] = {}
    shared: dict[str, Entries] = {}
    addends: dict[tuple[str, str, int], list[Any]] = defaultdict(list)
    for sender, entries in parts.items():
        for key, by_name in entries.items():
            for name, seconds in by_name.items():
                if len(senders[name]) == 1:
                    delta.setdefault(key, {})[name] = seconds
                    continue
                shared.setdefault(sender, {}).setdefault(key, {})[name] = seconds
                for second, value in seconds.items():
                    addends[key, name, second].append(value)
    for (key, name, second), values in addends.items():
        delta.setdefault(key, {}).setdefault(name, {})[second] = _SUMS[key](values)
    if single := {name: min(found) for name, found in senders.items() if len(found) == 1 and NO_SENDER not in found}:
        delta["senders"] = single
    return delta | ({"shared": shared} if shared else {})


def by_sender(delta: Mapping[str, Any]) -> dict[str, Entries]:
    """The inverse of `join_senders`. Raises one of `INVALID_DELTA` for a malformed delta."""
    senders, shared = delta.get("senders", {}), delta.get("shared", {})
    parts: dict[str, Entries] = {
        str(sender): {key: dict(by_name) for key, by_name in entries.items()} for sender, entries in shared.items()
    }
    shared_names = {name for entries in parts.values() for by_name in entries.values() for name in by_name}
    for key in delta.keys() & _SUMS.keys():
        for name, seconds in delta[key].items():
            if name not in shared_names:
                parts.setdefault(str(senders.get(name, NO_SENDER)), {}).setdefault(key, {})[name] = seconds
    return parts
