"""A mount within a copied folder is not shared with it. A verdict that this may explain says so."""

import pytest

from swarmproof.judge import judge
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog
from swarmproof.systems.compose.files.definition import Definition
from swarmproof.systems.compose.files.isolation import split_folders
from tests.judge.synthetic import write_run
from tests.targets.compose_models import bind, model


@pytest.mark.parametrize(("second", "is_split"), [("uploads/receipts", True), ("uploads", False), ("other", False)])
def test_the_verdict_on_a_reader_that_finds_nothing_names_a_split_folder(tmp_path, second, is_split):
    mounts = [bind(tmp_path / "uploads"), bind(tmp_path / second, target="/second")]
    split = list(split_folders(Definition(model({"volumes": mounts}), tmp_path, {})))
    run = write_run(tmp_path, [], facts={"targets": [{"name": "compose", "kind": "compose", "split_folders": split}]})
    run.events_dir.mkdir(exist_ok=True)
    log = EventLog(run.events_dir / "reader.msgpack", "reader")
    ledger = LedgerLog(log, "files")
    ledger.declare()
    ledger.end_write(ledger.begin_write(1, "a"), "a", "ok")
    ledger.proof("a", error="the reader found no acknowledged write")
    log.close()
    verdict = judge(run)
    check, folder = verdict.check("ledger files"), str(tmp_path / second)
    assert (check.verdict, folder in check.reason.partition("; ")[0]) == ("unknown", is_split), check.reason
    assert any(folder in phrase for phrase in verdict.not_checked) == is_split
