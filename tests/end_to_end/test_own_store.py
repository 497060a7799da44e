"""A user's own class on a store that runs already: `swarmproof run` has its addresses, starts nothing, and judges."""

from collections import Counter
from pathlib import Path

import pytest

from swarmproof.records.histories.operations import read_operations
from swarmproof.records.run_directory import RUN_JSON
from tests.end_to_end.small_user import SMALL_USER, latest, run
from tests.support.processes import ROOT
from tests.support.programs import swarmproof
from tests.users.store.small_store import Node, serving

SMALL_TRANSACTIONS = str(ROOT / "tests" / "users" / "store" / "small_transactions.py")


class Mirror(Node):
    """A second address of the same data."""

    def __init__(self, of: Node) -> None:
        super().__init__()
        self.data, self.lock = of.data, of.lock


@pytest.mark.extended
def test_an_honest_store_is_valid(tmp_path: Path) -> None:
    first = Node()
    with serving(first, Mirror(first)) as host:
        with_login = host.replace("tcp://", "tcp://app:s3cret@")
        code, output = run(with_login, tmp_path, "--workers", "2")
    assert code == 0, output
    keys = {operation.key for operation in read_operations(latest(tmp_path))}
    facts = latest(tmp_path).read_json(RUN_JSON) or {}
    told = [path for path in tmp_path.rglob("*") if path.is_file() and b"s3cret" in path.read_bytes()]
    assert (told, "s3cret" in output) == ([], False)
    assert facts["final_reads"] == {"store": {"keys": len(keys), "nodes": {"n1": len(keys), "n2": len(keys)}}}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        (("--host", "127.0.0.1:1"), "host '127.0.0.1:1' has no URL scheme; write it like tcp://127.0.0.1:7001,"),
        (("--host", "tcp://127.0.0.1:1", "-o", "patient=200"), "argument --patient: 200 is not between 0 and 100"),
    ],
)
def test_what_cannot_be_is_one_sentence(options: tuple[str, ...], sentence: str, tmp_path: Path) -> None:
    done = swarmproof("run", SMALL_USER, "-t", "1s", *options, directory=tmp_path)
    assert done.returncode == 3
    assert done.stderr.startswith(f"error: {sentence}")
    assert done.stderr.count("\n") == 1


@pytest.mark.extended
def test_one_that_loses_acknowledged_writes_is_invalid(tmp_path: Path) -> None:
    with serving(Node(loses=20)) as host:
        code, output = run(host, tmp_path)
    assert code == 1, output
    assert "verdict INVALID" in output


@pytest.mark.extended
def test_writes_that_raise_after_they_were_applied_are_unknown(tmp_path: Path) -> None:
    with serving(Node(raises=20)) as host:
        code, output = run(host, tmp_path, "--threshold=unknown_ratio < 10%")
    assert code == 0, output
    writes = [one for one in read_operations(latest(tmp_path)) if one.op in ("put", "append", "delete")]
    outcomes = Counter(operation.status for operation in writes)
    assert outcomes["info"] > 0
    assert outcomes["fail"] == 0


@pytest.mark.further
@pytest.mark.parametrize(("loses", "code"), [(0, 0), (50, 1)])
def test_a_store_of_transactions_is_judged_by_them(loses: int, code: int, tmp_path: Path) -> None:
    with serving(Node(loses=loses)) as host:
        options = ("-o", "workload=list-append")
        found, output = run(host, tmp_path, *options, locustfile=SMALL_TRANSACTIONS)
    assert found == code, output
    assert ("acknowledged appends are missing" if loses else "acknowledged appends all found") in output
