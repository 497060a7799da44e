"""Incomplete records accuse nobody, a full disk is named, and what is written later on purpose raises no alarm."""

import errno
import json
import os
import shutil
import tarfile
from pathlib import Path
from random import Random
from typing import Any

import msgpack
import pytest

from swarmproof.commands.runs import compare_runs, report_runs
from swarmproof.judge import judge, judge_file
from swarmproof.judge.outages.costs import write_outages
from swarmproof.records.measurements.latency import LatencyLog
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError
from swarmproof.report.outcome import check_path, export
from swarmproof.report.reading import read_contents
from swarmproof.report.text.printer import Printer
from tests.judge.damage import damages, runs
from tests.judge.damage.runs import Real, run_real
from tests.support.truth import cases, store
from tests.support.truth.simulation import START_NS, Simulation, write_run

#: After a process's first request, its files cannot grow by more than a few bytes until its history has failed.
NO_ROOM = """
import resource
from swarmproof.load.tracking.recorder import recorder

LIMITS = resource.getrlimit(resource.RLIMIT_FSIZE)

@locust.events.request.add_listener
def fill_or_free(**_):
    if recorder.run and not any(recorder.run.path.glob(f"stopped.*events+{recorder.process}.*")):
        size = (recorder.run.events_dir / f"{recorder.process}.msgpack").stat().st_size
        resource.setrlimit(resource.RLIMIT_FSIZE, (size + 9, LIMITS[1]))
    else:
        free()

@locust.events.test_stopping.add_listener
def free(**_):
    resource.setrlimit(resource.RLIMIT_FSIZE, LIMITS)
"""
#: Something clears a folder of the run directory shortly before the load ends.
CLEANER = """
from swarmproof.load.tracking.recorder import recorder

@locust.events.test_stopping.add_listener
def clean(**_):
    if recorder.run:
        recorder.run.file(f"{folder}/{{recorder.process}}.msgpack").unlink(missing_ok=True)
"""


def damaged_files(verdict: dict[str, Any]) -> set[str]:
    kinds = "damaged records", "failure of the machine"
    return {one["subject"] for one in verdict["observations"] if one["kind"] in kinds}


def verdict_of(run: Path) -> dict[str, Any]:
    return judge(run, write=False).to_json()


def changed(run: Path, *, load: dict[str, Any] | None = None, **keys: Any) -> Path:
    """Change run.json; None removes a key."""
    info = json.loads((run / "run.json").read_text()) | keys
    info["load"] = {key: value for key, value in (info["load"] | (load or {})).items() if value is not None}
    RunDirectory(run).write_json("run.json", {key: value for key, value in info.items() if value is not None})
    return run


@pytest.fixture
def healthy(tmp_path: Path) -> Path:
    return runs.simulated_run(tmp_path / "run", "set", "raft", 0)


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("workload", ["keys", "set", "list-append"])
@pytest.mark.parametrize(
    ("name", "verdict"),
    [("*s/worker-0.msgpack", "unknown"), ("run.json", "unknown"), ("latency/*", "invalid"), ("faults.*", "invalid")],
)
def test_a_loss_is_proven_unless_the_gap_could_explain_it(
    tmp_path: Path, workload: str, name: str, verdict: str
) -> None:
    run = write_run(tmp_path / "run", Simulation(workload, store.LOSES))
    runs.list_files(run)
    whole = verdict_of(run)
    assert whole["verdict"] == "invalid"
    (path,) = run.glob(name)
    damages.cut(path, Random(0))
    export(run, tmp_path / "export.jsonl")
    for found in (verdict_of(run), judge_file(tmp_path / "export.jsonl").to_json()):
        assert (found["verdict"], damaged_files(found)) == (verdict, {path.relative_to(run).as_posix()})
        if verdict == "invalid":
            assert found["losses"] == whole["losses"]
        else:
            assert (found["losses"]["lost"], found["losses"]["at_least"], found["invalid_keys"]) == (0, True, [])


@pytest.mark.further
def test_report_and_compare_do_not_repeat_a_verdict_that_the_records_no_longer_support(
    healthy: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert check_path(healthy, Printer()) == 0
    copy = shutil.copytree(healthy, healthy.with_name("copy"))
    options: dict[str, Any] = {"html": None, "as_json": True}
    assert compare_runs(healthy, copy, Printer(), **options, limits=["fail_ratio > +1%"]) == 0
    damages.cut_between_records(copy / "events" / "worker-0.msgpack", Random(0))
    capsys.readouterr()
    assert compare_runs(healthy, copy, Printer(), **options, limits=["fail_ratio > +1%"]) == 2
    compared = json.loads(capsys.readouterr().out)
    assert (compared["a"]["verdict"], compared["b"]["verdict"]) == ("valid", "unknown")
    report_runs([copy], Printer(), html=None, as_json=False)
    assert "verdict UNKNOWN" in capsys.readouterr().out
    assert "events/worker-0.msgpack" in (copy / "junit.xml").read_text()


@pytest.mark.further
def test_later_outputs_and_archiving_raise_no_alarm(healthy: Path, tmp_path: Path) -> None:
    run = RunDirectory(healthy)
    write_outages(run)
    runs.list_files(healthy)
    write_outages(run)  # appends to faults.jsonl
    check_path(healthy, Printer())
    export(healthy, None)
    late = LatencyLog(run.latency_dir / "listeners-host-1.msgpack", "listeners-host-1")
    late.append({"clock": [1, 1], "operations": {}, "evidence": {}})
    late.close()
    (run.events_dir / "._worker-0.msgpack").write_bytes(b"\x00\x05\x16\x07")  # as tar adds it on macOS
    with tarfile.open(tmp_path / "run.tar", "w") as archive:
        for path in filter(Path.is_file, healthy.rglob("*")):  # without empty folders
            archive.add(path, path.relative_to(healthy))
    shutil.unpack_archive(tmp_path / "run.tar", tmp_path / "elsewhere")
    verdict = verdict_of(tmp_path / "elsewhere")
    assert (verdict["verdict"], damaged_files(verdict)) == ("valid", set())


@pytest.mark.further
@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("thresholds", {"rate": "> 1000000"}),
        ("invariants", [{"name": "stock", "outcome": "violated", "message": "it returned False"}]),
        ("planned_faults", 9),
    ],
)
@pytest.mark.parametrize("also", [(), ("crc32",)])
def test_an_edit_of_run_json_hides_nothing(healthy: Path, key: str, value: Any, also: tuple[str, ...]) -> None:
    runs.list_files(changed(healthy, **{key: value}))
    info = json.loads((healthy / "run.json").read_text())
    (healthy / "run.json").write_text(json.dumps(info, sort_keys=True))  # the layout does not matter
    before = verdict_of(healthy)
    assert (before["exit_code"] != 0, damaged_files(before)) == (True, set())
    (healthy / "run.json").write_text(json.dumps({one: info[one] for one in info if one not in (key, *also)}))
    after = verdict_of(healthy)
    assert (after["exit_code"], damaged_files(after)) == (2, {"run.json"})


def test_the_run_json_of_another_run_is_noticed(healthy: Path, tmp_path: Path) -> None:
    other = changed(shutil.copytree(healthy, tmp_path / "other"), load={"start_ns": START_NS + 1})
    shutil.copy(other / "run.json", healthy)
    assert damaged_files(verdict_of(healthy)) == {"run.json"}


def test_a_list_without_an_entry_for_run_json_is_accepted(healthy: Path) -> None:
    for name, key in (("records.json", "run"), ("run.json", "crc32")):
        values = json.loads((healthy / name).read_text())
        del values[key]
        (healthy / name).write_text(json.dumps(values))
    assert verdict_of(healthy)["exit_code"] == 0


def test_a_list_of_a_later_release_is_refused(healthy: Path) -> None:
    (healthy / "records.json").write_text('{"format": 2}')
    with pytest.raises(RunDirectoryError, match="upgrade"):
        judge(healthy)


@pytest.fixture
def earlier(healthy: Path) -> Path:
    """A run as the releases without a list left it."""
    (healthy / "records.json").unlink()
    changed(healthy, lists_records=None, load={"role": "master"})
    (healthy / "operations" / "worker-0.msgpack").touch()
    count = sum(sum(row[0]) for row in requests_in(healthy))
    (healthy / "progress.jsonl").write_text(json.dumps({"count": count, "cancelled": 0}) + "\n")
    assert check_path(healthy, Printer()) == 0
    return healthy


def requests_in(run: Path) -> list[Any]:
    (delta,) = damages.read_stream(run / "latency" / "worker-0.msgpack")
    return [row for seconds in delta["operations"].values() for row in seconds.values()]


@pytest.mark.further
@pytest.mark.parametrize(
    ("name", "damage"),
    [
        *(("events/worker-0.msgpack", one) for one in (damages.cut, damages.cut_between_records, damages.delete)),
        *(("latency/worker-0.msgpack", one) for one in (damages.cut, damages.delete)),
        *((name, damages.delete) for name in ("operations/worker-0.msgpack", "run.json")),
        ("faults.jsonl", damages.cut),
    ],
)
def test_a_run_without_a_list_is_compared_with_its_own_counts(earlier: Path, name: str, damage: damages.Damage) -> None:
    damage(earlier / name, Random(0))
    assert read_contents(RunDirectory(earlier)).result.exit_code == 2
    for _ in range(2):  # the first check replaces verdict.json
        assert check_path(earlier, Printer()) == 2
        assert damaged_files(json.loads((earlier / "verdict.json").read_text()))


@pytest.mark.further(keep=2)
@pytest.mark.parametrize(
    ("keys", "load", "kind", "effect"),
    [
        ({}, {"end_ns": None}, "unfinished run", "unknown"),
        ({"end_ns": None, "plan": "raft"}, {}, "unfinished run", "unknown"),
        ({}, {"lost_workers": ["w1"]}, "lost worker", "unknown"),
        ({}, {"returned_workers": ["w1"]}, "returned worker", "noted"),
        ({}, {"dropped": 3}, "generator trouble", "unknown"),
        ({}, {"hub_lag_p99_s": 0.5}, "generator trouble", "unknown"),
        ({}, {"due": 9, "due_tolerance": 2, "issued": 20, "dropped": 0, "unissued": 0}, "surplus arrivals", "noted"),
        ({"final_reads": {"db": {"late": ["n2"], "outdated_nodes": [2]}}}, {}, "incomplete final state", "noted"),
    ],
)
def test_troubles_of_the_run_itself_are_observations(
    healthy: Path, keys: dict[str, Any], load: dict[str, Any], kind: str, effect: str
) -> None:
    verdict = verdict_of(changed(healthy, load={"role": "master", **load}, **keys))
    assert (kind, effect) in {(one["kind"], one["effect"]) for one in verdict["observations"]}
    assert verdict["verdict"] == ("valid" if effect == "noted" else "unknown")


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize(
    "way", [cases.LOCUST, *(pytest.param(way, marks=pytest.mark.extended) for way in (cases.WORKERS, cases.MASTER))]
)
def test_a_writer_stops_at_its_first_error(tmp_path: Path, way: str) -> None:
    code, run = run_real(Real(runs.LEDGER, way), tmp_path, NO_ROOM)
    assert code == 2
    verdict = verdict_of(run)
    assert verdict["summary"] == json.loads((run / "verdict.json").read_text())["summary"]
    assert os.strerror(errno.EFBIG) in verdict["summary"]
    assert all(check["verdict"] == "unknown" for check in verdict["checks"] if check["name"].startswith("ledger"))
    stopped = [run / name for name in damaged_files(verdict) if name.startswith("events/")]
    assert stopped
    for path in stopped:  # whole records, numbered without a hole
        records = damages.read_stream(path)
        assert sum(len(msgpack.packb(record)) for record in damages.as_stored(path)) == path.stat().st_size
        numbers = [record[1] for record in records[1:] if record[0] == 0]
        assert numbers == list(range(1, len(numbers) + 1))


@pytest.mark.extended
@pytest.mark.parametrize(
    ("real", "folder"),
    [
        (Real(runs.LEDGER, cases.LOCUST), "events"),
        (Real(runs.LEDGER, cases.MASTER), "events"),
        (Real("lock", cases.WORKERS), "events"),
        (Real(runs.LEDGER, cases.RUN), "latency"),
    ],
    ids=str,
)
def test_a_file_that_is_removed_during_the_load_is_damage(tmp_path: Path, real: Real, folder: str) -> None:
    code, run = run_real(real, tmp_path, CLEANER.format(folder=folder))
    assert code == 2
    assert {name.partition("/")[0] for name in damaged_files(verdict_of(run))} == {folder}


@pytest.mark.extended
@pytest.mark.parametrize("way", cases.WITHOUT_PLAN)
def test_a_load_test_without_a_verdict_lists_its_files(tmp_path: Path, way: str) -> None:
    code, run = run_real(Real(runs.REQUESTS, way), tmp_path)
    assert (code, (run / "verdict.json").exists(), verdict_of(run)["verdict"]) == (0, False, "valid")
    listed = json.loads((run / "records.json").read_text())["files"]
    sizes = {path.relative_to(run).as_posix(): path.stat().st_size for path in damages.record_files(run)}
    assert {name: entry["size_bytes"] for name, entry in listed.items()}.items() <= sizes.items()
    assert sizes.keys() - listed.keys() == {"run.json", "records.json"}
