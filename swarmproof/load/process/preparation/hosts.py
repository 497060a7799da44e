"""Points a locustfile's user classes at the plan's targets.

A class keeps its host if a target listens there or the plan has none. Otherwise it gets the first target's address,
written in the form of its own host, or with the first of its `schemes`. A host that is only a name goes together with
the class's `port`.
"""

import inspect
import os
import re
import sys
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from locust import FastHttpUser, HttpUser
from locust.env import Environment

from swarmproof.load.locust_adapter.environment.parts import options_of
from swarmproof.load.locust_adapter.users import has_http_fixture, set_port
from swarmproof.load.options.further_hosts import address_of
from swarmproof.load.process.preparation.target_ports import listening_places
from swarmproof.load.startup.jobs import STATED_TCP_VARIABLE
from swarmproof.protocols.host_forms import HostForm, Node, with_scheme
from swarmproof.targets.network.linked_hosts import through_links
from swarmproof.targets.runtime.sockets.loopback import LOOPBACK, LOOPBACK_NAMES, port_of

_Place = tuple[str, int | None]


class UnknownPort(Exception):
    """A class cannot be pointed at the target. The text is one sentence."""


class _Address(NamedTuple):
    """The `host` of a class, and its `port` if the host is only a name."""

    host: str | None
    port: int | None = None

    def __str__(self) -> str:
        return f"{self.host} with port {self.port}" if self.port else str(self.host)


def is_http(user_class: type) -> bool:
    return issubclass(user_class, HttpUser | FastHttpUser)


def point_at_targets(
    environment: Environment,
    addresses: Sequence[str],
    links: Mapping[int, int],
    say: Callable[[str], None],
    target_pids: Collection[int] = (),
) -> dict[str, list[str]]:
    """Return, by class, the local addresses of a replaced host at which no target listened. Errors: UnknownPort.

    `links`: port of a target -> that of its link. `say` gets a line for each change.
    """
    # All are read first: a class inherits what is set on its base.
    before = {one: _address_of(one, environment.host or one.host) for one in environment.user_classes}
    without_host = [user_class for user_class in before if not user_class.host]
    candidates = () if environment.host else addresses
    declared = _declared_places(candidates, links)
    undeclared = {one: _places_of(one, old) - declared if candidates else set() for one, old in before.items()}
    found = listening_places(target_pids) if any(undeclared.values()) else set()
    replaced = {}
    for user_class, old in before.items():
        new = _choose(user_class, old, candidates, links, declared | found)
        if missing := [f"{name}:{port}" for name, port in undeclared[user_class] - found if name == LOOPBACK and port]:
            replaced[user_class.__name__] = sorted(missing)
        elif links and undeclared[user_class] and undeclared[user_class] <= found:
            say(f"{user_class.__name__} keeps {old}, where a target listens too; faults on links do not apply there")
        if not environment.host:
            user_class.host = new.host
        elif new.port == old.port:
            continue  # the supervisor has decided this host
        if new.port:
            set_port(user_class, type(_port_of(user_class))(new.port))
        if old.host and new != old:
            say(f"{user_class.__name__}: {old} is replaced by {new}, which leads to the plan's target")
        if addresses and not environment.host and _lacks_port(user_class, old):
            say(_check_port_is_known(user_class, addresses))
    if addresses and environment.host and environment.host == addresses[0]:
        _adapt_given_host(environment, environment.host)
    for user_class in without_host if addresses and not environment.host else ():
        if _is_websocket_assumed(user_class, addresses[0]):
            say(
                f"{user_class.__name__} has no host, so it assumes WebSocket at {user_class.host}; if the server "
                'speaks plain TCP, set host = "tcp://localhost" in the class'
            )
    hosts = {user_class.host for user_class in environment.user_classes}
    if len(hosts) == 1 and not environment.host:
        (environment.host,) = hosts
        options_of(environment).host = environment.host
    return replaced


def _is_websocket_assumed(user_class: Any, address: str) -> bool:
    """Whether the class could also use plain TCP, and the target's address does not decide between them."""
    is_open = address.startswith("tcp://") or "://" not in address
    return is_open and "tcp" in getattr(user_class, "schemes", ()) and str(user_class.host).startswith("ws://")


def _adapt_given_host(environment: Environment, given: str) -> None:
    """Give each class its scheme for a host that is a target's address, such as `{app.url}`."""
    hosts = {user: _with_scheme_for(user, given, user.host) for user in environment.user_classes}
    if set(hosts.values()) - {given}:
        environment.host = options_of(environment).host = None
        for user_class, host in hosts.items():
            user_class.host = host


def separate_ports(environment: Environment) -> dict[str, int | str]:
    """Class name -> its `port`, for the classes whose host is only a name."""
    classes = environment.user_classes
    return {one.__name__: _port_of(one) for one in classes if _address_of(one, environment.host or one.host).port}


def hosts_by_class(environment: Environment) -> dict[str, str]:
    """Class name -> the host that its users will get, for the classes that have one."""
    hosts = {one: address_of(one, environment) or environment.host or one.host for one in environment.user_classes}
    return {one.__name__: str(_address_of(one, host)) for one, host in hosts.items() if host and isinstance(host, str)}


def _port_of(user_class: type) -> int | str:
    port = getattr(user_class, "port", None)
    return port if isinstance(port, int | str) else ""


def _address_of(user_class: type, host: str | None) -> _Address:
    port = _port_of(user_class)
    has_port = _is_name_only(user_class, host) and str(port).isdecimal()
    return _Address(host, int(str(port)) if has_port else None)


def _form_of(user_class: type, own: _Address) -> HostForm | None:
    form = HostForm.parse(own.host) if isinstance(own.host, str) else None
    return None if form and not form.scheme and _takes_url(user_class) else form


def _places_of(user_class: type, own: _Address) -> set[_Place]:
    """Return where the class would connect; nothing if it has no host, or its port is unknown."""
    if own.port and own.host:
        return {_place(Node(own.host, own.port))}
    form = _form_of(user_class, own)
    return set(map(_place, _nodes(form))) if form and not form.is_name_only else set()


def _declared_places(addresses: Sequence[str], links: Mapping[int, int]) -> set[_Place]:
    targets = [target for target in map(HostForm.parse, addresses) if target]
    return {_place(node) for target in targets for node in _nodes(target)} | {(LOOPBACK, port) for port in links}


def _choose(
    user_class: type, own: _Address, addresses: Sequence[str], links: Mapping[int, int], listening: set[_Place]
) -> _Address:
    form, places = _form_of(user_class, own), _places_of(user_class, own)
    if places and places <= listening:
        if not own.port:
            return _Address(through_links(str(own.host), links))
        return own._replace(port=links.get(own.port, own.port)) if (LOOPBACK, own.port) in places else own
    if not addresses:
        return own
    if not addresses[0]:  # the plan has no default target
        if own.host and not _lacks_port(user_class, own):
            raise UnknownPort(
                f"the host of {user_class.__name__}, {own}, is not a port that the plan's services publish; in [load] "
                'set a host with a service and its inner port, such as host = "http://{web:8080}"'
            )
        return own
    if form and (target := HostForm.parse(addresses[0])):
        first = _nodes(target)[0]
        if form.is_name_only and not own.port and _place(form.nodes[0])[0] == _place(first)[0]:
            return own
        moved = form.at(target if form.scheme else target._replace(nodes=_nodes(target)))
        return _Address(_with_scheme_for(user_class, str(moved), own.host), own.port and first.port)
    return _Address(_with_scheme_for(user_class, addresses[0], own.host))


def _nodes(form: HostForm) -> tuple[Node, ...]:
    """With the scheme's default port where a node has none."""
    default = port_of(f"{form.scheme}://{LOOPBACK}")
    return tuple(node._replace(port=node.port or default) for node in form.nodes)


def _place(node: Node) -> _Place:
    name = node.name.strip("[]").lower()
    return LOOPBACK if name in LOOPBACK_NAMES else name, node.port


def _takes_url(user_class: type) -> bool:
    """Locust's HTTP users and all of swarmproof's take nothing else."""
    return is_http(user_class) or any(base.__module__.startswith("swarmproof.") for base in user_class.__mro__)


def _is_name_only(user_class: type, host: str | None) -> bool:
    form = HostForm.parse(host) if isinstance(host, str) and not _takes_url(user_class) else None
    return form is not None and form.is_name_only


def _lacks_port(user_class: type, address: _Address) -> bool:
    return not address.port and _is_name_only(user_class, address.host)


def _with_scheme_for(user_class: type, address: str, own_host: str | None) -> str:
    """The address of a command is tcp:// or http:// unless its plan says more, whatever protocol it speaks."""
    speaks_http = is_http(user_class) or has_http_fixture(user_class)
    schemes = ("http", "https") if speaks_http else getattr(user_class, "schemes", ())
    if os.environ.get(STATED_TCP_VARIABLE) and "tcp" in schemes:
        return address
    preferred = str(own_host).partition("://")[0]
    return with_scheme(address, sorted(schemes, key=lambda scheme: scheme != preferred))


def _check_port_is_known(user_class: type, addresses: Sequence[str]) -> str:
    """A reminder for a class whose port is hidden in its code. Errors: UnknownPort if it cannot be a target's.

    Such a client would use its default port, where the user's real server may be listening.
    """
    ports = [str(node.port) for form in map(HostForm.parse, addresses) if form for node in _nodes(form) if node.port]
    numbers = {number for text in _inputs_of(user_class) for number in re.findall(r"\d+", text)}
    name = user_class.__name__
    if ports and numbers.isdisjoint(ports):
        raise UnknownPort(
            f"the host of {name} has no port, and its script does not mention the target's ({ports[0]}); give the "
            "class a `port` attribute and connect to self.port, or set host in [load] if it reaches the target anyway"
        )
    return f"{name} has no `port` attribute; it must itself connect to the target at {addresses[0] or addresses[-1]}"


def _inputs_of(user_class: type) -> Iterator[str]:
    """The texts from which the class can have learnt a port: its modules, the script's options, the environment."""
    yield from (*sys.argv[1:], *os.environ.values())
    for base in user_class.__mro__:
        module = sys.modules.get(base.__module__)
        yield from (str(value) for value in getattr(module, "__dict__", {}).values() if isinstance(value, int))
        if module is not None:
            with suppress(OSError, TypeError):
                yield inspect.getsource(module)
