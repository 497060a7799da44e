"""Reads an invalid run back into a plan that can be run again: with its options, its faults and its secrets."""

import os
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from pydantic import TypeAdapter

from swarmproof.core.redaction import redact_data
from swarmproof.faults.schedule import FaultSpec, build_schedule, parse_fault
from swarmproof.faults.scheduling.engine import FIRST_LIVE_ID
from swarmproof.records.run.run_info import Origin, RunInfo, StoredPlan
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory, RunDirectoryError
from swarmproof.records.storage.formats import SUMMARY_FORMAT
from swarmproof.report.contents import BROKEN, Contents
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.api.execution import open_plan
from swarmproof.supervisor.api.options import as_json
from swarmproof.supervisor.api.result import CheckResult
from swarmproof.supervisor.launcher.scenarios import find_locustfiles, scenario_names
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.redacted import newly_redacted, restore_from
from swarmproof.supervisor.plan.schema import SUFFIX, parse_plan
from swarmproof.supervisor.plan.toml import dump_toml, parse_toml
from swarmproof.supervisor.search.summary import SUMMARY_JSON
from swarmproof.supervisor.search.variants import BasePlan, dump, with_changes
from swarmproof.supervisor.search.violations import violations_of


@dataclass(frozen=True)
class InvalidRun:
    """`faults`: each injection by itself, by time. `suspect`: the place of the one nearest to the counterexample."""

    base: BasePlan
    kind: str
    faults: tuple[FaultSpec, ...]
    run_time_s: float
    suspect: int | None


def read_finding(path: Path, plan_file: Path | None) -> InvalidRun:
    """Errors: RunDirectoryError, PlanError."""
    contents = read_contents(RunDirectory.open(_worst_run_in(path)))
    if contents.verdict.get("verdict") != "invalid":
        raise PlanError(f"only an invalid run can be shrunk, and {path} is {contents.result.headline}")
    if damaged := contents.info.damaged:
        raise RunDirectoryError(f"the {RUN_JSON} of {path} is damaged: invalid value for {damaged[0]}")
    if not contents.info.plan_text:
        raise PlanError(f"{path} was not started from a plan; repeat it with `swarmproof run`, and shrink that run")
    if plan_file is not None and not plan_file.is_file():
        raise PlanError(f"there is no plan file {plan_file}")
    try:
        base = _base_plan(contents, plan_file)
        kind, check = next(iter(violations_of(TypeAdapter(list[CheckResult]).validate_python(contents.checks)).items()))
        span = contents.latency.span()
        faults = dict(sorted(_injections(contents, base), key=lambda one: one[1].at_s or 0))
        example = check.counterexample or {}
        nearest = (example.get("fault") or {}).get("id")
        suspect = list(faults).index(nearest) if nearest in faults else None
        return InvalidRun(base, kind, tuple(faults.values()), span.end_s - span.begin_s, suspect)
    except PlanError:
        raise
    except (*BROKEN, StopIteration) as error:
        raise RunDirectoryError(f"the {RUN_JSON} or {VERDICT_JSON} of {path} is damaged") from error


def _worst_run_in(path: Path) -> Path:
    """The folder of a series stands for its worst run."""
    summary = RunDirectory(path).read_json(SUMMARY_JSON) if path.is_dir() else None
    SUMMARY_FORMAT.check(summary, path / SUMMARY_JSON)
    name = summary.get("worst_run") if isinstance(summary, dict) else None
    return path / name if isinstance(name, str) else path


def _base_plan(contents: Contents, given: Path | None) -> BasePlan:
    info, stored = contents.info, contents.info.stored_plan
    if not stored.load.locustfile:
        raise ValueError("the stored plan is incomplete")
    origin = info.origin or _origin_of_old_run(info)
    file = given or (Path(origin.file) if origin.file else None)
    values, missing = restore_from(parse_toml(info.plan_text or "", RUN_JSON), file)
    folder = origin.folder
    if file is not None and file.suffix == SUFFIX and file.is_file() and (given or not folder):
        _, _, _, beside = open_plan(str(file))
        folder = str(beside.resolve()) if beside else folder
    elif file is not None and (given or not folder):
        folder = str(file.resolve().parent)
    _refuse_redacted(missing)
    is_built_in = stored.load.locustfile in scenario_names()
    if folder or (origin.cwd and not is_built_in):
        values["folder"] = folder or origin.cwd
    if not os.path.isdir(values.get("folder", ".")):
        raise PlanError(f"the plan's folder {values['folder']} is gone; name the plan's file with --plan")
    written = parse_plan(dump_toml(values), RUN_JSON)
    ran = (
        stored | StoredPlan(claims=(stored.claims if info.claims_stated else None) or written.stated_claims)
    ).to_json()
    restored, values = values, with_changes(values, redact_data(dump(written)), ran)
    values["load"]["locustfile"] = _located(values["load"]["locustfile"], values.get("folder"), origin.cwd)
    # The stored plan has what the run took from Locust's settings. Those of today must not add a host.
    launch = {"classes": list(origin.classes), "passed": origin.passed_without_outputs(), "from_settings": {}}
    _refuse_redacted(newly_redacted(restored, values | {"arguments": launch["passed"]}))
    plan = parse_plan(dump_toml(values), RUN_JSON)
    find_locustfiles(plan.load.locustfile, plan.folder_from(None))
    return BasePlan(info.name or "plan", values, plan, file, launch).with_its_network()


def _origin_of_old_run(info: RunInfo) -> Origin:
    """Earlier releases recorded only the command line, which is right in the directory where it was typed."""
    names = (word for word in info.arguments if word.endswith((SUFFIX, ".py")) and os.path.isfile(word))
    return Origin(file=next(names, None))


def _located(locustfiles: str, folder: str | None, cwd: str | None) -> str:
    """A run also finds locustfiles in its working directory, which need not be ours."""
    names = [name.strip() for name in locustfiles.split(",")]
    elsewhere = {
        name: os.path.join(cwd, name)
        for name in names
        if cwd and name not in scenario_names() and not os.path.exists(os.path.join(folder or "", name))
    }
    return ",".join(elsewhere.get(name, name) for name in names)


def _refuse_redacted(keys: list[str]) -> None:
    if keys:
        raise PlanError(
            f"the run used a secret in {', '.join(keys)}, which it did not store; name its plan file with --plan, or, "
            "if the secret was on the command line, put it into the plan as {env.NAME} and run that"
        )


def _injections(contents: Contents, base: BasePlan) -> Iterator[tuple[int, FaultSpec]]:
    """The faults that were attempted, by number: those of the plan, of --fault, and those injected by hand."""
    specs = base.plan.faults()
    for table in map(dict, contents.info.stored_plan.fault[len(specs) :]):
        every = table.get("every") and f"{table['every'][0]}s ± {table['every'][1]}s"
        specs.append(FaultTable.model_validate(as_json(table | {"every": every}, "fault")).spec())
    due = {one.id: one for one in build_schedule(specs, base.plan.seed, base.plan.load.run_time)}
    for record in contents.faults:
        if record.id in due and (record.chosen or record.took_effect):
            spec = due[record.id].spec
            at_s = record.elapsed_s if spec.after_operations else due[record.id].due_s
            yield record.id, replace(spec, at_s=at_s, every_s=None, jitter_s=0.0, count=None, after_operations=None)
        elif (
            record.id >= FIRST_LIVE_ID
            and not record.is_scheduled_load
            and record.took_effect
            and contents.fault_at_s(record) >= 0
        ):
            spec = parse_fault(f"{record.kind} {record.target} {record.how} @{contents.fault_at_s(record):.1f}s")
            ended_s = contents.elapsed_s(record.healed_ns) if record.healed_ns else None
            yield record.id, replace(spec, heal_after_s=ended_s and round(max(0.1, ended_s - (spec.at_s or 0)), 1))
