"""An invariant holds only on the application's real state, and stays valid where that state is right."""

import json
import re
import sys
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from swarmproof.records.histories.events import read_events
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import RunDirectory
from tests.support.processes import Process
from tests.support.real_runs import real_run
from tests.support.truth.renaming import SEED_VARIABLE, Renaming
from tests.workloads.invariants.words import WORDS

pytestmark = pytest.mark.further

HERE = Path(__file__).parent
EXTENDED = pytest.mark.extended


class Run(NamedTuple):
    verdict: dict[str, Any]
    #: The server's log.
    served: list[dict[str, Any]]

    @property
    def invariants(self) -> dict[str, str]:
        checks = self.verdict["checks"]
        return {one["evidence"]["invariant"]: one["verdict"] for one in checks if "invariant" in one["evidence"]}

    @property
    def kinds(self) -> set[str]:
        return {one["kind"] for one in self.verdict["observations"]}

    def requests_to(self, path: str) -> list[dict[str, Any]]:
        return [one for one in self.served if one["path"] == path]

    def assert_verdicts_as_named(self) -> None:
        assert self.invariants
        assert {name: found for name, found in self.invariants.items() if found != name.split()[0]} == {}


def run(folder: Path, locustfile: str, *, workers: int = 0, target: str = "", seed: int | None = None) -> Run:
    rename, script = Renaming(WORDS, seed), folder / locustfile
    script.write_text(re.sub(r'"[^"\n]*"', lambda text: rename(text[0]), (HERE / locustfile).read_text()))
    log = folder / "served.jsonl"
    env = {"DATABASE": str(folder / "script.db"), "TARGET": rename(target)}
    variables = {} if seed is None else {SEED_VARIABLE: str(seed)}
    with closing(Process([sys.executable, str(HERE / "server.py"), str(log)], env=variables)) as server:
        host = f"http://127.0.0.1:{int(server.read_line())}"
        result = real_run(folder, script, "-H", host, command="locust", users=3, rate=None, workers=workers, env=env)
    return Run(result.verdict, [json.loads(line) for line in log.read_text().splitlines()])


@pytest.fixture(scope="module")
def reading(tmp_path_factory: pytest.TempPathFactory) -> Run:
    return run(tmp_path_factory.mktemp("reading"), "reading_users.py")


def test_an_error_page_decides_only_if_the_invariant_expects_it(reading: Run) -> None:
    assert {one["status"] for one in reading.served} >= {302, 400, 401, 403, 404}
    reading.assert_verdicts_as_named()


def test_every_instance_is_asked(reading: Run) -> None:
    for name, path in (("invalid instance", "/instances/one"), ("invalid two requests", "/requests/two")):
        stocks = [one["stock"] for one in reading.requests_to(path)]
        assert (stocks[0], min(stocks), reading.invariants[name]) == (1, -1, "invalid")
    assert {one["stock"] for one in reading.requests_to("/instances/healthy")} == {1}
    assert reading.invariants["valid instances"] == "valid"


def test_an_invariant_that_writes_runs_once(reading: Run) -> None:
    assert [len(reading.requests_to(path)) for path in ("/once", "/once-more", "/status/409")] == [1, 1, 1]
    omitted = {name for name in reading.invariants if any(repr(name) in one for one in reading.verdict["not_checked"])}
    assert omitted == {"valid remembers", "valid other session", "valid sql", "valid limited"}


@pytest.mark.extended
def test_other_words_give_the_same_verdicts(tmp_path: Path) -> None:
    run(tmp_path, "reading_users.py", seed=1).assert_verdicts_as_named()


#: The path of the writes, the number of workers, and whether the server accepts them.
WRITES = [
    ("private", 0, False),
    ("closed", 1, False),
    ("status/409", 0, False),
    ("status/200", 0, True),
    ("form", 0, True),
    ("register", 0, True),
    ("buy", 1, True),
    ("checkout", 0, True),
]


@pytest.mark.parametrize(
    ("target", "workers", "is_stored", "seed"),
    [
        pytest.param("gate", 0, False, 1, marks=pytest.mark.extended),
        *(pytest.param(*case, None if number % 2 else number, marks=EXTENDED) for number, case in enumerate(WRITES)),
    ],
)
def test_writes_that_are_turned_away_test_nothing(
    tmp_path: Path, target: str, workers: int, is_stored: bool, seed: int | None
) -> None:
    done = run(tmp_path, "writing_users.py", workers=workers, target=f"/{target}", seed=seed)
    assert {line["path"] for line in done.served if line["method"] == "POST"} == {f"/{target}", "/session", "/away"}
    assert set(done.invariants.values()) == {"valid" if is_stored else "unknown"}
    assert done.verdict["exit_code"] == (0 if is_stored else 2)
    assert ("untested invariants" in done.kinds) != is_stored
    records = RunDirectory(tmp_path / "runs" / "latest")
    effects = read_run_info(records).load_effects
    assert effects
    assert (len(effects.setup), effects.has_changed_pages) == (3, target == "buy")
    assert len(set(effects.addresses.values())) == 2
    diverted = LatencyStore.load(records).evidence.diverted.keys() - effects.setup
    assert len(diverted) == (9 if done.requests_to(f"/{target}")[0]["status"] == 302 else 0)


@pytest.mark.extended
def test_the_baseline_only_gets_named_pages_and_joins_no_block(tmp_path: Path) -> None:
    done = run(tmp_path, "ledger_users.py")
    last_write = max(at for at, line in enumerate(done.served) if line["path"] == "/status/400")
    others = [(line["method"], line["path"]) for line in done.served[:last_write] if line["path"] != "/status/400"]
    assert others == [("GET", "/sales")]
    writes = [event for event in read_events(RunDirectory(tmp_path / "runs" / "latest")) if event.what == "write"]
    writes.sort(key=lambda event: event.call_ns)
    assert [event.status for event in writes[:6]] == ["fail"] * 6


@pytest.mark.extended
def test_state_of_workers_in_objects_of_libraries_is_unknown(tmp_path: Path) -> None:
    done = run(tmp_path, "state_users.py", workers=1)
    assert done.requests_to("/form")
    done.assert_verdicts_as_named()
    assert "worker-only state" in done.kinds
    assert "untested invariants" not in done.kinds


@pytest.mark.extended
def test_without_workers_the_same_invariants_see_the_state(tmp_path: Path) -> None:
    found = run(tmp_path, "state_users.py").invariants
    assert found == {name: "invalid" if name.startswith(("unknown", "invalid")) else "valid" for name in found}
