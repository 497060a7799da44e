"""`run.json`: what was run, where, with what; enough to run it again and to judge it later."""

import os
import platform
import socket
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from importlib import metadata
from pathlib import Path
from typing import Any

from swarmproof.faults import power
from swarmproof.faults.schedule import ScheduledFault
from swarmproof.fleet._startup.launch import Launch
from swarmproof.plan._redacted import text_without_secrets
from swarmproof.plan.schema import Plan
from swarmproof.redaction import redact_data
from swarmproof.running.services import start_time_s
from swarmproof.stores.advice import open_advice
from swarmproof.stores.systems import SYSTEMS
from swarmproof.targets.base import Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.own_cluster import OwnCluster
from swarmproof.targets.tables import StoreTable

PACKAGES = ("swarmproof", "locust", "gevent", "msgpack", "websockets", "numpy")


def facts_at_start(
    name: str, plan: Plan, text: str, schedule: Sequence[ScheduledFault], targets: Sequence[Target]
) -> dict[str, Any]:
    """The part of run.json that is known before the load begins."""
    graph = plan._services.graph
    dependencies = graph.dependencies
    in_load_env = {graph.owner(one) for text in plan.load.env.values() for one in graph.references(text, ("load",))}
    facts = {
        "name": name,
        "title": plan.title,
        "plan": plan.model_dump(by_alias=True),
        "plan_text": text_without_secrets(text),
        "arguments": sys.argv[1:],
        "seed": plan.seed,
        "versions": {"python": platform.python_version(), **_versions()},
        "host": {
            "name": socket.gethostname(),
            "system": platform.platform(),
            "machine": platform.machine(),
            "cpus": os.cpu_count(),
        },
        "start_ns": time.monotonic_ns(),
        "start_time": time.time(),
        "targets": [
            {
                "name": target.name,
                "kind": target.kind,
                "address": target.address,
                "start_s": start_time_s(target),
                "protocol": SYSTEMS[target.kind].protocol if target.kind in SYSTEMS else "",
                "cluster": isinstance(target, ClusterTarget),
                "packet_network": target.packet_network is not None,
                "depends_on": list(dependencies.get(target.name, ())),
                "in_load_env": target.name in in_load_env,
                "members": [
                    {"name": member.name, "command": member.process.command, "pid": member.process.pid}
                    for member in target.members
                ],
                **_in_the_stores_terms(target, plan),
            }
            for target in targets
        ],
        "planned_faults": len(schedule),
        "schedule": [{"id": fault.id, "due_s": fault.due_s, "fault": fault.spec.describe()} for fault in schedule],
        "claims": plan.claims,
        "claims_stated": plan.stated_claims is not None,
        "limits": _limits(schedule, targets),
        "thresholds": plan.thresholds,
        "evidence": plan.evidence,
    }
    hidden: dict[str, Any] = redact_data(facts)
    return hidden


def origin_of(file: Path | None, folder: Path | None, launch: Launch) -> dict[str, Any]:
    """What `swarmproof shrink` needs besides the plan to repeat the run."""
    return {
        "file": str(file.absolute()) if file else None,
        "folder": str(folder.resolve()) if folder else None,
        "cwd": os.getcwd(),
        "classes": list(launch.classes),
        "passed": list(launch.passed),
    }


def _limits(schedule: Sequence[ScheduledFault], targets: Sequence[Target]) -> list[str]:
    """What this run cannot check. How a program syncs is unknown only for the user's own."""
    limits = [limit for target in targets for limit in target.limits()]
    programs = [one for one in targets if isinstance(one, OwnCluster) or not isinstance(one, ClusterTarget)]
    own = [member for target in programs for member in target.members]
    if any(member.disk is not None for member in own) and any(fault.spec.kind == power.POWER for fault in schedule):
        limits += power.LIMITS
    return limits


def _in_the_stores_terms(target: Target, plan: Plan) -> dict[str, Any]:
    """What a verdict about it can say beside the finding: its words for operations, and what prevents the loss."""
    tables = [table for table in plan.target if isinstance(table, StoreTable)]
    settings = next((table.settings for table in tables if (table.name or table.kind) == target.name), {})
    names = [member.name for member in target.members]
    advice = open_advice(target.advised(), names, {**plan.load.options, **settings})
    return {name: told for name, told in (("words", dict(target.words)), ("advice", advice)) if told}


def _versions() -> dict[str, str]:
    found: dict[str, str] = {}
    for package in PACKAGES:
        with suppress(metadata.PackageNotFoundError):
            found[package] = metadata.version(package)
    return found
