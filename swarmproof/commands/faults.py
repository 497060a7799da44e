"""`swarmproof faults`, `proxy`: what can be done to a target, and to one connection by itself."""

from typing import Annotated

import typer

from swarmproof.commands.options import say
lazy from swarmproof.faults.catalogue import CATALOGUE
lazy from swarmproof.targets.network.proxy.alone import serve_alone
lazy from swarmproof.targets.network.proxy.toxics import TOXICS
lazy from swarmproof.targets.network.proxy.toxics.http import EXAMPLES, REPLACE, STATUS


def faults() -> None:
    """List the kinds of fault: their effects, targets and options.

    Example: `swarmproof faults`
    """
    width = max(map(len, CATALOGUE))
    for name, kind in CATALOGUE.usable().items():
        options = "".join(f" {option.name}={option.example}" for option in kind.accepts)
        whom = ", ".join(["node N" if word == "node" else word for word in kind.selectors])
        on = f"on {whom} or a name" if whom else "with"
        say(f"{name:<{width}}  {kind.summary}\n{'':<{width}}  {on}{options}")
    say("a service with instances: app (all of them), app2, random of app")
    say("toxics of `link`: " + ", ".join(kind.example for kind in TOXICS.values()))
    say(f"for HTTP: {EXAMPLES[STATUS]} or {EXAMPLES[REPLACE]}, with " + ", ".join(list(EXAMPLES.values())[2:]))
    for problem in CATALOGUE.problems():
        say(f"not usable: {problem}")


def proxy(
    *,
    listen: Annotated[str, typer.Option(metavar="HOST:PORT", help="Where clients connect; port 0 picks one.")],
    upstream: Annotated[str, typer.Option(metavar="HOST:PORT", help="The server behind it.")],
    toxics: Annotated[
        list[str] | None,
        typer.Option(
            "--toxic",
            metavar="[up:|down:|both:]TOXIC",
            help="latency=50ms±10ms, jitter, bandwidth=100KB/s, drop, stall, timeout=5s, reset, slicer=64, corrupt=1%, "
            "limit_data=10KB; on framed streams duplicate=5%, reorder, swap; on HTTP status=503 or replace=503, with "
            "share=20%, path=/charges, method=POST, first=3, retry_after=2s. Repeatable.",
        ),
    ] = None,
) -> None:
    """Run a standalone proxy with toxics; point a client at it instead of the server. Ctrl-C stops it.

    By default a toxic affects replies (`down:`); drop, stall, timeout and reset affect the whole connection.

    Example: `swarmproof proxy --listen 127.0.0.1:9100 --upstream 127.0.0.1:9000 --toxic latency=50ms±10ms`
    """
    raise typer.Exit(serve_alone(listen, upstream, toxics or [], say))
