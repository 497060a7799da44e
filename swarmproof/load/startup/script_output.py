"""Shows what a locustfile prints and logs, without Locust's own messages and tables.

Both go to the log of the Locust process. That process marks the script's lines, and the supervisor follows the log.
"""

import contextlib
import logging
import os
import re
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from importlib import import_module
from itertools import chain
from pathlib import Path
from typing import Any, BinaryIO, Final, TextIO
lazy import textwrap

from swarmproof.core.details import wants_details
from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.runtime.logs import SCRIPT_HANDLER
from swarmproof.load.locust_adapter.startup import wrap_logging_setup

MARK: Final = "script  "
HOST_MARK: Final = "host  "
FLEET_MARK: Final = "fleet  "
SETUP_MARK: Final = "setup  "
WARNING_MARK: Final = "warning  "
#: That of the console.
_WIDTH: Final = 120
_HOSTS_BREAK: Final = "\n" + " " * len(HOST_MARK)
#: Per log and look. A script that prints for every request must not keep the supervisor busy.
MAX_BYTES: Final = 128 * 1024
#: So many different lines are counted at a time.
_MAX_COUNTED: Final = 10_000
#: A line that is printed so often is no row of a table, even if other lines come between.
_MAX_EQUAL_ROWS: Final = 10
#: What Locust's log format begins with.
_LOG_TIME: Final = re.compile(rf"^{MARK}\[\d{{4}}-[-\d :,]+\] ")
_WARNING: Final = re.compile(rf"\n({WARNING_MARK}[^\r\n]*)".encode())
#: Whether a supervisor follows the log of this process.
_is_followed = False


class _MarkedStream:
    """Writes whole lines, so that no other output comes between the mark and the text."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._pending = ""

    def write(self, text: str) -> int:
        lines, newline, self._pending = (self._pending + text).rpartition("\n")
        if newline:
            self._stream.write("".join(f"{MARK}{line}\n" for line in redact(lines).split("\n")))
            self._stream.flush()
        if len(self._pending) > MAX_BYTES // 8:
            self.end_line()
        return len(text)

    def writelines(self, lines: Iterable[str]) -> None:
        self.write("".join(lines))

    def end_line(self) -> None:
        if self._pending:
            self.write("\n")

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


@contextlib.contextmanager
def marking_script_output() -> Iterator[None]:
    """Around Locust's `main`. Standard output stays marked afterwards, for the script's `atexit` functions."""
    global _is_followed
    _is_followed = True
    locust_folder = import_module("locust").__path__[0] + os.sep
    plain = sys.stderr
    out, err = _MarkedStream(sys.stdout), _MarkedStream(sys.stderr)

    def is_scripts(record: logging.LogRecord) -> bool:
        return not (record.name.startswith("swarmproof.") or record.pathname.startswith(locust_folder))

    def setup(setup_logging: Callable[..., None], *arguments: Any) -> None:
        with contextlib.redirect_stderr(plain):
            setup_logging(*arguments)
        for console in [handler for handler in logging.root.handlers if handler.name == "console"]:
            marked = logging.StreamHandler(err)
            marked.name = SCRIPT_HANDLER
            marked.setFormatter(console.formatter)
            marked.addFilter(is_scripts)
            console.addFilter(lambda record: not is_scripts(record))
            logging.root.addHandler(marked)
            logging.getLogger("locust").addHandler(marked)

    wrap_logging_setup(setup)
    sys.stdout, sys.stderr = out, err
    try:
        yield
    finally:
        out.end_line()
        err.end_line()
        sys.stderr = plain  # the supervisor reports a crash in one sentence


def announce_host(line: str) -> None:
    """In a Locust process: have the supervisor print a line about the hosts of the load."""
    _announce(HOST_MARK, line)


def announce_fleet(line: str) -> None:
    """In a master: have the supervisor print a line about joining workers."""
    _announce(FLEET_MARK, line)


def announce_setup(line: str) -> None:
    """In a Locust process: have the supervisor print a line about a `@setup` function."""
    _announce(SETUP_MARK, line)


def announce_warning(line: str) -> None:
    """In a Locust process: have the supervisor print a warning at once."""
    _announce(WARNING_MARK, line)


def warn_on_console(logger: logging.Logger, line: str) -> None:
    """Log a warning. If the log goes to a supervisor, have that print it too."""
    logger.warning("%s", line)
    if _is_followed:
        announce_warning(line)


def _announce(mark: str, line: str) -> None:
    print(mark + redact(line).replace("\n", " "), file=sys.__stdout__, flush=True)


def with_hosts_wrapped(line: str) -> str:
    """Divide a long line about hosts, between hosts if possible. An address stays whole, and so does any other line."""
    if len(line) <= _WIDTH or not line.startswith(HOST_MARK):
        return line
    clauses = line.removeprefix(HOST_MARK).replace("; ", ";\n").split("\n")
    width = _WIDTH - len(HOST_MARK)
    parts = (textwrap.wrap(clause, width, break_long_words=False, break_on_hyphens=False) for clause in clauses)
    return HOST_MARK + _HOSTS_BREAK.join(chain.from_iterable(parts))


def hosts_in(console: str) -> list[str]:
    """Return the texts of the lines about hosts, as they were before `with_hosts_wrapped`."""
    texts = re.findall(rf"^{HOST_MARK}(.*(?:{_HOSTS_BREAK}\S.*)*)", console, re.MULTILINE)
    return [text.replace(_HOSTS_BREAK, " ") for text in texts]


class ScriptOutput:
    """Follows the logs of the Locust processes."""

    def __init__(self, logs: Sequence[Path], say: Callable[[str], None]) -> None:
        self._offsets = dict.fromkeys(logs, 0)
        self._say = say
        self._counts = Counter[int]()
        self._previous, self._has_folded = "", False

    def show_new(self) -> None:
        for path in self._offsets:
            lines = self._read(path)
            if shown := lines if wants_details() else list(self._folded(lines, path)):
                self._say("\n".join(map(with_hosts_wrapped, shown)))

    def _folded(self, lines: Iterable[str], path: Path) -> Iterator[str]:
        """Show a repeated line the 1st, 10th, 100th, ... time.

        A script's own tables may have equal rows, so a printed line is at first a repeat only directly after itself.
        """
        for line in lines:
            text, is_logged = _LOG_TIME.subn("", line)
            if len(self._counts) >= _MAX_COUNTED:
                self._counts.clear()
            self._counts[hash(text)] += 1
            times, is_next, self._previous = self._counts[hash(text)], line == self._previous, line
            is_repeat = times > 1 and (is_logged or is_next or times >= _MAX_EQUAL_ROWS)
            if line.startswith(SETUP_MARK) or not (is_repeat and line.removeprefix(MARK).strip()):
                yield line
            elif str(times).rstrip("0") == "1":
                yield f"{line} ({times} times so far)"
            elif not self._has_folded:
                self._has_folded = True
                yield f"{MARK}... repeated lines are not shown (--details); see {path}"

    def _read(self, path: Path) -> list[str]:
        offset = self._offsets[path]
        try:
            with path.open("rb") as log:
                size = log.seek(0, os.SEEK_END)
                log.seek(offset)
                warnings = list(_warnings_before(log, size - MAX_BYTES))
                start = log.tell()
                data = log.read(MAX_BYTES)
        except OSError:
            return []
        data = data[: data.rfind(b"\n") + 1]
        self._offsets[path] = start + len(data)
        lines = [
            line.rstrip("\r")
            for line in data.decode("utf-8", "replace").split("\n")
            if line.startswith((MARK, HOST_MARK, FLEET_MARK, SETUP_MARK, WARNING_MARK))
        ]
        if start > offset and lines:
            lines.insert(0, f"{MARK}... {start - offset} bytes are not shown; see {path}")
        return [*warnings, *lines]


def _warnings_before(log: BinaryIO, position: int) -> Iterator[str]:
    """Skip to the first line from `position` on, and yield the warnings on the way."""
    while log.tell() < position and (block := log.read(min(MAX_BYTES, position - log.tell()))):
        for line in _WARNING.findall(b"\n" + block + log.readline(MAX_BYTES)):
            yield line.decode("utf-8", "replace")
