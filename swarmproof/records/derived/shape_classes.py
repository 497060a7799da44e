"""The classes that a load shape asked for in vain. Locust turns to new classes only for the users that it adds."""

from collections.abc import Mapping, Sequence
from itertools import pairwise
from typing import NamedTuple

from swarmproof.core.units import NS_PER_S
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.load_info import LoadInfo


class Absence(NamedTuple):
    """A period in which a shape named the same classes, in seconds from the start of the load."""

    begin_s: float
    end_s: float
    asked: Sequence[str]
    #: Those of them that had no user in the whole period.
    absent: Sequence[str]


def absent_classes(load: LoadInfo, accounts: Mapping[str, ClassAccount]) -> list[Absence]:
    """Users are counted once a second, so a period needs two counts."""
    found, start_ns = [], load.start_ns or 0
    changes = [(max(at_ns, start_ns), asked) for at_ns, asked in load.shape_classes]
    for (begin_ns, asked), (end_ns, _) in pairwise([*changes, (load.end_ns or 0, ())]):
        seconds = range(begin_ns // NS_PER_S, end_ns // NS_PER_S)
        counts = {name: accounts.get(name, ClassAccount()).asked for name in asked}
        absent = [name for name in asked if not any(users for at_s, users in counts[name].items() if at_s in seconds)]
        if absent and len(seconds) > 1 and not load.lost_workers:
            found.append(Absence((begin_ns - start_ns) / NS_PER_S, (end_ns - start_ns) / NS_PER_S, asked, absent))
    return found
