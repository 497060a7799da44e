"""What the judge and the report know about a kind of fault. They ask for these traits, and never test its name.

A `Fault` class declares its traits, and the engine stores them in each record, so a run can be judged without the
plugin that injected its faults. `BUILT_IN` answers for a record that has none.
"""

from collections.abc import Mapping
from dataclasses import dataclass, fields, replace
from typing import Final, NamedTuple

#: The kind of a period of higher load, whether a fault or the load's schedule has caused it.
SPIKE: Final = "spike"
#: The kind of the record that takes the place of a fault for an outage without one.
UNPLANNED: Final = "outage"
#: The kind of a fault that somebody else caused, and that the user has marked.
MARK: Final = "mark"


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultTraits:
    """Each field has the value of the `Fault` attribute of the same name, and is described there."""

    acts_in_turn: bool = False
    acts_on_network: bool = False
    cuts_power: bool = False
    is_crash: bool = False
    is_deadly: bool = False
    is_shutdown: bool = False
    is_spike: bool = False
    only_slows: bool = False
    runs_command: bool = False
    stops_all_first: bool = False

    @property
    def is_kill(self) -> bool:
        """Whether it crashes the processes, but not their machine."""
        return self.is_crash and not self.cuts_power


@dataclass(frozen=True, slots=True, kw_only=True)
class FaultWording:
    """How results refer to a kind of fault. `{who}` stands for its victims. An empty field gives general words."""

    #: Such as "the pause of {who}".
    title: str = ""
    #: Its line in the list of faults, such as "{who} paused". `{how}` stands for its options.
    event: str = ""
    #: Completes "app was ... twice", such as "paused".
    participle: str = ""
    #: Completes "writes were lost when app ...", such as "was paused".
    predicate: str = ""
    #: Completes "in the 2 s before the ...", such as "pause".
    noun: str = ""
    #: Whether `event` says all that the evidence does, which is then left out if there are other details.
    implies_evidence: bool = False


class FaultKind(NamedTuple):
    traits: FaultTraits = FaultTraits()
    wording: FaultWording = FaultWording()


_NETWORK: Final = FaultTraits(acts_on_network=True)

#: The traits are for older and handwritten records, and a test compares them with the classes. They omit `is_deadly`
#: for the kinds whose records have always had that field. The wording is not stored, so that it can be improved.
BUILT_IN: Final[Mapping[str, FaultKind]] = {
    "kill": FaultKind(
        FaultTraits(is_deadly=True, is_crash=True),
        FaultWording(
            title="the kill of {who}",
            event="{who} killed",
            participle="killed",
            predicate="was killed",
            noun="kill",
            implies_evidence=True,
        ),
    ),
    "kill-compacting": FaultKind(
        FaultTraits(is_deadly=True), FaultWording(event="{who} killed while compacting its log", implies_evidence=True)
    ),
    "kill-election": FaultKind(
        FaultTraits(is_deadly=True), FaultWording(event="{who} killed during an election", implies_evidence=True)
    ),
    "kill-child": FaultKind(wording=FaultWording(event="a child process of {who} killed")),
    "term": FaultKind(
        FaultTraits(is_deadly=True, is_shutdown=True),
        FaultWording(
            title="the shutdown of {who}",
            event="{who} terminated",
            participle="terminated",
            predicate="was stopped",
            implies_evidence=True,
        ),
    ),
    "power": FaultKind(
        FaultTraits(is_deadly=True, is_crash=True, cuts_power=True),
        FaultWording(
            title="the power cut on {who}",
            event="power cut on {who}",
            participle="powered off",
            predicate="lost power",
            noun="power cut",
        ),
    ),
    "pause": FaultKind(
        wording=FaultWording(
            title="the pause of {who}",
            event="{who} paused",
            participle="paused",
            predicate="was paused",
            noun="pause",
            implies_evidence=True,
        )
    ),
    "signal": FaultKind(wording=FaultWording(event="{who} signalled")),
    "rolling-kill": FaultKind(
        FaultTraits(is_deadly=True, acts_in_turn=True), FaultWording(event="{who} killed in sequence")
    ),
    "rolling-restart": FaultKind(
        FaultTraits(acts_in_turn=True),
        FaultWording(title="the rolling restart of {who}", event="rolling restart of {who}"),
    ),
    "restart": FaultKind(
        FaultTraits(acts_in_turn=True, stops_all_first=True),
        FaultWording(title="the restart of {who}", event="restart of {who}", participle="restarted"),
    ),
    "partition": FaultKind(
        _NETWORK,
        FaultWording(title="the partition of {who}", event="{who} partitioned", participle="cut off", noun="partition"),
    ),
    "partition-out": FaultKind(_NETWORK, FaultWording(event="outbound traffic of {who} blocked")),
    "partition-in": FaultKind(_NETWORK, FaultWording(event="inbound traffic of {who} blocked")),
    "reject": FaultKind(_NETWORK, FaultWording(event="traffic of {who} rejected")),
    "link": FaultKind(_NETWORK, FaultWording(event="{how} applied to the links of {who}")),
    "disconnect": FaultKind(_NETWORK, FaultWording(event="clients of {who} disconnected")),
    "cpu-limit": FaultKind(FaultTraits(only_slows=True)),
    "slow-fsync": FaultKind(FaultTraits(only_slows=True), FaultWording(event="disk of {who} slowed down")),
    "disk-full": FaultKind(wording=FaultWording(event="disk of {who} full")),
    "io-error": FaultKind(wording=FaultWording(event="I/O errors injected on {who}")),
    "log-truncate": FaultKind(wording=FaultWording(event="log of {who} truncated")),
    "bit-flip": FaultKind(wording=FaultWording(event="a bit flipped in the log of {who}")),
    "mode": FaultKind(wording=FaultWording(event="{who} switched to {how}")),
    "rpc-errors": FaultKind(wording=FaultWording(event="RPC errors injected on {who}")),
    "command": FaultKind(
        FaultTraits(runs_command=True), FaultWording(title="the command against {who}", event="{how} run against {who}")
    ),
    SPIKE: FaultKind(
        FaultTraits(is_spike=True, acts_in_turn=True),
        FaultWording(title="the spike", event="a spike of the load began"),
    ),
    UNPLANNED: FaultKind(wording=FaultWording(title="the outage")),
    # Like a command of the user's, it may have acted on anything.
    MARK: FaultKind(
        FaultTraits(runs_command=True), FaultWording(title='the mark "{who}"', event='"{who}" marked', noun="mark")
    ),
}
#: The wording of a mark that was added to a finished run.
LATER_MARK: Final = replace(
    BUILT_IN[MARK].wording, title='the mark "{who}" (added later)', event='"{who}" marked (added later)'
)
_UNKNOWN_KIND: Final = FaultKind()


def kind_named(name: str) -> FaultKind:
    """Return what is known from a name alone: no traits and general words, unless the kind is built in."""
    return BUILT_IN.get(name, _UNKNOWN_KIND)


def read_declared[Declared: (FaultTraits, FaultWording)](stored: object, defaults: Declared) -> Declared | None:
    """Read a record's traits or wording; None if it has none. Errors: TypeError.

    Fields that it lacks keep their `defaults`, and those of a later release are ignored.
    """
    if stored is None:
        return None
    if not isinstance(stored, dict):
        raise TypeError("expected a JSON object")
    values = {item.name: stored[item.name] for item in fields(defaults) if item.name in stored}
    for name, value in values.items():
        if not isinstance(value, expected := type(getattr(defaults, name))):
            raise TypeError(f"`{name}` must be a {expected.__name__}")
    return replace(defaults, **values)
