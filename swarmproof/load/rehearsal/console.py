"""The debugger's console. The supervisor has the terminal, and passes each command on through a named pipe."""

import io
from typing import Any

import gevent

from swarmproof.core.redaction import redact
from swarmproof.records.examples.steps import DebuggerOutput, write_entry


class DebuggerConsole(io.TextIOBase):
    def __init__(self, pipe: str) -> None:
        self._pipe, self._line = pipe, ""

    def write(self, text: str) -> int:
        lines, newline, self._line = (self._line + text).rpartition("\n")
        if newline:
            write_entry(DebuggerOutput(redact(lines)))
        return len(text)

    def readline(self, _size: int | None = -1, /) -> Any:
        """Wait for a command. The whole process waits, so that no other user goes on."""
        with open(self._pipe, encoding="utf-8") as commands:
            write_entry(DebuggerOutput(redact(self._line), is_prompt=True))
            self._line, command = "", commands.readline()
        gevent.get_hub().loop.update_now()  # or the next timeout would count from before the prompt
        return command
