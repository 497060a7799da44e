"""Every row goes to one user of the whole fleet, in Locust as it is, also when a worker dies."""

import signal
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from tests.locustfiles.runs import free_port, run_locust
from tests.support.processes import Process, ServerProcess, wait_until
from tests.support.programs import LOCUST

SCENARIO = str(Path(__file__).with_name("feed_scenario.py"))
ROWS = 300
USERS = 40


class Fleet:
    """A master and its workers, with a file of ROWS accounts."""

    def __init__(self, folder: Path, stack: ExitStack) -> None:
        self._stack = stack
        self.accounts = folder / "accounts.csv"
        self.accounts.write_text("user\n" + "".join(f"user{number}\n" for number in range(ROWS)))
        self._taken = folder / "taken"
        self._taken.mkdir()
        self._port = str(free_port())

    def start(self, *options: str, **environment: str) -> Process:
        environment = {"ACCOUNTS": str(self.accounts), "TAKEN": str(self._taken)} | environment
        return self._stack.enter_context(closing(LOCUST.start("-f", SCENARIO, *options, env=environment)))

    def master(self, **environment: str) -> Process:
        options = ("--master", "--master-bind-port", self._port, "--headless", "--expect-workers", "2")
        return self.start(*options, "-u", str(USERS), "-r", "100", "--only-summary", **environment)

    def worker(self, **environment: str) -> Process:
        return self.start("--worker", "--master-port", self._port, **environment)

    def taken(self) -> Counter[str]:
        return Counter(row for notes in self._taken.iterdir() for row in notes.read_text().split())

    def by_process(self) -> dict[int, int]:
        return {int(notes.name): len(notes.read_text().split()) for notes in self._taken.iterdir()}


@pytest.fixture
def fleet(tmp_path: Path) -> Iterator[Fleet]:
    with ExitStack() as stack:
        yield Fleet(tmp_path, stack)


def end(master: Process) -> None:
    """By SIGTERM, which gevent hands to Locust: Ctrl-C may reach any greenlet of a Locust without our extension."""
    master.signal(signal.SIGTERM)
    assert master.wait() == 0, master.log()


def test_once_each_row_goes_to_one_user_and_the_end_is_told_once(fleet: Fleet) -> None:
    # Only the master has the file: the workers may be on other machines.
    master = fleet.master()
    workers = [fleet.worker(ACCOUNTS="elsewhere/accounts.csv") for _ in range(2)]
    wait_until(lambda: fleet.taken().total() >= ROWS, "all rows are taken")
    master.wait_for_log("is used up")
    end(master)
    assert fleet.taken() == Counter(f"user{number}" for number in range(ROWS))
    assert len(fleet.by_process()) == 2, "both workers had some"
    logs = "".join(process.log() for process in (master, *workers))
    assert logs.count("is used up") == 1
    assert "Traceback" not in logs


@pytest.mark.extended
def test_no_row_is_given_twice_when_a_worker_dies(fleet: Fleet) -> None:
    master = fleet.master()
    victim, _ = fleet.worker(), fleet.worker()
    wait_until(lambda: fleet.by_process().get(victim.pid, 0) > USERS // 2, "the victim's users have rows")
    victim.signal(signal.SIGKILL)
    master.wait_for_log("is used up")
    end(master)
    taken = fleet.taken()
    assert set(taken.values()) == {1}
    assert len(taken) >= ROWS - USERS, "no more is lost than what the dead worker's users were being given"


@pytest.mark.extended
def test_in_a_circle_every_row_has_its_turn_before_one_comes_again(fleet: Fleet) -> None:
    master = fleet.master(CIRCLE="1", SHUFFLE="1")
    for _ in range(2):
        fleet.worker()
    wait_until(lambda: fleet.taken().total() > 3 * ROWS, "three rounds")
    end(master)
    times = fleet.taken()
    assert len(times) == ROWS
    # A user that is stopped may have been given a row which it did not come to note.
    assert max(times.values()) - min(times.values()) <= 2


def test_a_file_that_cannot_be_read_ends_the_run_before_it_begins(fleet: Fleet) -> None:
    fleet.accounts.write_text("user,user\nann,bob\n")
    alone = fleet.start("--headless", "-t", "1s")
    assert alone.wait() != 0
    assert "line 1: columns 1 and 2 have the same name" in alone.log()
    assert "Traceback" not in alone.log()


@pytest.mark.extended
def test_a_row_that_was_given_is_used_though_its_user_ends(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """One of eight lanes comes to the end of the file first; the others still wait for their answers."""
    accounts = tmp_path / "accounts.csv"
    accounts.write_text("user\n" + "".join(f"user{number}\n" for number in range(ROWS)))
    monkeypatch.setenv("ACCOUNTS", str(accounts))
    scenario = str(Path(__file__).with_name("lanes_scenario.py"))
    with ServerProcess("envelope") as server:
        host = f"tcp://127.0.0.1:{server.address[1]}"
        result = run_locust(scenario, tmp_path, "--host", host, "--depth", "8", users=1, seconds=3)
    assert result.errors == {}
    assert result.requests("echo") == ROWS
