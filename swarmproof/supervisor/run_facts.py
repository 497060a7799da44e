"""The supervisor's first part of run.json: the plan, the machine and the targets, enough to repeat the run."""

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

from swarmproof.core.redaction import redact_data
from swarmproof.faults.schedule import ScheduledFault
from swarmproof.load.startup.launch import Launch
from swarmproof.records.run.invocation import Invocation, Way
from swarmproof.records.run.run_info import (
    AdviceInfo,
    EvidenceBounds,
    Machine,
    MemberInfo,
    Origin,
    PlannedFault,
    RunInfo,
    StoredPlan,
    TargetInfo,
)
from swarmproof.supervisor.plan.redacted import format_without_secrets, text_without_secrets
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.plan.toml import parse_toml
from swarmproof.supervisor.request import RunRequest
from swarmproof.supervisor.services import start_time_s
from swarmproof.targets.base import Member, Target
from swarmproof.targets.cluster import ClusterTarget
from swarmproof.targets.stores.advice import open_advice
from swarmproof.targets.stores.systems import SYSTEMS
from swarmproof.targets.tables import StoreTable
lazy from swarmproof.faults.kinds import power
lazy from swarmproof.targets.own_cluster import OwnCluster

PACKAGES = ("swarmproof", "locust", "gevent", "msgpack", "websockets", "numpy")


def facts_at_start(
    name: str, plan: Plan, text: str, schedule: Sequence[ScheduledFault], targets: Sequence[Target]
) -> dict[str, Any]:
    """Return the part of run.json that is known before the load begins, without secrets. `text` is the plan's file."""
    unstored: dict[str, Any] = {"prometheus": {"headers"} if plan.prometheus else True}
    info = RunInfo(
        name=name,
        title=plan.title,
        plan=StoredPlan.from_json(plan.model_dump(by_alias=True, exclude=unstored)),
        plan_text=text_without_secrets(text),
        arguments=sys.argv[1:],
        seed=plan.seed,
        versions={"python": platform.python_version(), **_versions()},
        host=Machine(
            name=socket.gethostname(), system=platform.platform(), machine=platform.machine(), cpus=os.cpu_count()
        ),
        start_ns=time.monotonic_ns(),
        start_time=time.time(),
        targets=_describe_targets(plan, targets),
        planned_faults=len(schedule),
        schedule=[PlannedFault(id=fault.id, due_s=fault.due_s, fault=fault.spec.describe()) for fault in schedule],
        claims=plan.claims,
        claims_stated=plan.stated_claims is not None,
        limits=limits(schedule, targets),
        thresholds=plan.thresholds,
        tolerate=plan.tolerate,
        labels=plan.labels,
        evidence=EvidenceBounds.from_json(plan.evidence),
    )
    hidden: dict[str, Any] = redact_data(info.to_json())
    return hidden


def origin_of(file: Path | None, folder: Path | None, launch: Launch) -> dict[str, Any]:
    """Return `origin` of run.json: what `swarmproof shrink` needs besides the plan to repeat the run."""
    return Origin(
        file=str(file.absolute()) if file else None,
        folder=str(folder.resolve()) if folder else None,
        cwd=os.getcwd(),
        classes=launch.classes,
        passed=launch.passed,
    ).to_json()


def invocation_of(request: RunRequest) -> Invocation:
    """Return the supervisor's part of `invocation` of run.json."""
    invocation, launch = request.invocation, request.launch
    if launch.is_main_job:
        invocation = Invocation(way=Way.MAIN_JOB.value, is_plan_stored=True)
    return (invocation | Invocation(expected_workers=launch.expect_workers)).without_empty()


def stored_plan_text(request: RunRequest) -> str:
    """Return the plan as it was written, for a file in the run directory. Its relative paths keep their meaning."""
    values = parse_toml(request.text, "plan") | {"folder": str((request.beside or Path()).resolve())}
    return format_without_secrets(values, None)


def _describe_targets(plan: Plan, targets: Sequence[Target]) -> list[TargetInfo]:
    graph = plan.services.graph
    uneven = {table.name or table.kind: table.why_uneven() for table in plan.target}
    return [
        TargetInfo(
            name=target.name,
            kind=target.kind,
            address=target.address,
            start_s=start_time_s(target),
            protocol=SYSTEMS[target.kind].protocol if target.kind in SYSTEMS else "",
            cluster=isinstance(target, ClusterTarget),
            is_standalone=target.kind in SYSTEMS and SYSTEMS[target.kind].is_standalone,
            packet_network=target.packet_network is not None,
            depends_on=list(graph.dependencies.get(target.name, ())),
            in_load_env=target.name in plan.targets_in_load_env,
            members=list(map(_describe_member, target.members)),
        )
        | _words_and_advice(target, plan)
        | _published(target)
        | (TargetInfo(split_folders=split) if (split := target.split_folders()) else TargetInfo())
        | _entrances(target)
        | (TargetInfo(is_relayed=True) if target.is_relayed() else TargetInfo())
        | _shared(target)
        | (TargetInfo() if (why := uneven.get(target.name)) is None else TargetInfo(uneven_load=why))
        for target in targets
    ]


def targets_at_end(described: Sequence[TargetInfo], targets: Sequence[Target]) -> list[TargetInfo]:
    """Return the descriptions from the start, with the addresses that have since led to each, or to other pods too."""
    return [
        info | _scaled(info, target) | _entrances(target, info.entrances or ()) | _shared(target)
        for info, target in zip(described, targets, strict=True)
    ]


def _entrances(target: Target, earlier: Sequence[str] = ()) -> TargetInfo:
    current = target.load_entrances()
    return TargetInfo() if current is None else TargetInfo(entrances=list(dict.fromkeys([*earlier, *current])))


def _describe_member(member: Member) -> MemberInfo:
    return MemberInfo(name=member.name, command=member.process.command, pid=member.process.pid)


def _scaled(at_start: TargetInfo, target: Target) -> TargetInfo:
    """The members of a target whose scale has changed, including the added ones."""
    if not any(member.scaled_ns for member in target.members):
        return TargetInfo()
    known = {member.name: member for member in at_start.members}
    return TargetInfo(
        members=[
            known.get(member.name, _describe_member(member)) | MemberInfo(scaled_ns=member.scaled_ns)
            for member in target.members
            if member.process.starts
        ]
    )


def _shared(target: Target) -> TargetInfo:
    return TargetInfo(shared_entrances=shared) if (shared := target.shared_entrances()) else TargetInfo()


def _published(target: Target) -> TargetInfo:
    addresses = [address for found in target.published_addresses().values() for address in found]
    return TargetInfo(published=addresses) if addresses else TargetInfo()


def limits(schedule: Sequence[ScheduledFault], targets: Sequence[Target]) -> list[str]:
    """Describe what this run cannot check. The power fault's limits matter only for the user's own programs."""
    limits = [limit for target in targets for limit in target.limits()]
    programs = [one for one in targets if isinstance(one, OwnCluster) or not isinstance(one, ClusterTarget)]
    own = [member for target in programs for member in target.members]
    if any(member.disk is not None for member in own) and any(fault.spec.kind == power.POWER for fault in schedule):
        limits += power.LIMITS
    return limits


def _words_and_advice(target: Target, plan: Plan) -> TargetInfo:
    """Return what a verdict uses to explain a finding: the store's names for operations, and its remedies."""
    tables = [table for table in plan.target if isinstance(table, StoreTable)]
    settings = next((table.settings for table in tables if (table.name or table.kind) == target.name), {})
    names = [member.name for member in target.members]
    advice = open_advice(target.advised(), names, {**plan.load.options, **settings})
    remedies = {finding: AdviceInfo.from_json(one) for finding, one in advice.items()}
    return TargetInfo(words=target.words, advice=remedies).without_empty()


def _versions() -> dict[str, str]:
    found: dict[str, str] = {}
    for package in PACKAGES:
        with suppress(metadata.PackageNotFoundError):
            found[package] = metadata.version(package)
    return found
