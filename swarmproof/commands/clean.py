"""`swarmproof clean`: remove what runs have left in an existing cluster."""

import os
from typing import Annotated

import typer

from swarmproof.commands.options import say


def clean(
    *,
    host: Annotated[str, typer.Option("--host", "-H", metavar="URL", help="The cluster URL that the run used.")],
    run: Annotated[
        str | None, typer.Option(metavar="MARK", help="Only this run; its preflight printed the mark.")
    ] = None,
    force: Annotated[bool, typer.Option("--force", help="Include runs that may still be active.")] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="List the runs, and remove nothing.")] = False,
    tls_ca: Annotated[str | None, typer.Option(metavar="FILE", help="Require TLS, and trust these CAs.")] = None,
) -> None:
    """Remove the data of runs that were killed, or used --keep-data, from a cluster. Nothing else is changed.

    Example: `swarmproof clean --host postgres://app@n1,n2,n3/orders`
    """
    from swarmproof.protocols.host import BadHost
    from swarmproof.runtime.errors import TargetError
    from swarmproof.stores.address import PASSWORD_VARIABLE
    from swarmproof.stores.housekeeping import ClusterError, Housekeeper
    from swarmproof.stores.run_notes import RunNote, is_mark

    if run is not None and not is_mark(run):
        raise TargetError("--run takes the eight hex digits that the run's preflight printed")
    try:
        keeper = Housekeeper.at(host, password=os.environ.get(PASSWORD_VARIABLE, ""), tls_ca=tls_ca or "")
        if not keeper.can_remove:
            raise TargetError("swarmproof cannot remove data from this kind of store")
        if run is None and not keeper.can_list:
            raise TargetError("this store cannot list runs; give --run with the mark that the run's preflight printed")
        marks = keeper.marks() if keeper.can_list else {}
        active = {}
        for mark in [run] if run else sorted(marks):
            stored = marks.get(mark)
            if note := RunNote.parse(stored):
                active[mark] = note.why_active()
            elif stored is None and run:  # a crash of the store may have lost the note
                active[mark] = ""
            elif stored is None:
                say(f"{mark}: skipped, because no registered run owns its keys; if it was a run, give --run {mark}")
        for mark, why in sorted(active.items()):
            if why and not force:
                say(f"run {mark}: skipped, because {why}; --force removes it")
            elif dry_run:
                say(f"run {mark}: would be removed")
            else:
                say(f"run {mark}: removed {', '.join(keeper.remove(mark)) or 'nothing'}")
        if not active:
            say("nothing removed: no run is registered. If the store has lost a run's registration, give --run MARK")
    except (BadHost, ClusterError) as error:
        raise TargetError(str(error)) from None
