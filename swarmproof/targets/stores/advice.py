"""Settings that a store's documentation recommends against a finding. Verdicts name those that were not in force.

Each needs an entry in tests/end_to_end/test_advice.py, which provokes the finding and then follows the advice.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from swarmproof.records.run.run_info import AdviceInfo

# What can be prevented; the judge has the same names for its findings.
LOST_WRITE: Final = "lost write"
SPLIT_BRAIN: Final = "split brain"
STALE_READ: Final = "stale read"
# A lost write that no replica could have kept: its node was killed, came back without it, and led again.
NOT_STORED: Final = "not stored"
# One that its node had acknowledged before it was on the disk, when the power failed.
NOT_SYNCED: Final = "not synced"
# Two that read the same value, and both write what they made of it.
LOST_UPDATE: Final = "lost update"
# Transactions that only read, at a replica: each is a moment of the log, which need not fit the order of the others.
REPLICA_READ: Final = "replica read"

#: How a setting says that it is off; `anywhere` is what reads are without one.
_OFF: Final = frozenset({"", "0", "no", "off", "false", "none", "anywhere"})


@dataclass(frozen=True, slots=True)
class Advice:
    """What prevents one kind of finding, or makes it rarer."""

    setting: str
    """As it is written for the store: a line of its configuration, a command, a version. `{nodes}`: `n1,n2,n3`."""
    page: str
    """The page of the store's own documentation that says so."""
    in_force_with: tuple[str, ...] = ()
    """Settings of the target, or options of the load: with one of them on (`appendonly`), or at the value that is
    named (`appendfsync=always`; `a|b` for either), this is in force already."""
    given_up_with: tuple[str, ...] = ()
    """It is in force unless one of these settings is off (`fsync`), or not at the value that is named."""
    best_effort: bool = False
    """It makes the finding rarer, and does not rule it out."""
    also_needs: tuple[str, ...] = ()
    """Settings that must all be on, or at the value that is named, beside one of `in_force_with`."""
    documented: str = ""
    """A sentence, if `page` describes the finding as expected behaviour."""
    known_bug_with: tuple[str, ...] = ()
    """Kinds of fault. `setting` is then the version that fixed a bug, mentioned after these and promising nothing."""


def open_advice(
    advice: Mapping[str, Advice], nodes: Iterable[str], given: Mapping[str, object]
) -> dict[str, dict[str, object]]:
    """By what it is against: setting and page, as plain data.

    What is in force by the settings `given` is left out, unless it is best effort: that explains the finding.
    """
    names = ",".join(nodes)
    return {
        finding: _stored(one, names, is_in_force=_is_in_force(one, given)).to_json()
        for finding, one in advice.items()
        if one.best_effort or not _is_in_force(one, given)
    }


def _stored(advice: Advice, nodes: str, *, is_in_force: bool) -> AdviceInfo:
    always = AdviceInfo(setting=advice.setting.replace("{nodes}", nodes), page=advice.page)
    optional = AdviceInfo(
        best_effort=advice.best_effort,
        in_force=is_in_force,
        documented=advice.documented,
        known_bug_with=advice.known_bug_with,
    )
    return always | optional.without_empty()


def _is_in_force(advice: Advice, given: Mapping[str, object]) -> bool:
    changed = [one for one in advice.given_up_with if one.partition("=")[0] in given]
    if not all(_holds(condition, given) for condition in (*changed, *advice.also_needs)):
        return False
    if not advice.in_force_with:
        return bool(advice.given_up_with)
    return any(_holds(condition, given) for condition in advice.in_force_with)


def _holds(condition: str, given: Mapping[str, object]) -> bool:
    name, equals, wanted = condition.partition("=")
    return _as_text(given.get(name)) in wanted.split("|") if equals else _is_on(given.get(name))


def _is_on(value: object) -> bool:
    return value is not None and _as_text(value) not in _OFF


def _as_text(value: object) -> str:
    return str(value).strip().lower()
