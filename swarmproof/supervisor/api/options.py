"""The overrides of `run_plan`, which are the options of `swarmproof run` as Python values."""

import difflib
import json
import os
from collections.abc import Mapping, Sequence
from typing import Annotated, Any, Literal, TypedDict

from pydantic import Field, TypeAdapter, ValidationError

from swarmproof.supervisor.api.errors import OverrideError
from swarmproof.supervisor.plan.errors import PlanError

_Count = Annotated[int, Field(ge=0)]
_Value = str | bool | int | float | os.PathLike[str]


class RunOptions(TypedDict, total=False):
    """None keeps the plan's value. Faults, thresholds and tolerances are added to those of the plan."""

    users: Annotated[int, Field(ge=1)] | None
    spawn_rate: Annotated[float, Field(gt=0)] | None
    run_time: str | float | None
    iterations: Annotated[int, Field(ge=1)] | None
    host: str | None
    rate: str | float | None
    arrivals: str | None
    workers: _Count | Literal["auto"] | None
    kubernetes: Mapping[str, _Value | Sequence[_Value]] | Sequence[str] | None
    expect_workers: _Count | None
    master_bind_host: str | None
    master_bind_port: Annotated[int, Field(ge=1, le=65535)] | None
    seed: _Count | None
    faults: Sequence[str] | None
    thresholds: Sequence[str] | None
    tolerate: Sequence[str] | None
    labels: Mapping[str, str | int] | Sequence[str] | None
    prometheus: str | None
    prometheus_query: Mapping[str, str] | Sequence[str] | None
    prometheus_header: Mapping[str, str] | Sequence[str] | None
    prometheus_ca: str | os.PathLike[str] | None
    split_by: str | None
    claims: str | None
    options: Mapping[str, _Value | Sequence[_Value]] | Sequence[str] | None
    keep_data: bool | None
    private_logs: bool | None
    only_summary: bool | None
    details: bool | None
    out: str | os.PathLike[str] | None
    markdown: str | os.PathLike[str] | None


def check_options(given: Mapping[str, Any]) -> dict[str, Any]:
    """The overrides as JSON values, in the form that the command line gives them. Errors: PlanError."""
    known = list(RunOptions.__annotations__)
    for name in given.keys() - known:
        hint = "".join(f"did you mean {guess!r}? " for guess in difflib.get_close_matches(name, known, n=1))
        raise OverrideError(f"unknown override {name!r}; {hint}the overrides are: {', '.join(known)}")
    values: dict[str, Any] = as_json(given, "the overrides")
    for name, value in values.items():
        try:
            TypeAdapter(RunOptions.__annotations__[name]).validate_json(json.dumps(value), strict=True)
        except ValidationError as error:
            reason = error.errors()[0]["msg"].replace("array", "list").replace("an object", "a dict").lower()
            # Not chained: pydantic quotes the value, which may hold a password.
            raise OverrideError(f"invalid override {name}: {reason}") from None
    for name, unit in (("run_time", "s"), ("rate", "")):
        if isinstance(values.get(name), int | float):
            values[name] = f"{values[name]:.12g}{unit}"
    for table in ("options", "kubernetes", "labels"):
        if isinstance(values.get(table), dict):
            values[table] = [
                f"{name}={json.dumps(one) if isinstance(one, bool) else one}"
                for name, value in values[table].items()
                for one in (value if isinstance(value, list) else [value])
            ]
    for table, separator in (("prometheus_query", "="), ("prometheus_header", ": ")):
        if isinstance(values.get(table), dict):
            values[table] = [separator.join(pair) for pair in values[table].items()]
    return values


def as_json(value: object, what: str) -> Any:
    """A copy with paths as strings, and without the keys whose value is None. Errors: PlanError."""

    def convert(one: object) -> object:
        if isinstance(one, os.PathLike):
            return os.fspath(one)
        if isinstance(one, Mapping):
            return dict(one)
        raise TypeError(f"a value of type {type(one).__name__} is not supported")

    try:
        text = json.dumps(value, default=convert, allow_nan=False)
    except (TypeError, ValueError, RecursionError) as error:
        raise PlanError(f"{what}: {error}") from None
    return json.loads(text, object_pairs_hook=lambda pairs: {key: one for key, one in pairs if one is not None})


def command_line(options: Mapping[str, Any]) -> list[str]:
    """The arguments of `swarmproof run` that are equivalent to checked overrides."""
    words = []
    for name, value in options.items():
        flag = f"--{name.replace('_', '-')}"
        if isinstance(value, list):
            singular = flag if name == "kubernetes" else flag.removesuffix("s")
            words += [word for one in value for word in (singular, one)]
        elif value is not False:
            words += [flag] if value is True else [flag, str(value)]
    return words
