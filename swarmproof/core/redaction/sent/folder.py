"""The private folder through which load processes give the digests of secrets to their supervisor.

Each process has a file, which begins with the monotonic time up to which it is complete. The process sets that time
before it sends a request that it has not searched yet, so the file is also true if the process hangs or is killed.
"""

import os
import struct
import tempfile
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.core.redaction.patterns import Span
from swarmproof.core.redaction.sent.digests import DIGEST_BYTES, MAX_DIGESTS, DigestTable

FOLDER_VARIABLE: Final = "SWARMPROOF_DIGESTS_DIR"
#: Set for a master whose workers may have no access to the folder.
RELAY_VARIABLE: Final = "SWARMPROOF_RELAYS_DIGESTS"
#: The time of a process that has searched all its requests.
ALWAYS_NS: Final = (1 << 63) - 1
#: How long a log line waits for the load processes, before it is left out.
PATIENCE_NS: Final = 3_000_000_000
_POLL_S: Final = 0.02
#: The time twice, because a read can overlap a write.
_HEADER: Final = struct.Struct("qq")


class DigestFile:
    """A load process's side. Errors: OSError."""

    def __init__(self, folder: str) -> None:
        self._descriptor, _ = tempfile.mkstemp(dir=folder)
        self._size_bytes = 0
        self.write(b"", ALWAYS_NS)

    def write(self, digests: bytes, complete_ns: int) -> None:
        if digests:
            has_room = self._size_bytes + len(digests) <= MAX_DIGESTS * DIGEST_BYTES
            if not has_room or os.pwrite(self._descriptor, digests, _HEADER.size + self._size_bytes) < len(digests):
                raise OSError("no room for more digests")
            self._size_bytes += len(digests)
        os.pwrite(self._descriptor, _HEADER.pack(complete_ns, complete_ns), 0)


class SentSecrets:
    """The supervisor's side, for all its threads."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.follow(None)

    def follow(self, folder: Path | None) -> None:
        """Forget the previous run. Without a folder, no request is expected."""
        with self._lock:
            self._folder, self._table = folder, DigestTable() if folder else None
            self._offsets: dict[Path, int] = {}
            self._known_ns, self._is_full = time.monotonic_ns(), False

    def known_until_ns(self) -> int:
        """Read the new digests. `find` then knows the secrets of all requests that were sent before the result."""
        with self._lock:
            if self._folder is None or self._table is None:
                return ALWAYS_NS
            now_ns = time.monotonic_ns()
            with suppress(OSError, struct.error):  # the time then stays as it was
                times_ns = [self._read(path, self._table) for path in self._folder.iterdir()]
                self._known_ns = max(self._known_ns, min([now_ns, *times_ns]))
            return self._known_ns

    def _read(self, path: Path, table: DigestTable) -> int:
        with path.open("rb", buffering=0) as file:
            complete_ns, again_ns = _HEADER.unpack(file.read(_HEADER.size))
            offset = file.seek(self._offsets.get(path, _HEADER.size))
            data = b"" if self._is_full else file.readall()
        size = len(data) - len(data) % DIGEST_BYTES
        self._offsets[path] = offset + size
        self._is_full |= not table.add(data[:size])
        return int(complete_ns) if complete_ns == again_ns and not self._is_full else 0

    def settled_ns(self) -> int:
        """Return the time up to which log lines can be quoted, or have waited so long that this must be said."""
        now_ns = time.monotonic_ns()
        return max(min(now_ns, self.known_until_ns()), now_ns - PATIENCE_NS)

    def catch_up(self, *, is_after_load: bool = False) -> bool:
        """Wait for the secrets of all requests so far, and return whether they have arrived.

        A process that is far behind is waited for only after the load, when it has time.
        """
        now_ns = time.monotonic_ns()
        while (known_ns := self.known_until_ns()) < now_ns:
            if time.monotonic_ns() > (now_ns if is_after_load else known_ns) + PATIENCE_NS:
                return False
            time.sleep(_POLL_S)
        return True

    def find(self, text: str) -> list[Span]:
        return self._table.find(text) if self._table else []


SENT_SECRETS: Final = SentSecrets()
