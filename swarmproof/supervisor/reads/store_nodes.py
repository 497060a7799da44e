"""Matches the addresses that users wrote to with the processes of the plan."""

import re
from collections.abc import Sequence
from pathlib import PurePath
from typing import Final

from swarmproof.core.network.addresses import Host
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.targets.base import LOOPBACK, Member, Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.stores.address import parse_store_host

_LOCAL: Final = (LOOPBACK, "localhost", "::1")
#: Programs whose first argument says what they run.
_LAUNCHERS: Final = re.compile(r"(python|pypy)[\d.]*|(ba|da|z)?sh|env|node|java|ruby|perl|php|gunicorn|uvicorn")


def members_at(host: Host, targets: Sequence[Target]) -> list[str]:
    """For each address the name of the process there, also behind a link; "" if it is none of these targets'."""
    names: dict[tuple[str, int], str] = {}
    for target in targets:
        announced = _host_of(target)
        if announced is not None and len(announced.addresses) == len(target.members):
            names |= {_place(*at): one.name for at, one in zip(announced.addresses, target.members, strict=True)}
    for member in (member for target in targets for member in target.members):
        port = getattr(member, "port", 0)
        names[getattr(member, "host", LOOPBACK), port] = names[member.name, port] = member.name
    return [names.get(_place(*address), "") for address in host.addresses]


def _place(host: str, port: int) -> tuple[str, int]:
    return LOOPBACK if host in _LOCAL else host, port


def with_all_nodes(host: Host, target: Target) -> Host:
    """`host`, followed by the nodes of the target that it lacks. Its own keep their numbers."""
    own, known = _host_of(target), members_at(host, [target])
    pairs = zip(own.addresses, members_at(own, [target]), strict=True) if own else ()
    return Host(host.scheme, [*host.addresses, *(address for address, name in pairs if name not in known)], host.path)


def nodes_left_out(host: Host, all_hosts: Sequence[Host], targets: Sequence[Target]) -> list[str]:
    """Processes that no user wrote to, although they are in the cluster or run the program of one at `host`."""
    here = set(members_at(host, targets))
    if "" in here:  # that address may be any of them
        return []
    offered = {name for own in map(_host_of, targets) if own for name in members_at(own, targets)}
    used = {name for one in all_hosts for name in members_at(one, targets)}
    kinds = {
        member.name: _program(member)
        if target.kind == "command" and not isinstance(target, ClusterTarget)
        else (target.kind, target.name)
        for target in targets
        for member in target.members
    }
    wanted = {kind for name, kind in kinds.items() if name in here}
    return [name for name, kind in kinds.items() if kind in wanted and name in offered - used]


def _program(member: Member) -> tuple[str, ...]:
    path, *arguments = member.process.command
    program = PurePath(path).name
    script = next((word for word in arguments if not word.startswith("-")), "")
    return (program, re.sub(r"\d+", "", script)) if _LAUNCHERS.fullmatch(program) else (program,)


def _host_of(target: Target) -> Host | None:
    try:
        return parse_store_host(target.address)[0]
    except LocalProtocolError:
        return None
