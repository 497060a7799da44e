"""A run calls the overrides of `finish_workloads` and `read_everything`, and uses what they return."""

from pathlib import Path
from typing import Any

import pytest

from swarmproof.records.run_directory import RUN_JSON
from tests.end_to_end.small_user import latest, run
from tests.users.store.small_store import Node, serving

LOCUSTFILE = """
from pathlib import Path
from tests.users.store import small_transactions, small_user

def note(*words):
    with Path(__file__).with_name("calls").open("a") as file:
        print(*words, file=file)

class Zebra({base}):
    @classmethod
    def finish_workloads(cls, environment, names):
        note("finish", *names)
        return {finish}

    @classmethod
    def read_everything(cls, environment, keys, log):
        note("keys")
        return {read}
{more}
"""
FINISH = "super().finish_workloads(environment, names)"
READ = "super().read_everything(environment, keys, log)"


def run_with(folder: Path, workload: str, loses: int = 0, **parts: str) -> tuple[int, set[str], list[dict[str, Any]]]:
    """The exit code, the calls that the overrides noted, and the entries of `final_reads`."""
    base = "small_user.Small" if workload == "keys" else "small_transactions.SmallTransactions"
    parts = {"base": base, "finish": FINISH, "read": READ, "more": "", **parts}
    (folder / "own.py").write_text(LOCUSTFILE.format(**parts))
    with serving(Node(loses=loses)) as host:
        code, _ = run(host, folder, "-t", "2s", "-o", f"workload={workload}", locustfile="own.py")
    reads = (latest(folder).read_json(RUN_JSON) or {})["final_reads"]
    return code, set((folder / "calls").read_text().splitlines()), list(reads.values())


@pytest.mark.extended
@pytest.mark.parametrize(
    ("workload", "loses", "call"),
    [("list-append", 50, "finish list-append"), ("keys", 0, "keys")],
)
def test_an_override_is_called_and_super_reads_everything(workload: str, loses: int, call: str, tmp_path: Path) -> None:
    code, calls, (reads,) = run_with(tmp_path, workload, loses)
    assert (code, calls) == (1 if loses else 0, {call})
    assert reads["nodes"]["n1"] == reads["keys"] > 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("workload", "parts", "problem"),
    [
        ("list-append", {"finish": f"{FINISH} or 'the export failed'"}, "the export failed"),
        ("list-append", {"finish": "''"}, None),
        ("keys", {"read": "{'problem': 'no replica'}"}, "no replica"),
        ("keys", {"read": "{'nodes': {'n1': len(keys)}}"}, None),
    ],
)
def test_an_override_that_fails_or_reads_nothing_gives_no_valid_run(
    workload: str, parts: dict[str, str], problem: str | None, tmp_path: Path
) -> None:
    code, _, (reads,) = run_with(tmp_path, workload, 0, **parts)
    assert (code, reads.get("problem")) == (2, problem)


@pytest.mark.extended
def test_the_override_also_applies_to_other_classes_that_use_the_same_data(tmp_path: Path) -> None:
    more = "class Antelope(small_transactions.SmallTransactions): pass"
    code, calls, (reads, *_) = run_with(tmp_path, "list-append", more=more)
    assert (code, calls) == (0, {"finish list-append"})
    assert reads["nodes"]["n1"] == reads["keys"] > 0
