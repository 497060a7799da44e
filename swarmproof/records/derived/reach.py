"""Which faults of a run can reach a user class, a request name or a service. A fault explains only what it can reach.

    reach = FaultReach(info, latency)  # in a check: case.reach
    reach.faults_of_class(case.faults, "MixedEnvelope")
    reach.faults_of_name(case.faults, "envelope echo")

A standalone server, such as a reference server, calls no other. So a fault on one does not reach the classes that are
pointed at another. Any other server may stand in front of it, except in the main job if only the load has its address.

In every doubt a fault reaches everything: if it hit another kind of server or ran a command, if it is a spike, if a
class's server is unknown or it uses several, and in the runs of releases up to 0.6.0.
"""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import NamedTuple

from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.invocation import Way
from swarmproof.records.run.run_info import RunInfo, TargetInfo
from swarmproof.records.run.traffic import addresses_in_host, host_and_port

#: The kind of fault that runs the user's command, which may act on anything.


class Server(NamedTuple):
    """The only server of a user class."""

    #: None for one outside the plan.
    target: TargetInfo | None
    #: Each `host:port` of one outside the plan.
    addresses: tuple[str, ...] = ()

    @property
    def member_names(self) -> list[str]:
        return [member.name for member in self.target.members] if self.target else []


class Group(NamedTuple):
    """User classes, and the faults that can reach any of them."""

    classes: set[str]
    faults: list[FaultRecord]


class FaultReach:
    """The answers for one run. While its load goes on, they are those for the records so far."""

    def __init__(self, info: RunInfo, latency: LatencyStore) -> None:
        self._info, self._latency = info, latency.whole_run
        self._accounts = dict(self._latency.evidence.load.classes)
        self._homes = {member.name: target for target in info.targets for member in target.members}
        self._servers = {name: self._find_server(account) for name, account in self._accounts.items()}

    def faults_of_class(self, faults: Iterable[FaultRecord], class_name: str) -> list[FaultRecord]:
        """Return those of these faults that can reach the users of a class."""
        return [fault for fault in faults if self.reaches_class(fault, class_name)]

    def faults_of_name(self, faults: Iterable[FaultRecord], name: str) -> list[FaultRecord]:
        """Return those of these faults that can reach any class which sends a request name."""
        senders = self.senders_of(name)
        return [fault for fault in faults if not senders or any(self.reaches_class(fault, one) for one in senders)]

    def faults_of_task(self, faults: Iterable[FaultRecord], name: str) -> list[FaultRecord]:
        """Return those of these faults that can reach any class which runs a task."""
        classes = [class_name for class_name, account in self._accounts.items() if name in account.tasks]
        return [fault for fault in faults if not classes or any(self.reaches_class(fault, one) for one in classes)]

    def faults_of_service(self, faults: Iterable[FaultRecord], name: str) -> list[FaultRecord]:
        """Return those of these faults that can reach a target, or one of its members."""
        target = self._homes.get(name) or next((one for one in self._info.targets if one.name == name), None)
        return [fault for fault in faults if target is None or self._reaches_server(fault, Server(target))]

    def groups(self, faults: Sequence[FaultRecord]) -> list[Group]:
        """Divide the classes and the faults so that no fault reaches beyond its group. One group may lack faults."""
        classes = {sender for sender, _ in self._latency.sources()} | self._accounts.keys()
        groups: list[Group] = []
        for place, fault in enumerate(faults):
            reached = {name for name in classes if self.reaches_class(fault, name)}
            apart = [group for group in groups if group.classes.isdisjoint(reached)]
            reached.update(*(group.classes for group in groups if group not in apart))
            together = [one for one in faults[: place + 1] if not any(one in group.faults for group in apart)]
            groups = [*apart, Group(reached, together)]
        spared = classes.difference(*(group.classes for group in groups))
        return [*groups, Group(spared, [])] if spared else groups

    def reaches_class(self, fault: FaultRecord, class_name: str) -> bool:
        server = self.server_of_class(class_name)
        if server is None or self._reaches_server(fault, server):
            return True
        # A client that was opened outside the class leaves no other trace than the names of its requests.
        protocols = {name.partition(" ")[0] for name in self._accounts[class_name].requests}
        protocols -= {server.target.protocol} if server.target else set()
        return any(target.protocol in protocols for target in self._standalone_victims(fault))

    def hits_server_of(self, fault: FaultRecord, class_name: str) -> bool:
        """Whether it can reach a class by way of its server, or of a target on which the plan says that this depends.

        Unlike `reaches_class`, it takes the plan's word for the user's services. That suits a limit which the user set.
        """
        server, victims = self.server_of_class(class_name), [self._homes.get(member) for member in fault.members]
        are_victims_known = bool(victims) and all(victims) and not fault.traits.runs_command
        if not (server and server.target and are_victims_known):
            return self.reaches_class(fault, class_name)
        return not self._with_dependencies(server.target).isdisjoint(victim.name for victim in victims if victim)

    def _with_dependencies(self, target: TargetInfo) -> set[str]:
        dependencies = {one.name: one.depends_on for one in self._info.targets}
        found, pending = set(), [target.name]
        while pending:
            if (name := pending.pop()) not in found:
                found.add(name)
                pending += dependencies.get(name, ())
        return found

    def server_of_class(self, class_name: str) -> Server | None:
        """Return None if its server is unknown, or it uses several."""
        return self._servers.get(class_name)

    def servers_behind(self, subjects: Iterable[str]) -> list[Server] | None:
        """Return the only servers that these request names or classes can have involved; None if there may be more."""
        classes = {sender for subject in subjects for sender in self.senders_of(subject) or [subject]}
        servers = [server for server in map(self.server_of_class, classes) if server and self._calls_no_target(server)]
        return servers if servers and len(servers) == len(classes) else None

    def senders_of(self, name: str) -> set[str]:
        """Return the classes that have sent a request name. "" stands for requests from outside any user."""
        return self._senders.get(name, set())

    @cached_property
    def _senders(self) -> dict[str, set[str]]:
        senders = defaultdict(set)
        for sender, name in self._latency.sources():
            senders[name].add(sender)
        return senders

    def _find_server(self, account: ClassAccount) -> Server | None:
        if not account.addresses:
            return None
        targets = self._info.targets
        named = [target for target in targets if account.addresses & addresses_in_host(target.address)]
        if not named:
            uses_target = any(account.ports & _ports_of(target) for target in targets)
            return None if uses_target else Server(None, tuple(sorted(account.addresses)))
        target, *others = named
        has_further_addresses = not account.addresses <= addresses_in_host(target.address)
        uses_several = others or has_further_addresses or not account.ports <= _ports_of(target)
        return None if uses_several else Server(target)

    def _reaches_server(self, fault: FaultRecord, server: Server) -> bool:
        if not (victims := self._standalone_victims(fault)):
            return True
        if server.target and server.target.name in {target.name for target in victims}:
            return True
        if server.target and server.target.is_standalone:
            return False
        return not all(map(self._is_known_only_to_load, victims))

    def _calls_no_target(self, server: Server) -> bool:
        if server.target and server.target.is_standalone:
            return True
        others = (target for target in self._info.targets if target is not server.target)
        return all(target.is_standalone and self._is_known_only_to_load(target) for target in others)

    def _standalone_victims(self, fault: FaultRecord) -> list[TargetInfo]:
        """Return the targets that it hit; none unless all of them are standalone."""
        hit = [self._homes.get(member) for member in fault.members]
        standalone = [target for target in hit if target and target.is_standalone]
        return standalone if len(standalone) == len(hit) and not fault.traits.runs_command else []

    def _is_known_only_to_load(self, target: TargetInfo) -> bool:
        """Whether no other server can have its address. Only the main job's script is known not to pass it on."""
        info = self._info
        tables = (table for table in info.stored_plan.target if (table.name or table.kind) == target.name)
        has_fixed_address = any(table.port or table.ports or table.attach for table in tables)
        is_referred_to = target.in_load_env or any(target.name in other.depends_on for other in info.targets)
        is_main_job = info.way is Way.MAIN_JOB or info.load.locustfile == "mixed"
        return is_main_job and not has_fixed_address and not is_referred_to


def _ports_of(target: TargetInfo) -> set[int]:
    ports = (host_and_port(address)[1] for address in addresses_in_host(target.address))
    return {int(port) for port in ports if port.isdecimal()}
