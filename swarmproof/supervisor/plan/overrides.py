"""Command-line options on top of a plan: they replace its values, are checked by the same rules, and named as typed."""

from argparse import ArgumentTypeError
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from pydantic import ValidationError

from swarmproof.core.labels import checked_labels, parse_labels
from swarmproof.faults.schedule import FaultMistake, parse_fault
from swarmproof.judge.claims import known_claims
from swarmproof.judge.limit_language.limits import ThresholdError, limit_table, split_limits
from swarmproof.judge.observations.tolerances import parse_tolerance
from swarmproof.load.options.table import OPTIONS
from swarmproof.load.startup.plan_options import read_options
from swarmproof.records.periods import parse_duration_s, parse_load_rate
from swarmproof.supervisor.plan.errors import PlacedError, PlanError
from swarmproof.supervisor.plan.fault_table import FaultTable
from swarmproof.supervisor.plan.load_tables import AUTO, KubernetesTable, automatic_workers
from swarmproof.supervisor.plan.prometheus_table import PrometheusTable
from swarmproof.supervisor.plan.schema import Plan
from swarmproof.supervisor.plan.variables import with_variables


class Overrides(NamedTuple):
    """As typed; None = not given."""

    users: int | None = None
    spawn_rate: float | None = None
    run_time: str | None = None
    rate: str | None = None
    workers: int | str | None = None
    seed: int | None = None
    faults: list[str] | None = None
    thresholds: list[str] | None = None
    options: list[str] | None = None
    arrivals: str | None = None
    host: str | None = None
    claims: str | None = None
    private_logs: bool | None = None
    tolerate: list[str] | None = None
    kubernetes: list[str] | None = None
    iterations: int | None = None
    prometheus: str | None = None
    prometheus_query: list[str] | None = None
    prometheus_header: list[str] | None = None
    prometheus_ca: str | None = None
    labels: list[str] | None = None
    split_by: str | None = None


def override(plan: Plan, given: Overrides) -> Plan:
    """The plan with the options applied; faults, thresholds and tolerances are added to its own. Errors: PlanError."""
    load: dict[str, Any] = {}
    for name in ("users", "spawn_rate", "workers", "host", "iterations"):
        if (value := getattr(given, name)) is not None:
            load[name] = value
    if given.run_time is not None:
        load["run_time"] = parsed("-t: ", parse_duration_s, given.run_time)
    if given.rate is not None:
        load |= {"rate": parsed("--rate: ", parse_load_rate, given.rate), "stage": []}
    if given.arrivals is not None:
        if given.arrivals not in (choices := OPTIONS["arrivals"].choices or ()):
            raise PlanError(f"--arrivals {given.arrivals!r} must be {' or '.join(choices)}")
        load["arrivals"] = given.arrivals
    for name, option in OPTIONS.items():
        if option.run and option.is_load_key and (text := getattr(given, name)) is not None:
            if not text:  # to Locust's parser, that is the default
                raise PlanError(f"{option.flag} is empty; give it a value, or leave it out")
            load[name] = parsed(f"{option.flag} ", option.type or str, text)
    if given.options:
        load["options"] = {**plan.load.options, **parsed("", read_options, given.options)}
    if given.kubernetes:
        load["kubernetes"] = _kubernetes(plan.load.kubernetes, given.kubernetes)
    if given.workers == AUTO:
        in_kubernetes = bool(given.kubernetes or plan.load.kubernetes)
        load["workers"] = parsed("--workers ", lambda _: automatic_workers(in_kubernetes=in_kubernetes), AUTO)
    changes: dict[str, Any] = {"load": plan.load.model_copy(update=load)}
    if given.seed is not None:
        changes["seed"] = given.seed
    if given.private_logs:
        changes["private_logs"] = True
    if given.claims is not None:
        if (claims := given.claims.replace("-", " ")) not in known_claims():
            raise PlanError(f"--claims {given.claims!r} must be one of: {', '.join(known_claims())}")
        changes["claims"] = claims
    if given.prometheus or given.prometheus_query or given.prometheus_header or given.prometheus_ca:
        changes["prometheus"] = _prometheus(plan.prometheus, given)
    if given.thresholds:
        changes["thresholds"] = limit_table([*plan.thresholds.items(), *typed_limits(given.thresholds)])
    if labels := given.labels:
        changes["labels"] = parsed("--label: ", lambda _: checked_labels(plan.labels | parse_labels(labels)), "")
    if given.tolerate:
        changes["tolerate"] = [
            *plan.tolerate,
            *(str(parsed("--tolerate ", parse_tolerance, one)) for one in given.tolerate),
        ]
    fitted = [fault.fitted(changes["load"].run_time) for fault in plan.fault]
    changes["fault"] = [*fitted, *(_fault(text) for text in given.faults or ())]
    if changes["load"].needs_class_rate and plan.load.is_built_in and not plan.load.classes:
        raise PlanError("arrivals apply to open-loop load; give it a rate with --rate")
    changed = plan.model_copy(update=changes)
    try:
        changed.load.check_options()
        changed.check_tolerances()
        changed.check_memory_limits()
        changed.check_query_limits()
    except ValueError as error:
        raise PlanError(str(error)) from error
    try:
        changed.check_references()
        changed.check_fault_targets()
    except PlacedError as error:
        raise PlanError(f"--host: {error}") from error
    except FaultMistake as error:
        raise PlanError(f"--fault: {error}") from error
    changed.check_claims()
    return changed


def _kubernetes(table: KubernetesTable | None, settings: Sequence[str]) -> KubernetesTable:
    """`[load.kubernetes]` with each KEY=VALUE applied. Lists and tables are extended. Errors: PlanError."""
    values, keys = table.model_dump() if table else {}, KubernetesTable.model_fields
    for setting in settings:
        key, has_value, value = setting.partition("=")
        if (key := key.replace("-", "_")) not in keys or not has_value:
            raise PlanError(f"--kubernetes {setting!r} must be KEY=VALUE; the keys are: {', '.join(keys)}")
        if isinstance(keys[key].default, list):
            values[key] = [*values.get(key, ()), value]
        elif isinstance(keys[key].default, dict):
            values[key] = {**values.get(key, {}), value.partition("=")[0]: value.partition("=")[2]}
        else:
            values[key] = value
    try:
        return KubernetesTable.model_validate(values)
    except ValidationError as error:
        first = error.errors()[0]
        if first["type"] == "missing":
            raise PlanError(f"workers in Kubernetes also need --kubernetes {first['loc'][0]}=...") from error
        raise PlanError(f"--kubernetes {first['loc'][0]}: {first['msg'].removeprefix('Value error, ')}") from error


def _prometheus(table: PrometheusTable | None, given: Overrides) -> PrometheusTable:
    """`[prometheus]` with its options applied. Queries and headers are added to the plan's. Errors: PlanError."""
    values = table.model_dump() if table else {"headers": {}, "queries": {}}
    for text in given.prometheus_query or ():
        name, has_query, query = text.partition("=")
        if not has_query or "{" in name:
            raise PlanError(f"--prometheus-query {text!r} must be NAME=QUERY, such as 'waiting=sum(pg_pool_waiting)'")
        values["queries"][name.strip()] = query.strip()
    for text in given.prometheus_header or ():
        name, has_value, value = text.partition(":")
        if not has_value:
            raise PlanError("--prometheus-header must be like 'Authorization: Bearer {env.PROMETHEUS_TOKEN}'")
        values["headers"] |= with_variables({name.strip(): value.strip()}, "", "--prometheus-header")
    if given.prometheus:
        values |= with_variables({"url": given.prometheus}, "", "--prometheus")
    if given.prometheus_ca:
        values["ca_file"] = str(Path(given.prometheus_ca).expanduser().resolve())
    if "url" not in values:
        raise PlanError("queries, headers and a CA for Prometheus also need --prometheus URL")
    if not values["queries"]:
        raise PlanError("--prometheus also needs --prometheus-query NAME=QUERY")
    try:
        changed = PrometheusTable.model_validate(values)
        if given.prometheus_ca:
            changed.check_ca(Path())
    except ValidationError as error:  # not chained: pydantic quotes the values
        raise PlanError(f"--prometheus: {error.errors()[0]['msg'].removeprefix('Value error, ')}") from None
    except PlacedError as error:
        raise PlanError(f"--prometheus-ca: {error}") from error
    return changed


def typed_limits(texts: Sequence[str]) -> list[tuple[str, str]]:
    """The figures and bounds of `--threshold`, each of which may have several between semicolons. Errors: PlanError."""
    tables = [parsed("--threshold ", split_limits, text) for text in texts]
    if not all(tables):
        raise PlanError("--threshold is empty; write it like 'p99<50ms'")
    return [limit for table in tables for limit in table.items()]


def parsed[T](prefix: str, parse: Callable[[Any], T], text: str | list[str]) -> T:
    """Errors: PlanError that begins with `prefix`."""
    try:
        return parse(text)
    except (ValueError, ThresholdError, ArgumentTypeError) as error:
        raise PlanError(f"{prefix}{error}") from error


def _fault(text: str) -> FaultTable:
    try:
        return FaultTable.from_spec(parse_fault(text))
    except FaultMistake as error:
        raise PlanError(f"--fault: {error}") from error
    except ValidationError as error:
        raise PlanError(f"--fault {text!r}: {error.errors()[0]['msg']}") from error
