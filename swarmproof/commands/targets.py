"""`swarmproof up`, `status`, `fault`, `heal`, `down`: targets that run, and what is done to them."""

from typing import Annotated

import typer

from swarmproof.commands.options import Out, Quiet, Run
from swarmproof.records.run_directory import RUNS
lazy from swarmproof.commands.remote import send_down, send_fault, send_heal, show_status
lazy from swarmproof.commands.up import up as run_up


def up(
    targets: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="[TARGET]...",
            help="A plan file, or any of envelope, f00d, websocket_echo, websocket_rpc and raft; default all five.",
        ),
    ] = None,
    links: Annotated[
        bool, typer.Option("--links", help="Proxy all connections, for partitions, toxics and disconnects.")
    ] = False,
    *,
    disks: Annotated[
        bool, typer.Option("--disks", help="Put each node's data on a simulated disk, for power failures.")
    ] = False,
    clocks: Annotated[
        bool, typer.Option("--clocks", help="Give each process its own clock, for clock skew faults.")
    ] = False,
    ack: Annotated[
        str | None, typer.Option("--ack", metavar="FORM", help="The F00D device's acknowledgement: raw or framed.")
    ] = None,
    out: Out = RUNS,
    quiet: Quiet = False,
) -> None:
    """Start targets, print a table of their addresses, and run until Ctrl-C.

    `envelope:9000` sets the port, `raft:5` the number of nodes. `PLAN.toml` starts the targets of a plan.

    Example: `swarmproof up envelope:9000 raft`
    """
    raise typer.Exit(run_up(targets or [], out, quiet=quiet, links=links, disks=disks, clocks=clocks, ack=ack))


def status(
    run: Run = None,
    watch: Annotated[bool, typer.Option("--watch", "-w", help="Refresh every second until Ctrl-C.")] = False,
    as_json: Annotated[bool, typer.Option("--json", help="Print the status as JSON.")] = False,
) -> None:
    """Show the running targets with their pids, roles, terms and active faults.

    Example: `swarmproof status --watch`
    """
    show_status(run, RUNS, watch=watch, as_json=as_json)


def fault(
    kind: Annotated[str, typer.Argument(help="kill, term, pause, partition, link ...: see `swarmproof faults`.")],
    target: Annotated[
        list[str] | None,
        typer.Argument(help="leader, follower, node N, majority, all, or a server's name; then toxics and options."),
    ] = None,
    heal_after: Annotated[
        str | None,
        typer.Option(
            "--restart",
            "--for",
            metavar="TIME",
            help="Restart a stopped process, or end any other fault, after this long; otherwise use `heal`.",
        ),
    ] = None,
    run: Run = None,
) -> None:
    """Inject a fault into a running target.

    Example: `swarmproof fault kill leader --restart 5s`, `swarmproof fault link leader latency=50ms --for 10s`
    """
    raise typer.Exit(send_fault(run, RUNS, kind, " ".join(target or ["leader"]), heal_after))


def heal(
    name: Annotated[str | None, typer.Argument(help="One process, such as n1; by default everything.")] = None,
    run: Run = None,
) -> None:
    """Heal active faults: for example, restart killed processes and resume paused ones.

    Example: `swarmproof heal n1`
    """
    send_heal(run, RUNS, name)


def down(run: Run = None) -> None:
    """Stop the running supervisor and everything that it started.

    Example: `swarmproof down`
    """
    send_down(run, RUNS)
