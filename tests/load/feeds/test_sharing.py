"""The questions of workers and the master's answers, when some of them get lost."""

from pathlib import Path
from typing import Any

import gevent
import pytest

from swarmproof.load.feeds import sharing
from swarmproof.load.feeds.rows import FileFormat, Rows
from swarmproof.load.feeds.sharing import Asker, Supply


class Wire:
    """A worker's runner whose master answers at once; every message whose number is in `lost` does not arrive."""

    state = "running"
    greenlet = ()

    def __init__(self, supply: Supply, lost: set[int]) -> None:
        self._supply = supply
        self._lost = lost
        self._sent = 0
        self.asker: Asker

    def send_message(self, _: str, data: dict[str, Any]) -> None:
        self._sent += 1
        rows = self._supply.answer("worker", data["number"], data["count"])
        if self._sent not in self._lost:
            gevent.spawn(self.asker.on_rows, data["number"], rows)


def supply_of(folder: Path, count: int) -> Supply:
    path = folder / "a.csv"
    path.write_text("n\n" + "".join(f"{number}\n" for number in range(count)))
    return Supply("a.csv", Rows(path, FileFormat()), shuffle=False, circle=False)


def asker_of(supply: Supply, lost: set[int]) -> Asker:
    wire: Any = Wire(supply, lost)
    wire.asker = Asker("a.csv", wire)
    asker: Asker = wire.asker
    return asker


def test_an_answer_that_is_lost_is_given_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sharing, "ASK_AGAIN_S", 0.01)
    asker = asker_of(supply_of(tmp_path, 10), lost={1, 2, 4})
    users = [gevent.spawn(asker.take, 1) for _ in range(12)]
    gevent.joinall(users, timeout=10, raise_error=True)
    taken = [row for user in users for row in user.value]
    assert sorted(taken) == [b'{"n":"%d"}' % number for number in range(10)]
    assert asker.take(1) == []


def test_the_row_of_a_user_that_was_stopped_goes_to_the_next(tmp_path: Path) -> None:
    asker = asker_of(supply_of(tmp_path, 2), lost=set())
    stopped = gevent.spawn(asker.take, 1)
    gevent.sleep(0)
    stopped.kill()
    assert asker.take(1) + asker.take(1) == [b'{"n":"0"}', b'{"n":"1"}']


def test_a_master_that_knows_nothing_of_the_file_is_told(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sharing, "ASK_AGAIN_S", 0.01)
    monkeypatch.setattr(sharing, "GIVE_UP_S", 0.05)
    asker = asker_of(supply_of(tmp_path, 2), lost=set(range(1_000)))
    with pytest.raises(ValueError, match=r"the master gives no rows of a\.csv: it needs the locustfile"):
        asker.take(1)


def test_a_worker_that_is_cut_off_waits_for_its_rows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sharing, "ASK_AGAIN_S", 0.01)
    monkeypatch.setattr(sharing, "GIVE_UP_S", 0.01)
    monkeypatch.setattr(Wire, "last_heartbeat_timestamp", 1.0, raising=False)
    assert asker_of(supply_of(tmp_path, 2), lost=set(range(6))).take(1) == [b'{"n":"0"}']


def test_a_listener_that_blocks_the_heartbeats_gets_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sharing, "ASK_AGAIN_S", 0.01)
    monkeypatch.setattr(sharing, "GIVE_UP_S", 0.01)
    monkeypatch.setattr(Wire, "last_heartbeat_timestamp", 1.0, raising=False)
    monkeypatch.setattr(Wire, "greenlet", [gevent.getcurrent()])
    with pytest.raises(ValueError, match="gives no rows"):
        asker_of(supply_of(tmp_path, 2), lost=set(range(1_000))).take(1)


def test_a_user_that_gets_no_row_during_the_stop_is_stopped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Wire, "state", "cleanup")
    asker = asker_of(supply_of(tmp_path, 2), lost={2})
    assert asker.take(1) == [b'{"n":"0"}']
    monkeypatch.setattr(sharing, "ASK_AGAIN_S", 0.01)
    assert isinstance(gevent.spawn(asker.take, 1).get(), gevent.GreenletExit)
