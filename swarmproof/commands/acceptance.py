"""`swarmproof integration-test`, `election-test`: a server tried out at once, PASS or FAIL."""

from collections.abc import Callable
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import typer
import typer.core

from swarmproof.commands.options import Details, say, write
from swarmproof.core.details import ask_for_details
from swarmproof.core.exit_codes import EXIT_INVALID
from swarmproof.records.durations import parse_duration_s
from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.commands.acceptance_tests.election_test import election_test as run_election_test
lazy from swarmproof.commands.acceptance_tests.integration_test import integration_test as run_integration_test
lazy from swarmproof.commands.acceptance_tests.plan_election import plan_election_test
lazy from swarmproof.protocols.envelope_layout import Layout, parse_byte_order, parse_field_bytes
lazy from swarmproof.protocols.errors import LocalProtocolError

BAD_CLIENTS = "8"  # one of each kind in swarmproof.protocols.hostile


class CodecName(StrEnum):
    """Envelope codecs, for --codec."""

    binary = "binary"
    msgpack = "msgpack"


class BadClientsMayLackANumber(typer.core.TyperCommand):
    """`--bad-clients` alone means one of each kind."""

    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        for place, word in enumerate(args):
            following = args[place + 1 : place + 2]
            if word == "--bad-clients" and not (following and following[0].isdecimal()):
                args = [*args[: place + 1], BAD_CLIENTS, *args[place + 1 :]]
                break
        return super().parse_args(ctx, args)


def _duration(least_s: float, most_s: float) -> Callable[[str], float]:
    def duration(text: str) -> float:
        try:
            seconds = parse_duration_s(text)
        except ValueError as error:
            raise typer.BadParameter(str(error)) from None
        if not least_s <= seconds <= most_s:
            raise typer.BadParameter(f"{text} is not in the range from {least_s}s to {most_s}s")
        return seconds

    return duration


def integration_test(
    *,
    port: Annotated[
        int | None, typer.Option(min=1, max=65535, help="Port of an envelope server; by default one is started.")
    ] = None,
    host: Annotated[str, typer.Option(help="Host of that server.")] = "127.0.0.1",
    clients: Annotated[int, typer.Option(min=1, max=1000, help="Concurrent clients.")] = 20,
    frames: Annotated[int, typer.Option(min=1, max=1_000_000, help="Envelopes per client.")] = 50,
    codec: Annotated[CodecName, typer.Option(help="Envelope encoding.")] = CodecName.binary,
    bad_clients: Annotated[
        int,
        typer.Option("--bad-clients", metavar="[N]", min=0, max=1000, help="Add N misbehaving clients; 8 without N."),
    ] = 0,
    idle_timeout: Annotated[
        float | None,
        typer.Option(
            parser=_duration(0.1, 3600),
            help="With --bad-clients: the server's idle timeout in seconds (default 30, or 2 without --port).",
        ),
    ] = None,
    timeout: Annotated[float, typer.Option(parser=_duration(0.01, 600), help="Seconds to wait for each reply.")] = 5.0,
    byte_order: Annotated[str, typer.Option(metavar="big|little", help="Byte order of the header.")] = "big",
    frame_byte_order: Annotated[
        str, typer.Option(metavar="big|little", help="Byte order of the length before each envelope.")
    ] = "big",
    field_bytes: Annotated[
        str | None, typer.Option(metavar="FIELD=N,...", help="Other field widths, such as request_id=4,payload_len=0.")
    ] = None,
    exact_echo: Annotated[bool, typer.Option("--exact-echo", help="Also check each type and timestamp.")] = False,
) -> None:
    """Run concurrent clients against an envelope server, check every reply, and print PASS or FAIL for each.

    With --bad-clients, misbehaving clients run too: `good: 20/20 pass, bad: 8/8 handled, server healthy`.

    Example: `swarmproof integration-test --port 9000 --clients 20 --frames 50 --bad-clients 40`
    """
    try:
        widths = parse_field_bytes(field_bytes or "")
        layout = Layout(parse_byte_order(byte_order), parse_byte_order(frame_byte_order), **widths)
    except LocalProtocolError as error:
        raise TargetError(str(error)) from None
    passed = run_integration_test(
        port,
        host=host,
        clients=clients,
        frames=frames,
        bad_clients=bad_clients,
        idle_timeout_s=idle_timeout,
        codec=codec.value,
        timeout_s=timeout,
        say=say,
        layout=layout,
        exact_echo=exact_echo,
    )
    raise typer.Exit(0 if passed else EXIT_INVALID)


def election_test(
    ports: Annotated[
        str | None, typer.Option(metavar="P,P,P", help="The nodes' ports; by default 9001-9003, or free ones.")
    ] = None,
    keep: Annotated[Path | None, typer.Option(metavar="DIR", help="Keep the nodes' logs and data in DIR.")] = None,
    plan: Annotated[
        str | None, typer.Argument(metavar="[PLAN]", help="Test this plan's cluster, with its users.")
    ] = None,
    within: Annotated[
        float | None,
        typer.Option(parser=_duration(0.01, 600), help="With PLAN: seconds allowed for the election (default 5)."),
    ] = None,
    *,
    details: Details = False,
) -> None:
    """Kill the leader of three Raft nodes or of a plan's cluster; check that another is elected and no data is lost.

    Example: `swarmproof election-test`
    """
    if plan is not None:
        if ports is not None:
            raise TargetError("--ports cannot be used with a PLAN, which sets its own ports")
        if details:
            ask_for_details()
        raise typer.Exit(plan_election_test(plan, say, root=keep or Path("runs"), within_s=within))
    if within is not None or details:
        raise TargetError(f"{'--details' if within is None else '--within'} needs a PLAN")
    raise typer.Exit(0 if run_election_test(write, ports=_ports(ports), directory=keep) else EXIT_INVALID)


def _ports(text: str | None) -> list[int] | None:
    if text is None:
        return None
    words = text.split(",")
    if len(words) != 3 or not all(word.strip().isdecimal() and 0 < int(word) < 65536 for word in words):
        raise TargetError(f"--ports {text} must be three ports, such as 9001,9002,9003")
    return [int(word) for word in words]
