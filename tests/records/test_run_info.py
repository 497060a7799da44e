"""run.json through its type: the stored format, updates, and values of the wrong type."""

import copy
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from types import NoneType, UnionType
from typing import Annotated, Any, Union, get_args, get_origin

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.core.redaction.known import forget, remember_secret
from swarmproof.judge import UNKNOWN, VALID, judge
from swarmproof.judge.files import judge_file
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import RunInfo, read_run_info, update_load_info, update_run_info
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError
from swarmproof.records.storage.json_record import JsonRecord
from swarmproof.report.comparison.comparing import differences, identity
from swarmproof.report.junit import render_junit
from swarmproof.report.outcome import export
from swarmproof.report.reading import read_contents
from swarmproof.report.text.console import report_lines
from swarmproof.supervisor.plan.schema import PlanError, parse_plan
from tests.judge.synthetic import simulate, write_run
from tests.report.made import render_html

S = 1_000_000_000
#: A healthy run in the stored format, written out so that it does not depend on the types under test.
STORED: dict[str, Any] = json.loads((Path(__file__).parent / "run_info.json").read_text())
#: Values that may have another type than in `STORED`.
LOOSE = re.compile(r"(plan|host|load\.errors\[0\]\.(type|operation)|plan\.fault\[0\]\..*)")

JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=3),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(st.text(max_size=3), inner, max_size=2),
    max_leaves=4,
)


def values_of(kind: Any) -> st.SearchStrategy[Any]:
    """Values of a field's type, in the form in which they are read back."""
    origin, parts = get_origin(kind), get_args(kind)
    if origin is Annotated:
        return values_of(parts[0])
    if origin in (Union, UnionType):
        return st.one_of([values_of(part) for part in parts if part is not NoneType])
    if origin is Mapping:
        return st.dictionaries(st.text(max_size=3), values_of(parts[1]), max_size=2)
    if origin is Sequence:
        return st.lists(values_of(parts[0]), max_size=2).map(tuple)
    if origin is tuple:
        return st.tuples(*map(values_of, parts))
    if kind is not Any and issubclass(kind, JsonRecord):
        return fields_of(kind).map(lambda fields: kind(**fields))
    return {int: st.integers(-(2**62), 2**62), float: st.floats(-1e18, 1e18), bool: st.booleans()}.get(kind, st.text())


def fields_of(kind: type[JsonRecord]) -> st.SearchStrategy[dict[str, Any]]:
    return st.fixed_dictionaries({}, optional={name: values_of(one) for name, one in kind.__annotations__.items()})


def places(value: Any, path: str = "", steps: tuple[Any, ...] = ()) -> Iterator[tuple[str, tuple[Any, ...], Any]]:
    """Every value in a JSON document: its path as `damaged` writes it, the keys that lead to it, and itself."""
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    for step, item in items:
        inner = f"{path}[{step}]" if isinstance(value, list) else f"{path}.{step}".lstrip(".")
        yield inner, (*steps, step), item
        yield from places(item, inner, (*steps, step))


def replaced(steps: Sequence[Any], value: Any) -> dict[str, Any]:
    parent = whole = copy.deepcopy(STORED)
    for step in steps[:-1]:
        parent = parent[step]
    parent[steps[-1]] = value
    return whole


def store(run: RunDirectory, whole: Any) -> None:
    run.file(RUN_JSON).write_text(json.dumps(whole))


@pytest.fixture(scope="module")
def run(tmp_path_factory: pytest.TempPathFactory) -> RunDirectory:
    history = simulate(3, seconds=0.2, kills_s=(), start_ns=S)
    return write_run(tmp_path_factory.mktemp("runs"), history, start_ns=S)


@settings(max_examples=20)
@given(fields_of(RunInfo))
def test_what_is_written_is_read_back(fields: dict[str, Any]) -> None:
    stored = json.loads(json.dumps(RunInfo(**fields).to_json()))
    read = RunInfo.from_json(stored)
    assert list(stored) == list(fields)
    assert {name: getattr(read, name) for name in fields} == fields
    assert read.damaged == []


def test_none_is_stored_as_null_only_where_releases_did() -> None:
    assert LoadInfo(host=None, unread_p99_s=None, aborted="").to_json() == {"host": None, "aborted": ""}
    assert LoadInfo.from_json({"host": None, "dropped": None}).damaged == ["dropped"]
    with pytest.raises(TypeError, match="hots"):
        LoadInfo(hots="x")  # type: ignore[call-arg]


def test_an_update_keeps_unknown_and_damaged_keys(tmp_path: Path) -> None:
    run = RunDirectory(tmp_path)
    store(run, {"later": [1], "seed": "x", "load": {"users": 2, "later": {"a": None}, "dropped": "x"}})
    assert update_load_info(run, LoadInfo(end_ns=7)).users == 2
    update_run_info(run, RunInfo(interrupted=True))
    load = {"users": 2, "later": {"a": None}, "dropped": "x", "end_ns": 7}
    assert run.read_json(RUN_JSON) == {"later": [1], "seed": "x", "load": load, "interrupted": True}
    assert read_run_info(run).damaged == ["seed", "load.dropped"]


@pytest.mark.parametrize("number", [float("nan"), float("inf"), 10**400, True])
def test_a_number_that_cannot_be_compared_or_printed_is_damage(number: float) -> None:
    assert LoadInfo.from_json({"hub_lag_p99_s": number}).damaged == ["hub_lag_p99_s"]


@pytest.mark.extended
def test_no_value_of_the_wrong_type_leaves_a_run_valid(run: RunDirectory) -> None:
    store(run, STORED)
    assert judge(run, write=False).verdict == VALID
    for path, steps, value in places(STORED):
        if not LOOSE.fullmatch(path):
            store(run, replaced(steps, 7 if isinstance(value, str) else "x"))
            verdict = judge(run, write=False)
            assert verdict.verdict == UNKNOWN, path
            assert verdict.check("records").evidence["damaged"] == [path]


@pytest.mark.extended
@settings(max_examples=40)
@given(st.sampled_from([steps for _, steps, _ in places(STORED)]), JSON)
def test_any_value_at_any_place_is_judged_and_reported(run: RunDirectory, steps: tuple[Any, ...], value: Any) -> None:
    store(run, replaced(steps, value))
    verdict = judge(run)
    assert verdict.verdict != VALID or not read_run_info(run).damaged
    contents = read_contents(run)
    assert all([report_lines(contents), render_html(contents), render_junit(contents), identity(contents)])
    assert not list(differences(contents, contents))


@pytest.mark.further
def test_a_file_without_an_object_is_damaged(run: RunDirectory) -> None:
    store(run, [STORED])
    with pytest.raises(RunDirectoryError, match=RUN_JSON):
        read_run_info(run)
    verdict = judge(run, write=False)
    assert (verdict.verdict, list(verdict.check("records").evidence["damaged_files"])) == (UNKNOWN, [RUN_JSON])


@pytest.mark.further
def test_damage_reaches_an_export_and_is_found_in_its_header(run: RunDirectory, tmp_path: Path) -> None:
    file = tmp_path / "history.jsonl"
    store(run, replaced(["load", "lost_workers"], "w1"))
    export(run.path, file)
    assert judge_file(file).check("records").verdict == UNKNOWN

    store(run, STORED)
    export(run.path, file)
    assert judge_file(file).verdict == VALID
    file.write_text(file.read_text().replace('"harness_problems":[]', '"harness_problems":"lost"'))
    assert judge_file(file).verdict == UNKNOWN


def test_a_plan_with_a_bound_that_is_no_number_is_refused() -> None:
    plan = '[load]\nlocustfile = "envelope"\n[[target]]\nkind = "envelope"\n[evidence]\nrecovery_within_s = '
    assert parse_plan(plan + "inf", "plan.toml").evidence == {"recovery_within_s": float("inf")}
    with pytest.raises(PlanError, match="recovery_within_s"):
        parse_plan(plan + '"5s"', "plan.toml")


def test_an_unchanged_run_json_is_read_without_the_secrets_that_are_known_by_then(tmp_path):
    run, secret = RunDirectory(tmp_path), "kq7Zr2xW9pLm4Tv8"
    run.write_json("run.json", {"title": f"with {secret}", "limits": []})
    try:
        for _ in range(2):
            found = run.read_json("run.json")
            assert (found["title"], found["limits"]) == (f"with {secret}", [])
            found["limits"].append("a change by one reader")
        remember_secret(secret)
        assert run.read_json("run.json")["title"] == "with ***"
    finally:
        forget()
