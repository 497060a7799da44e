"""The fault interface: `inject`, `evidence` and `heal`, with the options in `accepts` and capabilities in `requires`.

Everything else has a default. Register a subclass in the entry point group `swarmproof.faults`. One instance serves
all injections, so state belongs in `Injection.memory`.
"""

import random
import signal
import threading
from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, ClassVar, Final, TypeVar

from swarmproof.disks.disk import Disk
from swarmproof.faults._recipes import Recipe
from swarmproof.faults.options import Option
from swarmproof.faults.selection import Choice
from swarmproof.network.links import CLIENTS, PEERS, Network
from swarmproof.protocols.kv import GET, KvRequest
from swarmproof.stores import systems
from swarmproof.targets.base import Member, Target
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.disks import Names
from swarmproof.targets.kv_client import KvUnavailable

if TYPE_CHECKING:
    from swarmproof.faults.commands import Commands

# What a target must have been started with so that a kind can act on it.
PEER_LINKS: Final = PEERS
CLIENT_LINKS: Final = CLIENTS
WITH_LINKS: Final = "with links (`links = true` in [[target]], or `swarmproof up --links`)"

T = TypeVar("T")
MEMBER_TARGETS: Final = ("leader", "follower", "majority", "all", "node")


class NoEffect(Exception):
    """The fault cannot be carried out here; the text is the sentence for the record."""


@dataclass
class Injection:
    """One injection of a fault: the chosen nodes, the options as text, and its state."""

    owner: int
    choice: Choice
    options: Mapping[str, str]
    toxics: Sequence[str]
    links: str | None
    heal_after_s: float | None
    rng: random.Random
    link_control: Network | None
    targets: Sequence[Target]
    target: str = ""
    commands: "Commands | None" = None
    is_abandoned: Callable[[], bool] = lambda: False
    wait: Callable[[float], object] = lambda seconds: None
    memory: dict[str, Any] = field(default_factory=dict)
    figures: dict[str, float | None] = field(default_factory=dict)  # those of the record
    #: Set when the load ends or somebody heals the fault.
    healing: threading.Event = field(default_factory=threading.Event)
    #: Prints an event and adds it to the record's evidence.
    report: Callable[[str], None] = lambda text: None
    #: The members whose exit would be a result of the fault, and those of them that have exited.
    may_exit: set[Member] = field(default_factory=set)
    exited: set[Member] = field(default_factory=set)
    #: When it was fully applied, if its evidence comes only with later traffic. Its duration counts from then.
    in_force_ns: int | None = None

    @property
    def members(self) -> Sequence[Member]:
        """The chosen nodes."""
        return self.choice.members

    def value(self, option: Option[T]) -> T:
        """The option's value, or its default. Errors: KeyError if it has neither."""
        text = self.options.get(option.name, option.default)
        if text is None:
            raise KeyError(option.name)
        return option.read(text)

    def required_links(self, *names: str) -> Network:
        """Errors: NoEffect without links, or without one of these."""
        if self.link_control is None or not self.link_control.names:
            raise NoEffect(f"there are no links to act on; start the targets {WITH_LINKS}")
        if missing := [name for name in names if name not in self.link_control.names]:
            raise NoEffect(f"there is no link {missing[0]} to act on; start the target {WITH_LINKS}")
        return self.link_control


class Fault:
    """One kind of fault. Healing is idempotent."""

    name: str
    summary = ""
    heal_word = "for"  # what healing is called on the command line: `restart 5s`, `for 3s`
    # How long the effect may take to be seen before it counts as not taken effect.
    effect_within_s: float = 2.0
    # Words beside a server's name that can be its target.
    selectors: ClassVar[Sequence[str]] = MEMBER_TARGETS
    # The capabilities that its targets must have. With CLOCK, they are started with clocks that can be set.
    requires: ClassVar[Sequence[str]] = ()
    # A capability of targets that simulate this fault themselves, and so need no virtual disk for it.
    simulated_by: str | None = None
    # The smallest cluster to which it applies.
    min_nodes = 1
    # Its options, in plans and in `--fault`.
    accepts: ClassVar[Sequence[Option[object]]] = ()
    # Whether the victims cannot do their work while it lasts: a leader among them is replaced, and they count as away.
    silences = True
    # Whether there is one outage whose end can be timed. Several in a row have no first acknowledged write.
    has_one_outage = True
    # Over as soon as it is injected: there is nothing that could last.
    is_instant = False
    # Whether it takes away a node with what that has not replicated: a careless store loses the writes of that moment,
    # so during a load it is injected while writes are being committed.
    is_deadly = False
    # Whether the time until it is healed counts from the injection, not from when its effect was seen.
    heals_from_injection = False
    # Whether its victims go on for a while after the signal. Clients feel it from the signal on.
    is_gradual = False
    # Whether it is dated at the injection although its evidence comes later.
    dates_from_injection = False
    # Whether it acts on processes that the supervisor has started.
    hits_members = True
    # Links that it acts on.
    needs_links: str | None = None
    # How `explore` tries it. Not inherited, because a subclass is another kind.
    recipes: Sequence[Recipe] | None = None

    def __init_subclass__(cls) -> None:
        cls.recipes = vars(cls).get("recipes")

    def before_injection(self, injection: Injection) -> None:
        """Slow preparations, which do not count as part of the fault. Errors: NoEffect, TargetError."""

    def await_moment(self, victims: Sequence[Member]) -> str | None:
        """Wait for the moment to inject it; what to say when it did not come. Most kinds are injected at once."""
        return None

    def widen(self, choice: Choice, rng: random.Random) -> Choice:
        """The choice with those who are hit, too. Errors: NotNow."""
        return choice

    def inject(self, injection: Injection) -> None:
        """Begin, without waiting for the effect. Errors: NoEffect, TargetError."""
        in_vain: list[str] = []
        for member in injection.choice.members:
            try:
                self.inject_one(member)
            except NoEffect as error:  # the others are to be hit all the same
                in_vain.append(str(error))
        if in_vain:
            raise NoEffect("; ".join(in_vain))

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        """What is seen of the effect, one text for each part of it; None where nothing is seen yet."""
        return [self.observed(member) for member in injection.choice.members]

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        """On what no effect was seen, for a sentence."""
        names = [member.name for member in injection.choice.members]
        if len(seen) == len(names):
            names = [name for name, text in zip(names, seen, strict=True) if not text]
        return ", ".join(names)

    def why_unseen(self, injection: Injection) -> str:
        """Why no effect was seen, where that is known."""
        return ""

    def window_s(self, injection: Injection) -> float:
        """How long the effect of this one may take to be seen."""
        return self.effect_within_s

    def follow(self, injection: Injection) -> None:
        """Carry out the steps that come after the first effect was seen. Errors: NoEffect, TargetError."""

    def takes_a_service(self, options: Mapping[str, str]) -> bool:
        """Whether it applies to one service as a whole, so that the name of a cluster selects all its nodes."""
        return False

    def end(self, injection: Injection) -> str:
        """End what is not a matter of one victim; what is to be added to what was observed. Errors: TargetError."""
        return ""

    def heal_one(self, injection: Injection, member: Member) -> None:
        """End it for this victim and wait until it answers. Errors: TargetError."""
        self.heal(member)

    def healed(self, members: Sequence[Member]) -> str:
        """What a person is told when it is healed; "" when there is nothing to tell."""
        return f"{names_of(members)} {'is' if len(members) == 1 else 'are'} back"

    def links_for(self, options: Mapping[str, str]) -> str | None:
        """Which links it acts on, with these options."""
        return self.needs_links

    def disk_for(self, kind: str, options: Mapping[str, str]) -> Names | None:
        """How the disk must forget names on which it finds the data of such a target; None: any disk will do."""
        return None

    def silences_in(self, injection: Injection) -> bool:
        return self.silences

    # For the kinds that act on each victim by itself.

    def inject_one(self, victim: Member) -> None:
        """Begin, without waiting for the effect. Errors: NoEffect."""
        raise NotImplementedError

    def observed(self, victim: Member) -> str | None:
        """What is seen of the effect on this victim, such as `n1 is down: it was killed by SIGKILL`, or None."""
        return None

    def heal(self, victim: Member) -> None:
        """End it and wait until the victim answers. Errors: TargetError."""


def disk_of(victim: Member) -> Disk:
    """Errors: NoEffect when its data is on the disk of the machine."""
    if victim.disk is None:
        raise NoEffect(f"the data of {victim.name} is not on a virtual disk")
    return victim.disk


def has_caught_up(injection: Injection, victim: Member, within_s: float) -> bool:
    """Whether it takes clients, and has what the leader of its cluster has: some answer, and store nothing more."""
    cluster = injection.choice.cluster
    if cluster is None or not isinstance(victim, ClusterMember):
        return True
    if victim.name in cluster.wait_until_all_answer(within_s, skip_the_dead=True) or victim.has_closed_its_port():
        return False
    try:
        with victim.connect(within_s) as connection:
            if cluster.has_keys:
                connection.call(KvRequest(GET, "swarmproof"))  # whatever it says
    except KvUnavailable:
        return False
    return True


def implied_links(capabilities: Set[str], nodes: int) -> str:
    """The links of a `link` fault that names none: those between nodes, if there are any."""
    between_nodes = nodes > 1 and systems.PEER_LINKS in capabilities and systems.CLIENT_LINKS_FIRST not in capabilities
    return PEER_LINKS if between_nodes or has_own_network(capabilities) else CLIENT_LINKS


def has_own_network(capabilities: Set[str]) -> bool:
    """Whether it brings a packet network, as containers do. Its services are peers, and its clients are outside."""
    return systems.PACKETS in capabilities and systems.NAMESPACES not in capabilities


def signal_to(victim: Member, number: signal.Signals, *, ends_it: bool = False) -> None:
    """Errors: NoEffect when there is no process any more that could get it."""
    if not victim.process.signal(number, ends_it=ends_it):
        raise NoEffect(not_running(victim))


def not_running(victim: Member) -> str:
    return f"{victim.name} was not running: it {victim.process.describe_end()} before the fault was injected"


def names_of(members: Sequence[Member]) -> str:
    """`n1 and n2`."""
    return " and ".join(member.name for member in members)
