"""What a process shows in /proc about its Unix connections, for which the kernel keeps no counters.

Only documented behaviour is used: PostgreSQL gives each connection a process whose title has its state, Redis runs
commands in the thread of its event loop, php-fpm accepts a connection only to work on it, and a proxy opens one only to
pass a request on.
"""

import os
import re
from typing import Final, NamedTuple

_POSTGRES_TITLE: Final = re.compile(rb"postgres: (?!(?:\S+: )?walsender ).* \[local\] (\w[^\0]*)")
_POSTGRES_IDLE: Final = (b"idle", b"idle in transaction", b"idle in transaction (aborted)")
_REDIS_TITLE: Final = re.compile(rb"(?:\S*/)?(?:redis|valkey)-server\b")
_PROXY_TITLE: Final = re.compile(rb"(?:\S*/)?(?:nginx|haproxy)(?:[: \0]|$)")
_SLEEPS: Final = re.compile(rb"^voluntary_ctxt_switches:\s*(\d+)", re.MULTILINE)
_READ_BYTES: Final = 4096

ACTIVE: Final = "active"


class PostgresSession(NamedTuple):
    """That of a PostgreSQL process."""

    #: As in pg_stat_activity.
    state: str
    waits_for_lock: bool = False
    #: How often an active one has gone to sleep. While this stays the same, it has not waited for a further call.
    sleeps: int | None = None


class KnownProgram(NamedTuple):
    is_proxy: bool = False
    session: PostgresSession | None = None
    #: The most calls that it can be working on; None if that is not known.
    most_calls: int | None = None
    #: It leaves the end of a call unread while it works on that call.
    reads_late: bool = False


def program_of(pid: int) -> KnownProgram | None:
    """Return None if the process has ended."""
    if not (title := _read(pid, "cmdline")):
        return None
    if found := _POSTGRES_TITLE.match(title):
        return KnownProgram(session=_session(pid, found[1].rstrip()))
    if _REDIS_TITLE.match(title):
        return KnownProgram(most_calls=0 if b"poll" in _read(pid, "wchan") else 1)
    return KnownProgram(is_proxy=bool(_PROXY_TITLE.match(title)), reads_late=title.startswith(b"php-fpm"))


def _session(pid: int, activity: bytes) -> PostgresSession:
    if activity in _POSTGRES_IDLE:
        return PostgresSession(activity.decode())
    sleeps = _SLEEPS.search(_read(pid, "status"))
    return PostgresSession(ACTIVE, activity.endswith(b" waiting"), int(sleeps[1]) if sleeps else None)


def _read(pid: int, name: str) -> bytes:
    try:
        file = os.open(f"/proc/{pid}/{name}", os.O_RDONLY)
        try:
            return os.read(file, _READ_BYTES)
        finally:
            os.close(file)
    except OSError:
        return b""
