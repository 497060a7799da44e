"""The debugger's console. The supervisor has the terminal, and appends each command to a file."""

import contextlib
import io
from typing import Any, Final

import gevent
from gevent.monkey import get_original

from swarmproof.core.portable import system
from swarmproof.core.redaction import redact
from swarmproof.records.examples.steps import DebuggerOutput, write_entry

_POLL_S: Final = 0.02
_block: Final = get_original("time", "sleep")


class DebuggerConsole(io.TextIOBase):
    def __init__(self, commands_file: str) -> None:
        self._file, self._offset, self._line = commands_file, 0, ""

    def write(self, text: str) -> int:
        lines, newline, self._line = (self._line + text).rpartition("\n")
        if newline:
            write_entry(DebuggerOutput(redact(lines)))
        return len(text)

    def readline(self, _size: int | None = -1, /) -> Any:
        """Wait for a command. The whole process waits, so that no other user goes on."""
        write_entry(DebuggerOutput(redact(self._line), is_prompt=True))
        self._line, command = "", self._next_command()
        gevent.get_hub().loop.update_now()  # or the next timeout would count from before the prompt
        return command

    def _next_command(self) -> str:
        """Return "" once the supervisor has deleted the file."""
        with contextlib.suppress(FileNotFoundError):
            while not (line := system.when_unused(self._read_line)).endswith(b"\n"):
                _block(_POLL_S)
            self._offset += len(line)
            return line.decode()
        return ""

    def _read_line(self) -> bytes:
        with open(self._file, "rb") as commands:
            commands.seek(self._offset)
            return commands.readline()
