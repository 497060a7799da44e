"""`swarmproof proxy`: one link by itself, for any server and any client."""

import contextlib
import resource
import signal
import socket
from collections.abc import Callable, Sequence

from swarmproof.targets.network.proxy.link import Link
from swarmproof.targets.network.proxy.loop import Loop
from swarmproof.targets.network.proxy.toxics import ToxicMistake, needs_frames, parse_toxics
from swarmproof.targets.network.proxy.toxics.http import ActiveRule, split_http
from swarmproof.targets.runtime.ending import terminating_signals

MAX_PORT = 65535


def parse_address(text: str, option: str) -> tuple[str, int]:
    """`127.0.0.1:9000`, `[::1]:9000`. Errors: ToxicMistake."""
    host, colon, port = text.removeprefix("tcp://").rpartition(":")
    if not colon or not host or "/" in host or not port.isdecimal() or int(port) > MAX_PORT:
        raise ToxicMistake(f"{option} {text} is not an address; write HOST:PORT, such as 127.0.0.1:9100")
    return host.strip("[]"), int(port)


def resolve(address: tuple[str, int], option: str) -> tuple[str, int]:
    """Its number, asked for once: a name that is asked for at each connection would keep all others waiting.

    Errors: ToxicMistake.
    """
    host, port = address
    try:
        found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError) as error:
        raise ToxicMistake(f"{option} {host}:{port}: cannot resolve {host!r}; write it like 127.0.0.1") from error
    found.sort(key=lambda one: one[0] != socket.AF_INET)  # `localhost` has two, and most servers listen on this one
    return str(found[0][4][0]), port


def serve_alone(listen: str, upstream: str, toxics: Sequence[str], say: Callable[[str], None]) -> int:
    """Carry until SIGINT or SIGTERM, then say what was carried; the exit code. Errors: ToxicMistake."""
    rule, others = split_http(toxics)
    chosen = parse_toxics(others)
    if rule and needs_frames(chosen):
        raise ToxicMistake(
            f"{rule.kind} needs HTTP, and the other toxics need length-prefixed frames; use only one kind"
        )
    rules = [ActiveRule(rule, seed=1)] if rule else []
    address = parse_address(listen, "--listen")
    asked = parse_address(upstream, "--upstream")
    if asked[1] == 0:
        raise ToxicMistake(f"--upstream {upstream} has no port; write the one that the server listens on")
    target = resolve(asked, "--upstream")
    raise_descriptor_limit()
    loop = Loop()
    try:
        link = Link(loop, "proxy", address, target, framed=needs_frames(chosen), follows_http=bool(rules))
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise ToxicMistake(f"cannot listen on {listen}: {reason}; choose another port (0 picks a free one)") from error
    link.set_toxics(chosen)
    link.set_rules(rules)
    loop.stop_on([signal.SIGINT, *terminating_signals()])
    words = f", {', '.join(toxics)}" if toxics else ""
    say(f"proxy listening on {link.address[0]}:{link.address[1]} for {asked[0]}:{asked[1]}{words}")
    loop.run()
    counters = link.counters()
    link.close()
    loop.close()
    say(
        f"carried {counters['up_bytes']} bytes up and {counters['down_bytes']} bytes down "
        f"on {counters['accepted']} connections; changed {counters['changed']}, "
        f"dropped {counters['up_swallowed_bytes'] + counters['down_swallowed_bytes']} bytes"
    )
    for one in rules:
        say(f"{one.rule.text} {one.counts().describe(one.rule.kind)}")
    return 0


def raise_descriptor_limit() -> None:
    """Each connection takes two descriptors: take all that the system allows."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
