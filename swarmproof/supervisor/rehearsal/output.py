"""Follows the log of a `try` job: prints its steps and the script's output, and connects the debugger to the user."""

import contextlib
import os
import sys
from importlib import import_module
from pathlib import Path
from typing import Final

from swarmproof.core.portable import system
from swarmproof.core.redaction.logs import are_logs_private
from swarmproof.load.startup.script_output import HOST_MARK, MARK, WARNING_MARK, ScriptOutput, with_hosts_wrapped
from swarmproof.records.examples.steps import Began, DebuggerOutput, Entry, Finished, Step, read_entry
from swarmproof.records.step_progress import StallTimer
from swarmproof.report.text.printer import Printer
from swarmproof.report.text.steps import step_lines
from swarmproof.supervisor.rehearsal.tally import StepTally

#: Of the script's output in one step, which may be an endless loop.
_MAX_SCRIPT_LINES: Final = 100


class StepOutput(ScriptOutput):
    """It creates the file `commands`, from which the debugger reads."""

    def __init__(self, log: Path, commands: Path, printer: Printer, *, is_verbose: bool) -> None:
        super().__init__([], printer.say)
        self._log, self._printer, self._is_verbose = log, printer, is_verbose
        commands.touch(0o600)
        self._commands = commands
        self._offset = self._script_lines = 0
        self.tally = StepTally()
        self._heading = ""
        #: The failed steps that were shown.
        self.failed: list[Step] = []
        self.latest: Began | None = None
        self.is_finished = self.is_debugged = self._is_closed = False
        #: Restarted by each entry.
        self.silence = StallTimer()

    def close(self) -> None:
        """This also ends a debugger that waits."""
        self._is_closed = True
        system.when_unused(self._commands.unlink)

    def show_new(self) -> None:
        with self._log.open("rb") as log:
            end = log.seek(0, os.SEEK_END)
            log.seek(self._offset)
            while self._offset < end and (data := log.readline()).endswith(b"\n"):
                self._offset += len(data)
                line = data.decode(errors="replace").rstrip()
                if entry := read_entry(line):
                    self.show(entry)
                elif line.startswith((MARK, HOST_MARK, WARNING_MARK)):
                    self._script_lines += 1
                    if self._script_lines <= _MAX_SCRIPT_LINES:
                        is_last = self._script_lines == _MAX_SCRIPT_LINES
                        self._printer.say(f"{MARK}..." if is_last else with_hosts_wrapped(line))

    def show(self, entry: Entry) -> None:
        match entry:
            case Began():
                self.latest, self._script_lines = entry, 0
            case Step():
                self._show_step(entry)
            case DebuggerOutput(text, is_prompt=False):
                self._printer.result(text)
            case DebuggerOutput(text) if not self._is_closed:
                self._ask(text)
            case Finished():
                self.is_finished = True
        self.silence.restart()

    def _show_step(self, step: Step) -> None:
        if not (self.tally.add(step) or self._is_verbose):
            return
        step = self.tally.with_comparison(step)
        lines = step_lines(step, is_verbose=self._is_verbose, has_bodies=not are_logs_private(), earlier=self.failed)
        heading = step.owner if step.user_number == 1 else f"{step.owner}, user {step.user_number}"
        self._printer.evidence("\n".join(lines if heading in ("", self._heading) else [heading, *lines]))
        self._heading = heading
        if step.has_failed:
            self.failed.append(step)

    def _ask(self, prompt: str) -> None:
        self.is_debugged = True
        if sys.stdin and sys.stdin.isatty():
            with contextlib.suppress(ImportError):
                import_module("readline")  # gives `input` its editing and history
        try:
            command = input(prompt)
        except EOFError:
            self._printer.result(command := "continue")
        StallTimer.restart_all()
        if command.strip() in ("q", "quit", "exit"):  # Locust would catch the debugger's exception, and go on
            raise KeyboardInterrupt
        with self._commands.open("ab") as commands:
            commands.write(f"{command}\n".encode(errors="replace"))
