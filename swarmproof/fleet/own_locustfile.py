"""Applies a plan's hosts and run time to a user's locustfile, and rejects what it cannot run before the load starts.

A class keeps its host (and path) if a target listens there or the plan has none; otherwise it gets the first target.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import gevent
from locust import FastHttpUser, HttpUser
from locust.runners import WorkerRunner

from swarmproof.network.linked_hosts import port_of, through_links
from swarmproof.own_options import PREFIX

#: Options of a plan, and of `swarmproof run`, that our users bring with them.
OF_OUR_USERS: Final = (
    *("rate", "arrivals", "arrivals-seed", "max-lateness", "engine", "depth", "receive-times", "breaker", "timeout"),
)
UNRECOGNIZED: Final = "unrecognized arguments: "


class Told(NamedTuple):
    """`addresses` are those of the plan's targets, the first one to be loaded; none where the plan names a host.

    `has_end`: somebody else than the locustfile ends the load. `links`: port of a target -> that of its link.
    """

    addresses: Sequence[str]
    has_end: bool
    links: Mapping[int, int]

    @classmethod
    def from_text(cls, text: str) -> "Told":
        addresses, has_end, links = json.loads(text)
        return cls(addresses, has_end, dict(links))


def suit(environment: Any, told: Told, refuse: Callable[[str], None]) -> None:
    """Set the hosts of this process's user classes; `refuse` what cannot run."""
    if not environment.host:
        _set_hosts(environment, told.addresses, told.links)
    worker = isinstance(environment.runner, WorkerRunner)
    without = [] if worker or environment.host else [one.__name__ for one in environment.user_classes if _lacks(one)]
    if without and environment.web_ui is None:
        refuse(f"no host for {' and '.join(without)}: set one with --host, in [load] or in the class")
    for host in {environment.host or one.host for one in environment.user_classes if _is_http(one)}:
        if host and "://" not in host:
            refuse(f"the host {host} has no scheme: write http://{host}")
        elif host and re.match(r"https?://([\w.]+:\d+,)+[\w.]+:\d+(/|$)", host):
            refuse(
                f'an HTTP user takes one address, not {host}; in [load] set host = "http://{{NAME.host}}:{{NAME.port}}"'
            )
    if not (worker or told.has_end or environment.shape_class):
        refuse("the locustfile has no load shape and no run time is set; set one, such as -t 60s")
    if environment.shape_class and not worker and environment.web_ui is None and environment.parsed_options.run_time:
        _end_in_time(environment)


def _end_in_time(environment: Any) -> None:
    """Locust gives a load shape all the time that it takes, whatever `-t` says."""

    def end() -> None:
        if shape := environment.runner.shape_greenlet:
            shape.kill(block=False)  # Locust waits for it, and then ends the load

    @environment.events.test_start.add_listener  # type: ignore[untyped-decorator]
    def on_test_start(**_: Any) -> None:
        gevent.spawn_later(environment.parsed_options.run_time, end)


def _set_hosts(environment: Any, addresses: Sequence[str], links: Mapping[int, int]) -> None:
    known = {*map(port_of, addresses), *links} - {None}
    nodes = known.union(*map(_ports_of, addresses)) - {None}
    for user_class in environment.user_classes:
        ports = _ports_of(user_class.host or "")
        places = _places_of(user_class.host or "")
        is_listed = places and places <= _places_of(" ".join(addresses))  # also in a network namespace
        if is_listed or port_of(user_class.host or "") in known or (len(ports) > 1 and ports <= nodes):
            user_class.host = through_links(user_class.host, links)
        elif addresses:
            takes_http = _is_http(user_class) or "http" in getattr(user_class, "schemes", ())
            user_class.host = _for_http(addresses[0]) if takes_http else addresses[0]
    hosts = {user_class.host for user_class in environment.user_classes}
    if len(hosts) == 1:
        (environment.host,) = hosts
        environment.parsed_options.host = environment.host


def _places_of(text: str) -> set[str]:
    return set(re.findall(r"(?<=[/@,])(?!127\.)[\d.]+:\d+", text))


def _ports_of(host: str) -> set[int | None]:
    """Of a host that may list several nodes."""
    return {port_of(part if "://" in part else f"//{part}") for part in host.split(",")}


def _is_http(user_class: type) -> bool:
    return issubclass(user_class, HttpUser | FastHttpUser)


def _lacks(user_class: Any) -> bool:
    """Whether it needs a host and has none; a user that fires its events by hand may need none."""
    return user_class.host is None and (_is_http(user_class) or hasattr(user_class, "client_class"))


def _for_http(address: str) -> str:
    """The address of a command is tcp:// unless its plan says more."""
    return f"http://{address.removeprefix('tcp://')}" if address.startswith("tcp://") else address


def why_unrecognized(message: str) -> str | None:
    """What an option that the locustfile does not have comes from; None for another mistake."""
    if not message.startswith(UNRECOGNIZED):
        return None
    message = message.replace(PREFIX, "--")
    names = [word.partition("=")[0] for word in message.removeprefix(UNRECOGNIZED).split() if word.startswith("--")]
    ours = [name for name in names if name[2:] in OF_OUR_USERS]
    if ours:
        return (
            f"{ours[0]} is for swarmproof's own users, and this locustfile has none; for HTTP, write `from swarmproof "
            "import FastHttpUser` instead of Locust's; no other change is needed"
        )
    return f"this locustfile has no option {' '.join(names) or message.removeprefix(UNRECOGNIZED)}"
