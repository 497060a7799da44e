"""Notices clients whose requests cannot be observed: other processes and native HTTP libraries.

They do not raise for an error status, so the normal end of their block acknowledges nothing. That of an SQL
driver's block does. Calls of native code cannot be seen, so a library that is imported may be at work in any block.
"""

import functools
import os
import sys
from typing import Any, Final

from gevent import getcurrent

from swarmproof.load.locust_adapter.runtime.audit import add_audit_listener
from swarmproof.load.locust_adapter.runtime.processes import observe_commands
from swarmproof.workloads.ledger.recording.blocks import SCOPES

#: Packages that send HTTP past Python's sockets.
_OPAQUE: Final = frozenset(
    {"pycurl", "curl_cffi", "acurl", "cycurl", "pyreqwest", "primp", "rnet", "wreq", "impit", "tls_client", "httpr"}
)
#: These clients do so on one of these event loops or implementations of HTTP/3.
_HTTP: Final = frozenset({"aiohttp", "httpx", "niquests", "aioquic"})
_TRANSPORTS: Final = frozenset({"uvloop", "qh3", "aioquic"})
_NATIVE: Final = (*_OPAQUE, *_TRANSPORTS)
#: Programs that are no HTTP clients, and whose exit code reports a failure.
_DATABASE_SHELLS: Final = frozenset({"psql", "mysql", "mariadb", "sqlite3", "redis-cli", "valkey-cli", "mongosh"})


def native_http_client() -> str:
    """Return an imported package whose HTTP requests cannot be seen, or ""."""
    if sys.modules.keys().isdisjoint(_NATIVE):
        return ""
    is_imported = sys.modules.__contains__
    packages = _OPAQUE | _TRANSPORTS if any(map(is_imported, _HTTP)) else _OPAQUE
    return min(filter(is_imported, packages), default="")


def _note_process(command: Any) -> None:
    if (scope := SCOPES.get(getcurrent())) is None or scope.is_covered:
        return
    parts = command if isinstance(command, list | tuple) else [command]
    text = " ".join(os.fsdecode(part) for part in parts if isinstance(part, str | bytes | os.PathLike))
    program = os.path.basename(next((word for word in text.split() if "=" not in word), ""))  # variables may be secret
    if program in _DATABASE_SHELLS:
        scope.note_traffic(os.fsencode(text))
    else:
        is_related = "://" in text or any(block.ref in text for block in scope.blocks)
        scope.note_unobserved(f"the process {program}".strip(), is_related=is_related)


def _note_database(_event: str, _arguments: object) -> None:
    """A block that opens a database has not merely queued its write."""
    if scope := SCOPES.get(getcurrent()):
        for block in scope.blocks:
            block.has_sent = True


@functools.cache
def notice_opaque_clients() -> None:
    """Notice the processes and SQLite connections of blocks from now on, in this process."""
    observe_commands(_note_process)
    add_audit_listener(_note_database, "sqlite3.connect")
