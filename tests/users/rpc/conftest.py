import contextlib

import pytest

from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import Evidence
from swarmproof.records.measurements.violations import ViolationLog
from tests.users.rpc.scripted_server import ScriptedServer


@pytest.fixture(params=["ws", "tcp"])
def server(request):
    with contextlib.closing(ScriptedServer(request.param)) as started:
        yield started


@pytest.fixture(autouse=True)
def fresh_records(monkeypatch):
    monkeypatch.setattr(recorder, "evidence", Evidence())
    monkeypatch.setattr(recorder, "violations", ViolationLog())
