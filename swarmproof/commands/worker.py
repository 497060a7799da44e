"""`swarmproof worker`: generate load for a run on another machine."""

import sys
from functools import partial
from typing import Annotated

import typer

from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.core.cores import usable_cores
lazy from swarmproof.load.fleet.joining.address import MasterAddress
lazy from swarmproof.supervisor.launcher.scenarios import find_locustfiles
lazy from swarmproof.supervisor.launcher.worker_host import WorkerHost


def worker(
    master: Annotated[str, typer.Argument(metavar="HOST[:PORT]", help="The master. The default port is 5557.")],
    arguments: Annotated[
        list[str] | None, typer.Argument(metavar="[-- OPTION ...]", help="Options of Locust or of the script.")
    ] = None,
    *,
    processes: Annotated[
        int, typer.Option(metavar="N", max=256, help="Run N workers on this machine; -1 is one for each core.")
    ] = 1,
    stay: Annotated[bool, typer.Option("--stay", help="After a run, wait for the next one.")] = False,
    locustfile: Annotated[
        str, typer.Option("--locustfile", "-f", metavar="FILE", help="Run this copy of the script; - fetches it.")
    ] = "-",
) -> None:
    """Generate load for a run that was started with --expect-workers. Waits until its master is up.

    With the same SWARMPROOF_FLEET_KEY on both sides, the connection is authenticated and encrypted, and the worker
    gets the script with its modules and data. Without a key it gets only the script.

    Example: `swarmproof worker 10.0.0.5 --processes 4 --stay`
    """
    if processes == -1:
        processes = usable_cores()
    if processes < 1:
        raise TargetError("--processes must be at least 1, or -1 for one worker for each core")
    files = [] if locustfile == "-" else find_locustfiles(locustfile)
    say = partial(print, file=sys.stderr, flush=True)
    WorkerHost(MasterAddress.parse(master), processes, files, arguments or [], say).serve(stays=stay)
