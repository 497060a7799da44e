"""Applies a plan's hosts and run time to a user's locustfile, and rejects what it cannot run before any load."""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import gevent
from locust.runners import WorkerRunner

from swarmproof.fleet._startup.hosts import UnknownPort, is_http, point_at_targets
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


def suit(
    environment: Any, told: Told, refuse: Callable[[str], None], say: Callable[[str], None] = lambda line: None
) -> None:
    """Set the hosts of this process's user classes, and `say` what changed; `refuse` what cannot run."""
    worker = isinstance(environment.runner, WorkerRunner)
    try:
        point_at_targets(environment, told.addresses, told.links, (lambda line: None) if worker else say)
    except UnknownPort as error:
        refuse(str(error))
    without = [] if worker or environment.host else [one.__name__ for one in environment.user_classes if _lacks(one)]
    if without and environment.web_ui is None:
        refuse(f"no host for {' and '.join(without)}: set one with --host, in [load] or in the class")
    for host in {environment.host or one.host for one in environment.user_classes if is_http(one)}:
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


def _lacks(user_class: Any) -> bool:
    """Whether it needs a host and has none; a user that fires its events by hand may need none."""
    return user_class.host is None and (is_http(user_class) or hasattr(user_class, "client_class"))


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
