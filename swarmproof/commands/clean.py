"""`swarmproof clean`: remove what runs have left in an existing cluster."""

import os
from pathlib import Path
from typing import Annotated

import typer

from swarmproof.commands.options import say
from swarmproof.targets.runtime.errors import TargetError
lazy from swarmproof.protocols.host import BadHost
lazy from swarmproof.systems.kubernetes.leftovers import Cleaner
lazy from swarmproof.targets.kubernetes_api import Cluster
lazy from swarmproof.targets.stores.address import PASSWORD_VARIABLE
lazy from swarmproof.targets.stores.housekeeping import ClusterError, Housekeeper
lazy from swarmproof.targets.stores.run_notes import RunNote, is_mark


def clean(
    *,
    host: Annotated[
        str | None, typer.Option("--host", "-H", metavar="URL", help="The cluster URL that the run used.")
    ] = None,
    context: Annotated[
        str | None, typer.Option(metavar="NAME", help="Instead of --host: the Kubernetes context to clean.")
    ] = None,
    namespace: Annotated[str | None, typer.Option(metavar="NAME", help="With --context: only this namespace.")] = None,
    kubeconfig: Annotated[
        Path | None, typer.Option(metavar="FILE", help="With --context. Default: $KUBECONFIG, or ~/.kube/config.")
    ] = None,
    run: Annotated[
        str | None, typer.Option(metavar="ID", help="Only this run; its preflight printed the identifier.")
    ] = None,
    force: Annotated[bool, typer.Option("--force", help="Include runs that may still be active.")] = False,
    dry_run: Annotated[bool, typer.Option("--dry-run", help="List the runs, and remove nothing.")] = False,
    tls_ca: Annotated[str | None, typer.Option(metavar="FILE", help="Require TLS, and trust these CAs.")] = None,
) -> None:
    """Remove the data of runs that were killed, or used --keep-data, from a cluster. Nothing else is changed.

    Examples: `swarmproof clean --host postgres://app@n1,n2,n3/orders`, `swarmproof clean --context staging`
    """
    if (host is None) == (context is None):
        raise TargetError("give either --host URL for a store, or --context NAME for Kubernetes")
    if host is not None:
        if namespace is not None or kubeconfig is not None:
            raise TargetError("--namespace and --kubeconfig apply only with --context")
        _clean_store(host, run, tls_ca, force=force, dry_run=dry_run)
        return
    if tls_ca is not None:
        raise TargetError("--tls-ca applies only with --host")
    if "" in (namespace, run):  # an unset variable must not select everything
        raise TargetError("--namespace and --run need a value")
    if force and run is None:
        raise TargetError("others may be using the cluster, so --force needs --run ID; --dry-run lists the runs")
    Cleaner(Cluster(context or "", kubeconfig), say, only=run or "", force=force, dry_run=dry_run).clean(namespace)


def _clean_store(host: str, run: str | None, tls_ca: str | None, *, force: bool, dry_run: bool) -> None:
    if run is not None and not is_mark(run):
        raise TargetError("--run takes the eight hex digits that the run's preflight printed")
    try:
        keeper = Housekeeper.at(host, password=os.environ.get(PASSWORD_VARIABLE, ""), tls_ca=tls_ca or "")
        if not keeper.can_remove:
            raise TargetError("swarmproof cannot remove data from this kind of store")
        if run is None and not keeper.can_list:
            raise TargetError("this store cannot list runs; give --run with the id that the run's preflight printed")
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
            say("nothing removed: no run is registered. If the store has lost a run's registration, give --run ID")
    except (BadHost, ClusterError) as error:
        raise TargetError(str(error)) from None
