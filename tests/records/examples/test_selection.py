"""A rare reason is kept among frequent ones, and the examples of a run are bounded."""

import string
import uuid
from random import Random

import pytest

from swarmproof.records.clock import read_clock
from swarmproof.records.examples.exchange import Exchange
from swarmproof.records.examples.selection import Selection
from swarmproof.records.examples.slowest import read_slowest, slow_batches
from swarmproof.records.examples.stored import MAX_EXAMPLES, MAX_LASTING, Example, read_examples
from swarmproof.records.examples.writer import ExampleWriter
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.watch.log_index import LogIndex


def name(random):
    return "".join(random.choices(string.ascii_letters, k=8))


FREQUENT = {
    "the same": lambda random: ("GET /a", "pool exhausted"),
    "ids": lambda random: ("GET /a", f"code 1001 trace {uuid.UUID(int=random.getrandbits(128))}"),
    "numbers": lambda random: ("GET /a", f"wanted {random.randrange(99)} have {random.randrange(99)}"),
    "names": lambda random: ("GET /a", f"user {name(random)} not found"),
    "requests": lambda random: (f"GET /{name(random)}", "not found"),
}


@pytest.mark.parametrize("kind", FREQUENT)
def test_a_late_reason_finds_room(kind):
    selection, random = Selection(), Random(1)
    for _ in range(1_000):
        operation, reply = FREQUENT[kind](random)
        selection.admits(operation, "500", "status 500", reply)
    for reply in ("field quantity is required", "field postcode is required", "code 1002 trace 12345678"):
        assert selection.admits("GET /a", "500", "status 500", reply)


def test_a_thousand_workers_fill_one_bounded_file_on_the_masters_clock(tmp_path):
    run, random, (now_ns, wall_ns) = RunDirectory(tmp_path), Random(1), read_clock()
    errors = []
    writer = ExampleWriter(run, errors.append)
    for worker in range(1_000):
        common = Example("GET /a", worker, Exchange("GET /a", "500", "pool exhausted"))
        unique = Example(f"GET /{name(random)}", worker, Exchange("GET /b", "500", name(random)))
        writer.add([{"reply": 7}, common.to_json(), unique.to_json()], [worker, wall_ns])
    examples = read_examples(run)
    assert len(run.file("examples.jsonl").read_text().splitlines()) == len(examples) == MAX_EXAMPLES
    assert sum(example.operation == "GET /a" for example in examples) == 3
    assert examples[9].at_ns == now_ns
    assert [type(error) for error in errors] == [KeyError] * 1_000


def test_the_slowest_of_a_thousand_workers_are_on_the_masters_clock(tmp_path):
    run, (now_ns, wall_ns) = RunDirectory(tmp_path), read_clock()
    errors = []
    writer = ExampleWriter(run, errors.append)
    for worker in range(1_000):
        example = Example("GET /a", worker, Exchange("GET /a"), worker * 7 % 1_000, process=str(worker), is_slow=True)
        writer.add_slow([*slow_batches([example]), ("damaged",)], [worker, wall_ns])
    writer.finish()
    kept = [(example.took_ns, example.process, example.at_ns) for example in read_slowest(run)]
    assert kept == [(999, "857", now_ns), (998, "714", now_ns), (997, "571", now_ns)]
    assert [type(error) for error in errors] == [ValueError] * 1_000


def test_the_last_failure_after_many_faults_finds_room_in_a_full_file(tmp_path):
    run, random = RunDirectory(tmp_path), Random(1)
    writer = ExampleWriter(run, pytest.fail)
    for number in range(30):
        at_ns = 100 * number
        append_fault(run, FaultRecord(number, "kill", "db", requested_ns=at_ns, took_effect=True, healed_ns=at_ns + 50))
        unique = [Example(f"GET /{name(random)}", at_ns, Exchange("", "500", name(random))) for _ in range(10)]
        same = [Example("GET /a", at_ns + later_ns, Exchange("GET /a", "500", "oops")) for later_ns in (1, 60, 70)]
        writer.add([example.to_json() for example in unique + same], read_clock())
    writer.finish()
    examples = read_examples(run)
    last = max(examples, key=lambda example: example.at_ns)
    assert (last.at_ns, last.fault, last.is_after_heal) == (2_970, "kill db", True)
    assert len(run.file("examples.jsonl").read_text().splitlines()) == len(examples) <= MAX_EXAMPLES + 2 * MAX_LASTING


def test_an_example_of_an_earlier_release_is_read():
    texts = dict.fromkeys(("operation", "process", "request", "status", "reply", "error"), "x")
    record = {"format": 1, "at_ns": 1, "took_ns": 2, "time": 3.0, "ids": {}, **texts}
    assert Example.from_json(record).to_json() == record


def test_damaged_lines_are_skipped(tmp_path):
    run = RunDirectory(tmp_path)
    assert read_examples(run) == []
    run.file("examples.jsonl").write_bytes(b'[]\n\xff\n{"format": 2}\n{"reply": null}\n')
    ExampleWriter(run, pytest.fail).add(
        [Example("GET /\ud800", 1, Exchange("GET /", reply="\x1b")).to_json()], read_clock()
    )
    assert [example.exchange.reply for example in read_examples(run)] == ["\\x1b"]


def test_a_busy_log_is_quoted_around_the_requests_id_or_else_its_time(tmp_path):
    index = LogIndex(tmp_path / "log")
    for at_ns, lines in (0, 1), (100, 10_000):
        index.path.write_text("".join(f"line {number:04}\n" for number in range(lines)))
        index.mark(at_ns)
    for ids, wanted in ([], "line 5000"), (["absent", "0777"], "line 0777"):
        texts = [line.text for line in index.lines_near(50, 40, 200, ids)]
        assert (len(texts), wanted in texts) == (40, True)
    assert index.lines_near(150, 140, 200) == []
