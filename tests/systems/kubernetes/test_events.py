"""A failure quotes only the events that can explain it."""

import time

from swarmproof.systems.kubernetes.monitoring.events import Events
from swarmproof.systems.kubernetes.pod import Pod


def test_events_of_a_predecessor_and_earlier_ones_are_not_quoted() -> None:
    events, new = Events(), Pod({"metadata": {"name": "db-0", "uid": "new"}})

    def note(reason: str, kind: str, uid: str) -> None:
        about = {"kind": kind, "name": "db-0", "uid": uid}
        events.note_warning({"metadata": {"uid": reason}, "reason": reason, "involvedObject": about}, "db")

    def quoted() -> list[str]:
        return [line.split()[1] for line in events.warnings_about("db", [new], began_ns)]

    note("FailedUpdate", "StatefulSet", "set")
    began_ns = time.monotonic_ns()
    note("FailedMount", "Pod", "old")
    note("FailedCreate", "StatefulSet", "set")
    note("BackOff", "Pod", "new")
    assert quoted() == ["FailedCreate", "BackOff"]
    new.ready_ns = time.monotonic_ns()
    assert quoted() == ["FailedCreate"]
