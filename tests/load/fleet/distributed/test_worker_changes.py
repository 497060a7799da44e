"""The lines about workers that join and leave."""

from swarmproof.load.fleet.distributed.worker_changes import MAX_LINES, WorkerChanges


def test_each_change_is_printed_once() -> None:
    lines: list[str] = []
    changes = WorkerChanges(["a", "b"], lines.append)
    for present, leaving in [("ab", ""), ("a", ""), ("abc", ""), ("abc", ""), ("abc", "a"), ("bc", "a")]:
        changes.update(list(present), list(leaving))
    assert lines == ["worker c joined the test; workers now: 3", "worker a is leaving the test; workers now: 2"]
    assert changes.joined == {"c"}


def test_a_large_fleet_is_counted_in_full_and_printed_in_few_short_lines() -> None:
    lines: list[str] = []
    changes = WorkerChanges([], lines.append)
    for size in range(500, 600):
        changes.update([f"\x1b[2J{number}" for number in range(size + 1)], [])
    assert (len(changes.joined), len(lines)) == (600, MAX_LINES)
    assert all(len(line) < 200 and line.isprintable() for line in lines)
