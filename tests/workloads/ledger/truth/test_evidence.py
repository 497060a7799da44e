"""No conclusion without evidence: ledgers and invariants against the table of `shop.py`."""

import json
import os
import sqlite3
import sys
from collections import defaultdict
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pytest

from swarmproof.targets.runtime.sockets.ports import free_ports
from tests.support.processes import ROOT, Process
from tests.support.programs import LOCUST
from tests.support.truth.expected import check_named
from tests.support.truth.harness import DEADLINE_S
from tests.workloads.ledger.truth.cases import INVALID, UNKNOWN, VALID
from tests.workloads.ledger.truth.shop_cases import CASES, UNDECIDED, WRITES

pytestmark = pytest.mark.extended

HERE = Path(__file__).parent
Outcome = tuple[dict[str, Any], dict[str, list[str]]]


@contextmanager
def shop_in(folder: Path) -> Iterator[str]:
    with closing(Process([sys.executable, str(HERE / "shop.py"), str(folder)])) as server:
        yield f"http://127.0.0.1:{int(server.read_line())}"


def run(folder: Path, locustfile: str, *options: str, **variables: str) -> Outcome:
    """Return the verdict, and the refs in each table."""
    path = os.pathsep.join(filter(None, [str(ROOT), os.environ.get("PYTHONPATH")]))
    with shop_in(folder) as host:
        arguments = ["-f", str(HERE / locustfile), "--headless", "-H", host, *options]
        environment = os.environ | {"PYTHONPATH": path, "no_proxy": "127.0.0.1"} | variables
        done = LOCUST.run(*arguments, cwd=folder, env=environment, timeout=2 * DEADLINE_S, text=False)
    verdict = folder / "runs" / "latest" / "verdict.json"
    assert verdict.exists(), done.stderr.decode()
    tables = defaultdict(list)
    with closing(sqlite3.connect(folder / "rows.db")) as database:
        for name, ref in database.execute("SELECT name, ref FROM rows"):
            tables[name].append(ref)
    return json.loads(verdict.read_text()), tables


def kinds_in(verdict: dict[str, Any], subject: str) -> tuple[str, ...]:
    return tuple(one["kind"] for one in verdict["observations"] if one["subject"] == subject)


@pytest.fixture(scope="module")
def ledgers(tmp_path_factory: pytest.TempPathFactory) -> Outcome:
    tolerances = ["--tolerate=stale{stale-tolerated}", "--tolerate=late{late-tolerated}"]
    return run(tmp_path_factory.mktemp("shop"), "shop_users.py", *tolerances)


def test_a_larger_total_shows_a_page_whatever_the_order_of_the_writes(ledgers: Outcome) -> None:
    assert f"a total of {WRITES}" in check_named(ledgers[0], "ledger first-ten")["reason"]


@pytest.mark.parametrize("name", CASES)
def test_a_ledger_agrees_with_its_table(ledgers: Outcome, name: str) -> None:
    (verdict, tables), case = ledgers, CASES[name]
    check = check_named(verdict, f"ledger {name}")
    evidence, rows = check["evidence"], tables[name]
    assert check["verdict"] == case.verdict, check["reason"]
    is_noted = evidence["indeterminate"] and not case.follows and case.observed != UNDECIDED
    assert kinds_in(verdict, name) == case.observed + ("indeterminate writes",) * bool(is_noted) or not case.is_seen
    if case.follows:
        assert {*evidence["orphan_refs"]} == {*rows} - {*tables[case.follows]}
    elif not case.is_seen:
        assert (evidence["acknowledged"], evidence["indeterminate"]) == (0, WRITES)
        assert "ref.acknowledge()" in check["reason"] or name == "expired"
    elif case.writes in ("lossy", "moved-lossy", "keeps-ten", "form-lost", "multi-lost", "renamed-lost"):
        assert (evidence["acknowledged"], evidence["lost"]) == (WRITES, WRITES - len(rows))
    elif case.writes in ("plain", "busy", "moved", "declines", "queued", "auth"):
        assert (evidence["acknowledged"], evidence["retries"]) == (len(rows), WRITES * (case.client == "rpc"))
        assert not evidence["lost"]


def test_only_the_path_of_a_redirect_is_recorded(ledgers: Outcome) -> None:
    assert "(POST /form-declined/form-to-login -> 303 to /auth/login)" in json.dumps(ledgers[0])


def test_rows_of_others_are_only_mentioned(ledgers: Outcome) -> None:
    verdict, tables = ledgers
    assert any(
        line.startswith(f"{tables['shared'].count('other')} new rows in shared") for line in verdict["not_checked"]
    )


def with_workers(workers: int) -> list[str]:
    port = str(free_ports(1)[0])
    ports = ["--master-bind-host", "127.0.0.1", "--master-bind-port", port, "--master-port", port]
    return ["--processes", str(workers), *ports] if workers else []


@pytest.mark.extended
@pytest.mark.parametrize(("worker", "lost"), [("dies", 1), ("blocks", 0)])
def test_a_silent_worker_leaves_only_invariants_with_variables_unknown(tmp_path: Path, worker: str, lost: int) -> None:
    verdict, tables = run(tmp_path, "shop_last_worker.py", "-u1", *with_workers(1), WORKER=worker)
    assert tables["orders"][:10] == [str(number) for number in range(10)]
    names = ("only placed orders", "all placed orders", "no orders")
    assert [check_named(verdict, f"invariant {name}")["verdict"] for name in names] == [UNKNOWN, UNKNOWN, INVALID]
    assert check_named(verdict, "generator")["evidence"]["lost_workers"] == lost


def invariants_in(folder: Path, writes: str, workers: int, stop_s: float = 0) -> dict[str, str]:
    options = with_workers(workers)
    verdict, tables = run(folder, "shop_invariants.py", "-u2", "-r2", *options, WRITES=writes, STOP_S=str(stop_s))
    assert bool(tables["orders"]) == (writes == "plain")
    found = {
        one["evidence"]["invariant"]: one["verdict"] for one in verdict["checks"] if "invariant" in one["evidence"]
    }
    assert INVALID not in found.values()
    return found


@pytest.mark.extended
@pytest.mark.parametrize("stop_s", [pytest.param(0, marks=pytest.mark.extended), 1.5])
def test_an_invariant_that_reads_the_state_of_workers_is_unknown(tmp_path: Path, stop_s: float) -> None:
    """Locust's master listens for only half a second after it has told the workers to quit."""
    found = invariants_in(tmp_path, "plain", workers=2, stop_s=stop_s)
    assert found == {name: UNKNOWN if name.startswith("blind") else VALID for name in found}


@pytest.mark.extended
@pytest.mark.parametrize(
    ("writes", "workers", "expected"), [("closed", 0, UNKNOWN), ("plain", 0, VALID), ("", 2, VALID)]
)
def test_an_invariant_holds_unless_every_write_failed(tmp_path: Path, writes: str, workers: int, expected: str) -> None:
    found = invariants_in(tmp_path, writes, workers)
    del found["blind setup"]
    assert {*found.values()} == {expected}
