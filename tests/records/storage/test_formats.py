"""Each record carries its format version. Without one it is version 1, and a newer one is refused."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from swarmproof.core.network.addresses import Host
from swarmproof.judge import VALID, check_history, judge
from swarmproof.judge.files import judge_file
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.jsonl import read_jsonl
from swarmproof.records.histories.ledgers import DECLARE, LEDGER, LedgerLog, Reading
from swarmproof.records.histories.operations import OK, HistoryError
from swarmproof.records.histories.writers import Writer, record_writer, written_in
from swarmproof.records.run.existing_clusters import KEEP, ExistingCluster, read_clusters, write_clusters
from swarmproof.records.run.fault_logs import Excerpt, LogLine, read_excerpts, write_excerpts
from swarmproof.records.run.resources import Reading as Usage
from swarmproof.records.run.resources import ResourceReader, Sample, append_samples
from swarmproof.records.run.traffic import Traffic, read_traffic, write_traffic
from swarmproof.records.run_directory import RUN_JSON, RunDirectory, RunDirectoryError
from swarmproof.report.outcome import export
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.search.shrink.finding import read_finding
from tests.judge.synthetic import simulate, write_run

S = 1_000_000_000
NEWER = r"has format 2\b"
WRITER = Writer("Orders", Host("tcp", [("127.0.0.1", 7001)], ""), built_in=True)

READERS: dict[str, Callable[[RunDirectory], Any]] = {
    "traffic.json": read_traffic,
    "clusters.json": read_clusters,
    "resources.jsonl": lambda run: ResourceReader(run, S).read(),
    "fault-logs/1.json": lambda run: read_excerpts(run, 1),
    "writers/worker-1.jsonl": lambda run: [one.writer for one in written_in(run) if one.writer],
}


@pytest.fixture
def run(tmp_path: Path) -> RunDirectory:
    history = simulate(3, seconds=0.2, kills_s=(), start_ns=S)
    run = write_run(tmp_path, history, start_ns=S)
    write_traffic(run, Traffic(S, 2 * S, []))
    write_clusters(run, [ExistingCluster(WRITER, "orders", "mark", KEEP)])
    append_samples(run, [Sample(S, 2 * S, {"app": Usage(0.5)})])
    write_excerpts(run, 1, [Excerpt("app", "nodes/app/log", [LogLine(S, "started")], [], [])])
    for client in {one.client for one in history}:
        record_writer(run, "worker-1", client, WRITER)
    return run


def set_version(path: Path, version: object) -> None:
    """Rewrite each version in the file; None removes them."""
    lines = path.read_text().splitlines() if path.suffix == ".jsonl" else [path.read_text()]
    seen = []

    def change(found: dict[str, Any]) -> dict[str, Any]:
        if "format" in found:
            seen.append(found.pop("format"))
            found |= {} if version is None else {"format": version}
        return found

    values = [json.loads(line, object_hook=change) for line in lines]
    assert set(seen) == {1}
    path.write_text("".join(json.dumps(value) + "\n" for value in values if value))


@pytest.mark.parametrize("name", READERS)
def test_a_file_without_a_version_is_read_as_version_one(run: RunDirectory, name: str) -> None:
    stamped = READERS[name](run)
    set_version(run.file(name), None)
    assert stamped
    assert READERS[name](run) == stamped


@pytest.mark.parametrize("name", READERS)
def test_a_newer_file_is_refused_by_its_reader_the_judge_and_the_report(run: RunDirectory, name: str) -> None:
    set_version(run.file(name), 2)
    with pytest.raises((RunDirectoryError, HistoryError, ValueError), match=NEWER):
        READERS[name](run)
    for use in (judge, read_contents):
        with pytest.raises(RunDirectoryError, match=f"{name} {NEWER}"):
            use(run)
    assert not run.file("verdict.json").exists()


@pytest.mark.parametrize("version", [2, 0, "1", True, 1.5, None])
def test_run_json_is_refused_if_it_names_another_version(run: RunDirectory, version: object) -> None:
    run.update_json(RUN_JSON, {"format": version})
    with pytest.raises(RunDirectoryError, match="format"):
        judge(run)


def test_the_header_of_an_export_has_a_version(run: RunDirectory, tmp_path: Path) -> None:
    old, new = tmp_path / "old.jsonl", tmp_path / "new.jsonl"
    for file, version in ((old, None), (new, 2)):
        export(run.path, file)
        set_version(file, version)
    assert judge_file(old).verdict == VALID
    for check in (judge_file, lambda file: check_history(read_jsonl(file))):
        with pytest.raises(HistoryError, match=NEWER):
            check(new)


@pytest.mark.parametrize("declared", [None, {}, {"format": 4}], ids=["written", "without", "newer"])
def test_a_ledger_has_a_version_that_its_export_keeps(tmp_path: Path, declared: dict[str, int] | None) -> None:
    run, file = RunDirectory.create(tmp_path, "ledger"), tmp_path / "history.jsonl"
    run.events_dir.mkdir()
    ledger = LedgerLog(EventLog(run.events_dir / "worker-1.msgpack", "worker-1"), "orders")
    if declared is None:
        ledger.declare()
    else:
        ledger.log.complete(ledger.log.invoke(0, LEDGER, DECLARE, "orders", declared, final=True), OK)
    ledger.end_write(ledger.begin_write(1, "a"), "a", OK)
    ledger.proof("a")
    ledger.end_read(ledger.begin_read(), ["a"], Reading())
    ledger.log.close()
    if declared:
        with pytest.raises(HistoryError, match="has format 4"):
            judge(run)
        return
    export(run.path, file)
    assert judge(run).check("ledger orders").verdict == judge_file(file).check("ledger orders").verdict == VALID
    if declared is None:
        header, *events = file.read_text().splitlines(keepends=True)
        file.write_text(header + "".join(events).replace('"format":3', '"format":4'))
        with pytest.raises(HistoryError, match="has format 4"):
            judge_file(file)


def test_a_newer_summary_of_a_search_is_refused(tmp_path: Path) -> None:
    (tmp_path / "summary.json").write_text('{"format": 2, "worst_run": "001"}')
    with pytest.raises(RunDirectoryError, match=NEWER):
        read_finding(tmp_path, None)
