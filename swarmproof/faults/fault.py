"""The full fault interface, which the built-in kinds implement and the engine calls.

Plugins subclass the smaller `swarmproof.plugins.Fault`, which `plugin.py` adapts to this one. One instance serves all
injections, so state belongs in `Injection.memory`.
"""

import random
import signal
import threading
from collections.abc import Callable, Mapping, Sequence, Set
from dataclasses import dataclass, field, fields
from pathlib import Path
from typing import Any, ClassVar, Final

from swarmproof.faults.options import Option
from swarmproof.faults.recipes import Recipe
from swarmproof.faults.selection import Choice, split_target
from swarmproof.protocols.kv import GET, KvRequest
from swarmproof.records.run.deploys import Deploy
from swarmproof.records.run.fault_traits import FaultTraits, FaultWording
from swarmproof.records.run_directory import RunDirectory
from swarmproof.targets.base import Member, Target
from swarmproof.targets.cluster import ClusterMember
from swarmproof.targets.disks import Names
from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.kv_client import KvUnavailable
from swarmproof.targets.network.link_names import CLIENTS, PEERS
from swarmproof.targets.network.links import Network
from swarmproof.targets.originals import NotKept
from swarmproof.targets.stores import systems
lazy from swarmproof.faults.command_runner import Commands

# The two kinds of link. A target must have been started with them before a fault can act on them.
PEER_LINKS: Final = PEERS
CLIENT_LINKS: Final = CLIENTS
WITH_LINKS: Final = "with links (`links = true` in [[target]], or `swarmproof up --links`)"

MEMBER_TARGETS: Final = ("leader", "follower", "majority", "all", "node")


class NoEffect(Exception):
    """Raised by a fault that cannot be injected here. The text is recorded as the reason, and the run is UNKNOWN."""


class EndedEarly(NoEffect):
    """Raised by a fault that needed more load. `explore` then repeats the run with more."""


class Unreached(NoEffect):
    """Raised by `follow` if the effect that was seen did not reach the server after all."""


@dataclass
class Injection:
    """One injection of a fault, from `inject` to `heal`. Most faults need only `nodes`, `value` and `memory`."""

    #: The fault's number in the run. It tells this injection's changes from those of others on the same node or link.
    owner: int
    #: The selected nodes, their cluster, and why they were selected.
    choice: Choice
    #: The options that were given, as text. `value` converts them and applies defaults.
    options: Mapping[str, str]
    #: For the fault `link`: the toxics, and whether they apply to "peers" or "clients".
    toxics: Sequence[str]
    links: str | None
    #: The planned duration in seconds; None if the fault lasts until the load ends.
    heal_after_s: float | None
    #: Random numbers that repeat with the run's seed.
    rng: random.Random
    #: Controls the proxied connections; None if the run has none.
    link_control: Network | None
    #: All targets of the run, selected or not.
    targets: Sequence[Target]
    #: The selector as it was written, such as "leader".
    target: str = ""
    #: Runs the shell commands of the fault `command`; None without a plan.
    commands: Commands | None = None
    #: Returns whether the run is shutting down. A fault should then undo its changes, and start no process.
    is_abandoned: Callable[[], bool] = lambda: False
    #: Sleeps for this many seconds, or until the run shuts down.
    wait: Callable[[float], object] = lambda seconds: None
    #: The fault's own state, such as the settings that `heal` must restore. It starts empty.
    memory: dict[str, Any] = field(default_factory=dict)
    #: Measurements for the fault's record in faults.jsonl, in seconds by name.
    figures: dict[str, float | None] = field(default_factory=dict)
    #: Set when the load ends or somebody heals the fault.
    healing: threading.Event = field(default_factory=threading.Event)
    #: Prints an event and adds it to the record's evidence.
    report: Callable[[str], None] = lambda text: None
    #: The members whose exit would be a result of the fault, and those of them that have exited.
    may_exit: set[Member] = field(default_factory=set)
    exited: set[Member] = field(default_factory=set)
    #: When it was fully applied, if its evidence comes only with later traffic. Its duration counts from then.
    in_force_ns: int | None = None
    has_begun: bool = field(default=False, init=False)
    #: When the load began; None without one.
    load_start_ns: int | None = field(default=None, init=False)
    #: The directory of the run, if it has a load.
    run: RunDirectory | None = field(default=None, init=False)
    #: When it really began, if `inject` has waited for its moment.
    postponed_to_ns: int | None = field(default=None, init=False)
    #: When it was over, if it has ended by itself.
    over_ns: int | None = field(default=None, init=False)
    #: Whether it only waits for the end of the load, so that the load must not wait for it.
    is_held: bool = field(default=False, init=False)
    #: For its record, from `before_injection` on.
    deploy: Deploy | None = field(default=None, init=False)
    # Records and prints where the copy of a data folder is.
    on_kept: Callable[[Path, Path], None] = field(default=lambda folder, copy: None, init=False)

    @property
    def selector(self) -> str:
        """`target` without its service: "leader" for "leader of db"."""
        return split_target(self.target)[0]

    @property
    def nodes(self) -> Sequence[Member]:
        """The selected nodes. Each has a `name`, a `pid`, the `pids` of all its processes, and a `data` folder."""
        return self.choice.members

    @property
    def members(self) -> Sequence[Member]:
        """The same as `nodes`."""
        return self.nodes

    def value[T](self, option: Option[T]) -> T:
        """The option's value, or its default. Errors: KeyError if it has neither."""
        text = self.options.get(option.name, option.default)
        if text is None:
            raise KeyError(option.name)
        return option.read(text)

    def required_links(self, *names: str) -> Network:
        """Return `link_control`. Errors: NoEffect if the run has no links, or lacks one of those named."""
        if self.link_control is None or not self.link_control.names:
            raise NoEffect(f"there are no links to act on; start the targets {WITH_LINKS}")
        if missing := [name for name in names if name not in self.link_control.names]:
            raise NoEffect(f"there is no link {missing[0]} to act on; start the target {WITH_LINKS}")
        return self.link_control


class Fault:
    """One kind of fault. Healing must be idempotent.

    The engine calls `widen`, `before_injection`, `await_moment`, `inject`, `evidence` (repeatedly) and `follow`. When
    the time is over or one of those has raised, it calls `end` once and `heal_one` for each node.

    A live fault, which somebody asks for by hand, is refused instead if it is known to have touched nothing: if
    `before_injection`, `why_in_vain` or `await_moment` objects, or if it had no effect and `withdraw` agrees.
    """

    #: Its `kind` in plans.
    name: str
    #: One line for `swarmproof faults`.
    summary = ""
    #: The word before its duration in `--fault`: `restart 5s` or `for 3s`.
    heal_word = "for"
    #: How long `evidence` may take to show the effect before the fault counts as having none.
    effect_within_s: float = 2.0
    #: The selectors that can be its target, besides the name of a process.
    selectors: ClassVar[Sequence[str]] = MEMBER_TARGETS
    #: The capabilities that its targets must have. With CLOCK, they are started with clocks that can be set.
    requires: ClassVar[Sequence[str]] = ()
    #: A capability of targets that simulate this fault themselves, and so need no virtual disk for it.
    simulated_by: str | None = None
    #: The smallest cluster to which it applies.
    min_nodes = 1
    #: Its options, in plans and in `--fault`.
    accepts: ClassVar[Sequence[Option[object]]] = ()
    #: Whether the nodes stop serving while it is active. If so, the failover is timed and other faults wait for them.
    silences = True
    #: Whether it causes a single outage whose end can be timed, unlike a rolling restart.
    has_one_outage = True
    #: Whether it is over once it is injected, so that it is healed without waiting.
    is_instant = False
    #: Whether it ends a node, which may lose unreplicated writes. It is then injected while writes are being committed.
    is_deadly = False
    #: Whether it is meant to delay requests, so that slow replies under it are no outage.
    only_slows = False
    #: Whether its victims end at once and without warning, so that requests are cut off only when it begins.
    is_crash = False
    #: Whether the crash also discards the data that its victims had not synced.
    cuts_power = False
    #: Whether it asks its victims to exit, and so ends them once and in an orderly way.
    is_shutdown = False
    #: Whether it acts on connections or packets, and leaves the processes alone.
    acts_on_network = False
    #: How results refer to it. None gives general words, or those of `fault_traits.BUILT_IN`.
    wording: FaultWording | None = None
    #: Whether its duration counts from the injection, not from when its effect was seen.
    heals_from_injection = False
    #: Whether the processes keep running for a while after the signal. The outage then counts from the signal.
    is_gradual = False
    #: Whether the record dates the effect at the injection, although the evidence comes later.
    dates_from_injection = False
    #: Whether it acts on processes that the supervisor has started.
    hits_members = True
    #: The links that its target must be started with: PEER_LINKS, CLIENT_LINKS or None.
    needs_links: str | None = None
    #: How `explore` tries it. Not inherited, because a subclass is another kind.
    recipes: Sequence[Recipe] | None = None
    # Whether an interrupted run waits for `end` before it stops the targets, since that may not undo the fault.
    heals_before_shutdown = False
    # Whether it accepts the options of `kinds.deploy_options`.
    is_deployment = False
    # Whether somebody else has caused it, so that the engine must not wait for a good moment.
    has_happened = False
    # Whether it raises the load, and does nothing to a target.
    is_spike = False
    # Whether it runs a command of the user's, which may do anything to any target.
    runs_command = False
    # Whether a deployment stops all instances before it starts one, so that two versions never run side by side.
    stops_all_first = False

    def __init_subclass__(cls) -> None:
        cls.recipes = vars(cls).get("recipes")

    @property
    def acts_in_turn(self) -> bool:
        """Whether an outage may begin at any moment while it is active. Each is then timed from its own start."""
        return not self.has_one_outage

    def before_injection(self, injection: Injection) -> None:
        """Do slow preparations, which do not count as part of the fault. Errors: NoEffect, TargetError."""

    def why_in_vain(self, injection: Injection) -> str:
        """Return why a live fault cannot work on these nodes, or "". It must change nothing."""
        return ""

    def await_moment(self, victims: Sequence[Member]) -> str | None:
        """Wait for the right moment to inject. Return None when it has come, or else the reason for giving up."""
        return None

    def widen(self, choice: Choice, rng: random.Random) -> Choice:
        """Return the selected nodes, with any others that the fault also hits. Errors: NotNow, to be asked again."""
        return choice

    def inject(self, injection: Injection) -> None:
        """Start the fault, by default with `inject_one`. Do not wait for its effect. Errors: NoEffect, TargetError."""
        in_vain: list[str] = []
        for member in injection.choice.members:
            try:
                self.inject_one(member)
            except NoEffect as error:  # the others are to be hit all the same
                in_vain.append(str(error))
        if in_vain:
            raise NoEffect("; ".join(in_vain))

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        """Return a text for each part of the effect that is visible, and None for each that is not yet."""
        return [self.observed(member) for member in injection.choice.members]

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        """Complete the message "no effect was seen on ...". `seen` is the last result of `evidence`."""
        names = [member.name for member in injection.choice.members]
        if len(seen) == len(names):
            names = [name for name, text in zip(names, seen, strict=True) if not text]
        return ", ".join(names)

    def why_unseen(self, injection: Injection) -> str:
        """Return the reason why no effect was seen, or "" if it is not known."""
        return ""

    def withdraw(self, injection: Injection) -> bool:
        """For a live fault without an effect: if it certainly touched nothing, undo all of it and return True."""
        return False

    def window_s(self, injection: Injection) -> float:
        """Return `effect_within_s` for this injection, for kinds where it depends on the options."""
        return self.effect_within_s

    def follow(self, injection: Injection) -> None:
        """Carry out the steps that come after the first effect was seen. Errors: NoEffect, TargetError."""

    def takes_a_service(self, options: Mapping[str, str]) -> bool:
        """Whether it applies to one service as a whole, so that the name of a cluster selects all its nodes."""
        return False

    def end(self, injection: Injection) -> str:
        """Undo what concerns the whole injection, before `heal_one`. Return text to append to the evidence.

        Unlike `heal_one`, it is also called when the run shuts down. Errors: TargetError.
        """
        return ""

    def heal_one(self, injection: Injection, member: Member) -> None:
        """Undo the fault on one node and wait until it answers. Nodes are healed in parallel. Errors: TargetError."""
        self.heal(member)

    def healed(self, members: Sequence[Member]) -> str:
        """Return the line that is printed after healing, or "" for none."""
        text = f"{names_of(members)} {'is' if len(members) == 1 else 'are'} back"
        if self.is_deadly and all(member.has_health_check for member in members):
            return f"{text} according to the health check; requests may have worked earlier"
        return text

    def links_for(self, options: Mapping[str, str]) -> str | None:
        """Return `needs_links` for a fault with these options."""
        return self.needs_links

    def disk_for(self, kind: str, options: Mapping[str, str]) -> Names | None:
        """Return the mode of the virtual disk that a target of this `kind` needs for the fault; None if it needs none.

        In the mode "strict", a power failure loses new and renamed files unless their directory was synced. The mode
        "journal" behaves like ext4.
        """
        return None

    def silences_in(self, injection: Injection) -> bool:
        """Return `silences` for this injection, for kinds where it depends on the options."""
        return self.silences

    # For the kinds that act on each node separately.

    def inject_one(self, victim: Member) -> None:
        """Start the fault on one node without waiting for its effect. Errors: NoEffect."""
        raise NotImplementedError

    def observed(self, victim: Member) -> str | None:
        """Return the effect on one node, such as `n1 was killed by SIGKILL`; None if it is not visible."""
        return None

    def heal(self, victim: Member) -> None:
        """`heal_one`, for kinds that do not need the injection. Errors: TargetError."""


def traits_of(fault: Fault) -> FaultTraits:
    """Return what a kind declares, for its records."""
    return FaultTraits(**{trait.name: bool(getattr(fault, trait.name)) for trait in fields(FaultTraits)})


def disk_of(victim: Member) -> Disk:
    """Return the node's virtual disk. Errors: NoEffect if its data is on a real one."""
    if victim.disk is None:
        raise NoEffect(f"the data of {victim.name} is not on a virtual disk")
    return victim.disk


def keep_originals(injection: Injection, victims: Sequence[Member]) -> None:
    """Copy their data folders, unless the run has created them. Call it before any damage. Errors: NoEffect."""
    for originals in filter(None, (victim.originals for victim in victims)):
        try:
            injection.on_kept(originals.folder, originals.keep())
        except NotKept as error:
            raise NoEffect(str(error)) from error


def has_caught_up(injection: Injection, victim: Member, within_s: float) -> bool:
    """Whether the node accepts clients and has its leader's writes. Answering alone does not show that."""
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
    """Whether a target has its own packet network, as containers do, with its clients outside it."""
    return systems.PACKETS in capabilities and systems.NAMESPACES not in capabilities


def signal_to(victim: Member, number: signal.Signals, *, ends_it: bool = False) -> None:
    """Send a signal to the node. `ends_it`: its exit is expected. Errors: NoEffect if it is not running."""
    if not victim.process.signal(number, ends_it=ends_it):
        raise NoEffect(not_running(victim))


def not_running(victim: Member) -> str:
    return f"{victim.name} was not running: it {victim.process.describe_end()} before the fault was injected"


def names_of(members: Sequence[Member]) -> str:
    """Join their names for a message: `n1 and n2`."""
    return " and ".join(member.name for member in members)
