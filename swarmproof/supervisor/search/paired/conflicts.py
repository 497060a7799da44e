"""Why two plans cannot run side by side."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from swarmproof.faults.kinds.commands import COMMAND
from swarmproof.load.startup.plan_options import key_of
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.outside import LOCAL_HOSTS, addresses_in, assigned_ports, load_addresses
from swarmproof.supervisor.search.paired.builds import Build
from swarmproof.supervisor.search.variants import BasePlan

STORED_RUNS: Final = (
    "run each with `swarmproof run`, adding --out before and --out after, "
    "and then `swarmproof compare before/latest after/latest`"
)
#: The options that name one file or port, which both runs would use.
_OF_ONE_RUN: Final = ("csv", "json_file", "logfile", "junit_xml", "metrics_port", "performance_report")
_PROBED_PORT: Final = re.compile(r"http:(\d+)")


def refusal(why: str) -> PlanError:
    return PlanError(f"the builds cannot run side by side: {why}. To compare them one after the other, {STORED_RUNS}")


def check_side_by_side(base: Build, new: Build) -> None:
    """Raise PlanError if one run would disturb the other."""
    for flag in (*_options_of_one_run(base.base), *_options_of_one_run(new.base)):
        raise PlanError(f"{flag} does not work with `compare`: both runs would use it; each has its own directory")
    for why in (*_reaching_both(base.base), *_reaching_both(new.base)):
        raise refusal(why)
    held = dict(_held(base.base))
    for thing, remedy in _held(new.base):
        if thing in held:
            raise refusal(f"both use {thing}; {remedy}")


def starts_servers(plan: BasePlan) -> bool:
    return any(table.outside_address is None for table in plan.plan.target)


def _options_of_one_run(plan: BasePlan) -> Iterator[str]:
    passed = (word.partition("=")[0][2:] for word in plan.launch.get("passed", ()) if word.startswith("--"))
    given = set(map(key_of, (*passed, *plan.plan.load.options)))
    return (f"--{name.replace('_', '-')}" for name in _OF_ONE_RUN if name in given)


def _reaching_both(plan: BasePlan) -> Iterator[str]:
    if plan.plan.load.kubernetes:
        yield "workers in Kubernetes cannot follow a common start"
    if any(fault.kind == COMMAND for fault in plan.plan.fault):
        yield "a fault of kind `command` may reach both"


def _held(plan: BasePlan) -> Iterator[tuple[str, str]]:
    """Yield what a run needs for itself, each with the way to avoid that.

    Compose projects, and namespaces that are made from manifests, get their own names and ports in each run.
    """
    tables = plan.resolved.tables
    ports: set[int] = set()
    removals: dict[int, str] = {}
    for table in tables:
        if not table.has_inner_ports and table.kind != "compose":
            for port in assigned_ports([table]):
                key = "port" if getattr(table, "port", None) == port else "ports"
                removals[port] = f"remove the key `{key}` from [[target]], so that each build gets a free port"
        keys = table.model_dump(include={"ready", "host", "data", "cwd", "disk", "context", "namespace"})
        if table.kind == "command":
            named = addresses_in(f"{keys['ready']} {keys['host'] or ''}")
            ports |= {one.port for one in named if one.host in LOCAL_HOSTS and one.port}
            ports |= {int(found[1]) for found in [_PROBED_PORT.fullmatch(keys["ready"])] if found}
            if keys["data"] and not keys["disk"]:  # a simulated disk has a copy
                yield f"the folder {Path(keys['cwd'] or '', keys['data']).resolve()}", "use {data} without `data`"
        if keys.get("namespace"):
            yield f"the namespace {keys['namespace']} of {keys['context']}", "give each its own, or use `manifests`"
    if starts_servers(plan):
        ports |= {one.port for one in load_addresses(plan.plan) if one.host in LOCAL_HOSTS and one.port}
    for port in sorted({*ports, *removals}):
        also = ", and write {port} for its number elsewhere" * (port in ports)
        yield f"port {port}", removals[port] + also if port in removals else "use {port}, which is a free one"
