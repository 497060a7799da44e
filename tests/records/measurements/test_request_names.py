"""The limit on request names, in one process and where the records of many are added up."""

from collections import Counter

import pytest

from swarmproof.load.tracking.recorder import Recorder
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.request_names import OTHER_MESSAGES, OTHER_NAMES, RequestNames


def test_names_up_to_the_limit_are_kept_and_a_name_never_changes_its_row() -> None:
    warned: list[str] = []
    names = RequestNames(200, on_fold=warned.append)
    urls = [f"/items/{number}" for number in range(1_000)]
    for _ in range(2):
        assert [names.row("GET", url)[1] for url in urls] == urls[:200] + [OTHER_NAMES] * 800
    assert warned == ["GET /items/200"]


def test_a_flood_of_ids_displaces_neither_another_page_nor_the_name_in_a_threshold() -> None:
    names = RequestNames(10, ["GET /v1/items/500", "/v1/items/600"])
    for number in range(100):
        names.row("GET", f"/v1/items/{number}")
    for name in ("/v1/checkout", "/v1/items/500", "/v1/items/600"):
        assert names.row("GET", name) == ("GET", name)


@pytest.mark.parametrize(
    ("kind", "name"), [("GET", "/{}"), ("{}", "/"), ("GET", "{} login"), ("GET", "{} (other names)")]
)
def test_rows_are_bounded_whatever_varies(kind: str, name: str) -> None:
    names = RequestNames(10, ["login"])
    words = [str(number).translate(str.maketrans("0123456789", "abcdefghij")) for number in range(500)]
    rows = {names.row(kind.format(word), name.format(word)) for word in words}
    assert len(rows) <= 36
    assert all(names.row(*row) == row for row in rows)


def test_tokens_do_not_make_names_distinct() -> None:
    names = RequestNames(10)
    rows = Counter(names.operation("GET", f"/a?access_token=x{number}") for number in range(50))
    assert rows == {"GET /a?access_token=***": 50}


@pytest.mark.parametrize("limit", [10, None])
def test_a_fleet_is_limited_too_unless_its_records_state_no_limit(limit: int | None) -> None:
    store = LatencyStore()
    for worker in range(100):
        recorder = Recorder()
        recorder.names = RequestNames(limit, ["/items/99"])
        recorder.evidence.intervals.add(f"ws tick {worker}")
        recorder.latency.record(f"ws tick {worker}", 0, 0, 900_000_000)
        recorder.latency.record(f"ws /items/{worker}", 0, 0, 1_000_000)
        store.add(recorder.flush())
    assert len(store.operations()) == (23 if limit else 200)
    assert store.summary("ws /items/99").count == 1
    assert store.summary(f"ws {OTHER_MESSAGES}").count == (90 if limit else 0)
    assert (store.summary().count, store.summary().max_us) == (100, 1_000)
