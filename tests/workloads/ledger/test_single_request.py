"""A block with one acknowledged request skips the general rules, and must record exactly what they would."""

import contextlib
import dataclasses
import random

from swarmproof.load.tracking.call_log import current_log
from swarmproof.load.tracking.call_outcomes import CallKind, ScriptDecision
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.attempts import Delivery
from swarmproof.records.histories.entry_values import values_of
from swarmproof.records.histories.events import read_events
from swarmproof.records.run_directory import RunDirectory
from swarmproof.workloads.ledger.recording.attempts import Statuses
from swarmproof.workloads.ledger.recording.edits import Edit
from swarmproof.workloads.ledger.recording.write import Write, Writer

BLOCKS = 1500
STATUSES = [Statuses((), (), is_asynchronous=False), Statuses({207, 303, 409}, {204, 422}, is_asynchronous=True)]


class Script(random.Random):
    """Makes blocks that differ from the usual one in few ways at a time."""

    def mostly(self, usual, *others):
        return self.choice(others) if self.random() < 0.12 else usual

    def request(self, ref):
        log = current_log()
        url = self.mostly("/orders", "/é\ud800", '/"' * 150, "/a/token=x7Kq92LmZp41", f"http://shop/{ref}?a=1")
        body = self.choice([ref, self.mostly("", '{"query": "{ orders }"}')])
        call = log.begin_http(self.mostly("POST", "put", "GET"), url, body=body)
        if status := self.mostly(self.choice([200, 201, 202, 204, 207]), None, 303, 307, 409, 422, 500):
            log.end_http(call, status, "/orders")
        call.kind = self.mostly(CallKind.HTTP, CallKind.EVENT)
        call.peer = self.mostly(("127.0.0.1", 80), ("::1", 81), None)
        call.delivery = self.mostly(call.delivery, Delivery.CUT)
        call.decision = self.mostly(None, *ScriptDecision)
        call.lacks_setup = self.random() < 0.05

    def block(self, writer, key, place):
        write = self.mostly(Write, Edit)(writer, key, place, self.mostly(None, values_of("new")))
        with contextlib.suppress(KeyError), write as ref:
            for _ in range(self.mostly(1, 0, 2)):
                self.request(ref)
            match self.mostly("", "nest", "raise", "acknowledge", "refuse", "unknown"):
                case "nest":
                    self.block(writer, key.swapcase() + "+", "inner")
                case "raise":
                    raise KeyError
                case method if method:
                    getattr(ref, method)()
            if type(write) is Write:
                ref.assign(self.mostly(None, 7))
        return dataclasses.replace(write.usual)


def records_of_script(directory):
    directory.mkdir()
    recorder.start(directory, "local")
    try:
        script, writers = Script(0), [Writer("orders", statuses, None) for statuses in STATUSES]
        usual = [script.block(script.choice(writers), f"order-{number:04}", number // 8) for number in range(BLOCKS)]
        servers = dict(recorder.evidence.acknowledged_by)
    finally:
        recorder.stop()
    return usual, servers, [event._replace(call_ns=0, return_ns=0) for event in read_events(RunDirectory(directory))]


def test_the_records_equal_those_of_the_general_rules(tmp_path, monkeypatch):
    taken, acknowledge = [], Write._acknowledge
    monkeypatch.setattr(Write, "_acknowledge", lambda *arguments: taken.append(acknowledge(*arguments)))
    monkeypatch.setattr("swarmproof.workloads.ledger.recording.blocks.WATCHED", {})  # both runs use the same refs
    actual = records_of_script(tmp_path / "actual")
    assert len(taken) > BLOCKS // 10
    monkeypatch.setattr(Write, "_is_one_acknowledged_request", lambda *_: False)
    assert actual == records_of_script(tmp_path / "general")
