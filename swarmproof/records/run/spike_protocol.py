"""The two files through which the supervisor asks the generator for a spike, and learns what was sent.

The request has the duration, so the spike ends without the supervisor. Its removal ends the spike early.
"""

import json
from pathlib import Path
from typing import Final

from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.storage.json_record import JsonRecord

#: These keep a typing error from flooding a host.
MAX_FACTOR: Final = 20
MAX_DURATION_S: Final = 600.0
#: Users are counted by the second, so a shorter spike would leave no evidence.
MIN_DURATION_S: Final = 1.0
#: An added user may finish its task for so long: beyond common timeouts, and well before the recovery deadline.
GRACE_S: Final = 5.0


class SpikeRequest(JsonRecord):
    #: The fault's number; 0 if there is no request.
    id: int = 0
    factor: int = 1
    duration_s: float = 0.0
    #: The supervisor waits no longer, so a generator that reads the request later must ignore it.
    expires_ns: int = 0


class SpikeReply(JsonRecord):
    id: int = 0
    #: Why the load cannot be multiplied.
    refusal: str = ""
    #: Monotonic. The end is 0 until the spike is over.
    begin_ns: int = 0
    end_ns: int = 0
    #: The lowest share of any rate's arrivals that started in time, or of the added users' time that they ran.
    delivered: float = 0.0


class SpikeFiles:
    """Reading gives an empty record if there is none. Writing raises OSError."""

    def __init__(self, run: RunDirectory) -> None:
        self._request, self._reply = run.nodes_dir / ".spike-request", run.nodes_dir / ".spike-reply"

    def request(self) -> SpikeRequest:
        return _read(self._request, SpikeRequest)

    def reply_to(self, fault_id: int) -> SpikeReply:
        reply = _read(self._reply, SpikeReply)
        return reply if reply.id == fault_id else SpikeReply()

    def ask(self, request: SpikeRequest) -> None:
        _write(self._request, request)

    def answer(self, reply: SpikeReply) -> None:
        _write(self._reply, reply)

    def withdraw(self) -> None:
        self._request.unlink(missing_ok=True)

    @property
    def is_withdrawn(self) -> bool:
        """It opens no file, because a spike can use up the generator's descriptors."""
        return not self._request.exists()


def _read[R: JsonRecord](path: Path, kind: type[R]) -> R:
    try:
        return kind.from_json(json.loads(path.read_bytes()))
    except OSError, ValueError:
        return kind()


def _write(path: Path, record: JsonRecord) -> None:
    write_atomically(path, json.dumps(record.to_json()))
