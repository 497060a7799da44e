"""Is the history sequential? Each key has one order of its operations that explains every reply, in which

* a write comes after everything that had ended before it began, and
* what one client does in a session comes in the order in which it did it.

A read may be late, but no client misses its own writes or goes back in time. This is ordered sequential consistency,
OSC(U), as Lev-Ari, Bortnikov, Keidar and Shraer define it (*Composing Ordered Sequential Consistency*, 2017), for each
key; ZooKeeper calls its promise "sequential consistency". Whoever is linearizable is sequential.

Operations fall into groups and slots as in `zones.py`. Of two groups one must come first when something in it had ended
before a write of the other began, or when a session went from it to the other. If all groups can be taken one after the
other, each only when none that must come before it is left, that is the order; if not, there is none.
"""

import heapq
from collections.abc import Callable, Collection
from dataclasses import dataclass, field

import numpy as np

from swarmproof.judge.contradictions import BACK, CROSSED, NO_ORDER, ORDER, ZONES, Contradiction
from swarmproof.judge.history import CAS, DELETE, NEVER, NONE, History, Ints, by_key
from swarmproof.judge.order.by_session import explained_by_sessions, shorter_lists
from swarmproof.judge.order.linearizability import Linearizability, refused_matches

#: Requests under way at once in one session, up to which every pair of them is compared.
_MOST_AT_ONCE = 64


@dataclass(slots=True)
class Sequential:
    """Per key that is not linearizable: what shows that it is not sequential either, or why that is not known.

    ``back``: (earlier, later) rows of all operations that showed something older than their session had known.
    """

    findings: dict[int, Contradiction] = field(default_factory=dict)
    unknown: dict[int, str] = field(default_factory=dict)
    back: list[tuple[int, int]] = field(default_factory=list)


def check_sequential(history: History, known: Linearizability) -> Sequential:
    """Decide the keys that are not linearizable, or not known to be. `history` must have sessions."""
    result = Sequential()
    keys = sorted(set(known.findings) | set(known.unknown))
    # Of these an order in time has no part: nothing explains them.
    timeless = [key for key in keys if key in known.findings and known.findings[key].kind not in _OF_TIMES]
    result.findings = {key: known.findings[key] for key in timeless}
    result.findings |= {key: found for key, found in refused_matches(history).items() if key not in timeless}
    rows_of_key = history.rows_of_keys() if keys else []
    reads = history.is_read
    result.back = [pair for key in timeless for pair in shorter_lists(history, rows_of_key[key], reads)]
    keys = [key for key in keys if key not in result.findings]
    if not keys:
        return result
    layout = _Layout(history, known, keys)
    result.back += layout.back
    for earlier, later in layout.back:
        key = int(history.key[later])
        result.findings.setdefault(key, Contradiction(key, BACK, (earlier, later)))
    doubtful = known.lineage.relaxed | set(known.lineage.undecided) | set(history.key[history.is_untold].tolist())
    for key in keys:
        if key in result.findings:
            continue
        order = None if key in layout.disordered else layout.order_of(key)
        if order is None:
            result.findings[key] = Contradiction(key, CROSSED, layout.crossed(key))
        elif key in doubtful and not explained_by_sessions(history, rows_of_key[key], order):
            result.unknown[key] = "replies do not identify which of several equal states they saw"
    return result


#: Findings that rest on when operations took place.
_OF_TIMES = frozenset({ORDER, ZONES, NO_ORDER})


class _Layout:
    """The live operations of some keys in groups and slots, and which group must come before which."""

    def __init__(self, history: History, known: Linearizability, keys: Collection[int]) -> None:
        lineage = known.lineage
        asked = np.zeros(len(history.keys), np.bool_)
        asked[list(keys)] = True
        asked[list(lineage.undecided)] = False
        rows, version, is_read = lineage.live_operations(asked[history.key])
        self.is_write = ~is_read
        self.rows = rows
        self.call, self.ret = history.call[rows], history.ret[rows]
        self.slot = 2 * lineage.depth[version] + is_read
        roots, self.group = np.unique(lineage.root[version], return_inverse=True)
        self.key_of_group = lineage.version_key[roots]
        first = np.full(len(roots), NONE)  # the write that begins each group
        begins = self.is_write & (lineage.depth[version] == 0)
        first[self.group[begins]] = rows[begins]
        kind = np.where(first == NONE, NONE, history.kind[first])
        deepest = np.zeros(len(roots), np.int64)
        np.maximum.at(deepest, self.group, lineage.depth[version])
        self.leaves_absent = (deepest == 0) & ((kind == DELETE) | (first == NONE))
        self.needs_absent = (kind == CAS) & (history.before[first] == history.initial[self.key_of_group])
        self.groups_of = by_key(self.key_of_group, np.arange(len(roots)))
        self.writes_of = by_key(history.key[rows], np.flatnonzero(self.is_write))
        initial = roots == history.initial[self.key_of_group]
        #: When each group was first known to be in place, and when its last write began.
        self.in_place = np.full(len(roots), NEVER)
        np.minimum.at(self.in_place, self.group, self.ret)
        self.in_place[initial] = -NEVER
        self.begun = np.full(len(roots), -NEVER)
        np.maximum.at(self.begun, self.group[self.is_write], self.call[self.is_write])
        #: Keys with a write that began when something that followed from it had ended.
        self.disordered = self._disordered()
        earlier, later = self._pairs(history.session[rows], history.key[rows])
        one, other = self.group[earlier], self.group[later]
        older = ~self.is_write[later] & np.where(
            one == other, self.slot[later] < self.slot[earlier], self.in_place[other] < self.begun[one]
        )
        self.back = list(zip(rows[earlier[older]].tolist(), rows[later[older]].tolist(), strict=True))
        apart = one != other
        edges, first = np.unique(np.stack((one, other), axis=1)[apart], axis=0, return_index=True)
        shown = np.stack((rows[earlier], rows[later]), axis=1)[apart][first]
        #: Per key: group -> group, with the operations of the session that went from one to the other.
        self.edges: dict[int, dict[tuple[int, int], tuple[int, int]]] = {}
        for (before, after), (left, right) in zip(edges.tolist(), shown.tolist(), strict=True):
            self.edges.setdefault(int(self.key_of_group[before]), {})[before, after] = left, right

    def _disordered(self) -> set[int]:
        if not len(self.rows):
            return set()
        order = np.lexsort((self.slot, self.group))
        group = self.group[order]
        # From the end of each group on: the first return in this slot or a later one.
        times, rank = np.unique(self.ret, return_inverse=True)
        level = group * len(times)
        first = np.minimum.accumulate((rank[order] + level)[::-1])[::-1] - level
        # A write stands alone in its slot, so what comes after it in this order comes after it in the group.
        last = np.append(group[1:] != group[:-1], True)
        after = np.where(last, len(times) - 1, np.append(first[1:], 0))
        late = self.is_write[order] & ~last & (times[after] < self.call[order])
        return set(self.key_of_group[group[late]].tolist())

    def _pairs(self, session: Ints, key: Ints) -> tuple[Ints, Ints]:
        """(earlier, later) in one session on one key, so many that all others follow from them."""
        order = np.lexsort((self.call, key, session))
        together = np.stack((session[order], key[order]))
        call, ret = self.call[order], self.ret[order]
        found: list[tuple[Ints, Ints]] = []
        key = key[order]
        distance, most = 0, np.ones(key.max(initial=0) + 1, np.int64)  # by key, so that no key affects another
        while distance < most.max() and distance + 1 < len(order):
            distance += 1
            same = (together[:, distance:] == together[:, :-distance]).all(axis=0)
            same &= distance <= most[key[distance:]]
            at_once = same & (ret[:-distance] >= call[distance:])
            one_after_the_other = np.flatnonzero(same & ~at_once)
            found.append((order[one_after_the_other], order[one_after_the_other + distance]))
            most[key[distance:][at_once]] = min(2 * distance + 3, 2 * _MOST_AT_ONCE)  # others may lie between them
        if not found:
            return order[:0], order[:0]
        return np.concatenate([pair[0] for pair in found]), np.concatenate([pair[1] for pair in found])

    def crossed(self, key: int) -> tuple[int, ...]:
        """Two sessions that saw two values in different order, two operations of each; () if there are none."""
        edges = self.edges.get(key, {})
        for (before, after), rows in edges.items():
            if (after, before) in edges:
                return *rows, *edges[after, before]
        return ()

    def likely_after(self, last: int | None) -> Callable[[int], tuple[int, int]]:
        """Of groups that can all come next, which did? Where a key is absent, a cas that demanded just that; then what
        sets a value, and deletes last, for a cas that may follow; of several the one that was in place first.
        """
        absent = last is None or bool(self.leaves_absent[last])

        def rank(group: int) -> tuple[int, int]:
            if self.needs_absent[group]:
                return 0 if absent else 3, int(self.in_place[group])
            return 2 if self.leaves_absent[group] else 1, int(self.in_place[group])

        return rank

    def order_of(self, key: int) -> list[int] | None:
        """The rows of the writes of `key` in an order that keeps everything; None when there is none."""
        groups = self.groups_of[key].tolist() if key in self.groups_of else []
        waits = dict.fromkeys(groups, 0)
        followers: dict[int, list[int]] = {}
        for before, after in self.edges.get(key, ()):
            waits[after] += 1
            followers.setdefault(before, []).append(after)
        by_place = [(int(self.in_place[group]), group) for group in groups]
        heapq.heapify(by_place)
        closed = sorted(groups, key=lambda group: -int(self.begun[group]))
        taken: dict[int, None] = {}
        in_time: set[int] = set()  # nothing that is left was in place before their last write began
        free: list[int] = []
        while len(taken) < len(groups):
            first_ns, first, second_ns = _two_first(by_place, taken)
            while closed and self.begun[closed[-1]] <= first_ns:
                group = closed.pop()
                if group not in in_time:
                    in_time.add(group)
                    if not waits[group]:
                        free.append(group)
            if first not in in_time and not waits[first] and self.begun[first] <= second_ns:
                in_time.add(first)  # it need not wait for itself
                free.append(first)
            if not free:
                return None
            group = min(free, key=self.likely_after(next(reversed(taken), None))) if len(free) > 1 else free[0]
            free.remove(group)
            taken[group] = None
            for after in followers.get(group, ()):
                waits[after] -= 1
                if not waits[after] and after in in_time:
                    free.append(after)
        place = {taken_group: number for number, taken_group in enumerate(taken)}
        writes = self.writes_of[key].tolist() if key in self.writes_of else []
        return [int(self.rows[at]) for at in sorted(writes, key=lambda at: (place[int(self.group[at])], self.slot[at]))]


def _two_first(by_place: list[tuple[int, int]], taken: Collection[int]) -> tuple[int, int, int]:
    """Of the groups that are not taken: when the first was in place, which it is, and when the second was."""
    while by_place[0][1] in taken:
        heapq.heappop(by_place)
    first_ns, first = heapq.heappop(by_place)
    while by_place and by_place[0][1] in taken:
        heapq.heappop(by_place)
    second_ns = by_place[0][0] if by_place else NEVER
    heapq.heappush(by_place, (first_ns, first))
    return first_ns, first, second_ns
