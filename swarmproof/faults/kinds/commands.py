"""Commands of the user's own as faults, for a cluster that runs already: `ssh n1 systemctl kill ...`.

Only a plan may have them, and `sh` gets them with their references replaced. Each may take a minute. What a command
leaves in the background ends with the fault; what `heal` is meant to undo is undone even if the supervisor is killed.
A server that `heal` starts is the user's, and stays. Without `heal` or a duration, the fault ends with its command.
"""

import time
from collections.abc import Sequence
from functools import partial
from typing import ClassVar, Final

from swarmproof.faults.command_runner import CommandFailed, Commands
from swarmproof.faults.fault import Fault, Injection, NoEffect
from swarmproof.faults.options import Option
from swarmproof.records.run.faults import QUIET_FROM_S, QUIET_UNTIL_S
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.process import ChildProcess
from swarmproof.targets.shell import expand_for_shell

COMMAND: Final = "command"
#: An effect may show late, as that of a full disk.
EFFECT_WITHIN_S: Final = 30.0
#: A process that ends this soon after a command was ended by it, even if the fault does not name it.
DIES_WITHIN_S: Final = 2.0
CHECK_AGAIN_S: Final = 0.1


def read_command(text: str) -> str:
    """Errors: ValueError."""
    if not text.strip():
        raise ValueError("it is empty")
    if "\0" in text:
        raise ValueError("it contains a NUL character")
    return text


_shell = partial(Option, read=read_command, types=(str,))


class UserCommand(Fault):
    name = COMMAND
    summary = "runs a shell command, for example against an existing cluster; requires a plan file"
    runs_command = True
    selectors: ClassVar[Sequence[str]] = ()
    accepts = (
        _shell("command", example="'ssh n1 systemctl stop db'", help="The shell command to run.", required=True),
        _shell("check", example="'! ssh n1 systemctl is-active db'", help="Exits with 0 once the fault is in effect."),
        _shell("heal", example="'ssh n1 systemctl start db'", help="Undoes it, after `for` or when the load ends."),
    )
    effect_within_s = EFFECT_WITHIN_S
    hits_members = False

    def inject(self, injection: Injection) -> None:
        commands, name = _commands(injection), f"fault-{injection.owner}"
        targets = {target.name: target for target in injection.targets}
        # All at once, so that `heal` means the same leader as `command`.
        texts = {key: expand_for_shell(text, targets) for key, text in injection.options.items()}
        injection.memory["texts"], heal = texts, texts.get("heal")
        if heal is not None:
            commands.guard.run_when_killed(heal, commands.folder)
        injection.memory["began"] = time.monotonic()
        injection.memory["left"] = commands.begin(
            name, injection.options["command"], injection.is_abandoned, script=texts["command"]
        )

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        check = injection.options.get("check")
        if check is None:
            injection.memory["unseen_effect"] = True
            return ["effect not verified: the fault has no check"]
        if time.monotonic() < injection.memory.get("check_at", 0.0):
            return [None]
        try:
            script = injection.memory["texts"]["check"]
            _commands(injection).run(f"fault-{injection.owner}-check", check, injection.is_abandoned, script=script)
        except CommandFailed as error:
            injection.memory["check_at"], injection.memory["unseen"] = time.monotonic() + CHECK_AGAIN_S, str(error)
            return [None]
        return [f"`{check}` confirmed the effect"]

    def unseen(self, injection: Injection, seen: Sequence[str | None]) -> str:
        return f"{injection.target}: {injection.memory.get('unseen', 'its check did not run')}"

    def follow(self, injection: Injection) -> None:
        """A one-off command is over when its processes have exited, unless it has taken down one of the run's."""
        shell: ChildProcess = injection.memory["left"]
        if "heal" in injection.options or injection.heal_after_s is not None:
            if len(shell.pids()) <= 1:
                injection.figures[QUIET_FROM_S] = _elapsed_s(injection)
            return
        while len(shell.pids()) > 1:
            if injection.healing.wait(CHECK_AGAIN_S):
                return
        over_ns = time.monotonic_ns()
        injection.report("the command has finished")
        if any(target.members for target in injection.targets):
            injection.healing.wait(DIES_WITHIN_S)
        if injection.exited:
            injection.figures[QUIET_FROM_S] = round(over_ns / 1e9 - injection.memory["began"], 4)
            injection.is_held = True
            while any(member.process.pid is None for member in tuple(injection.exited)):
                if injection.healing.wait(CHECK_AGAIN_S):
                    return
            over_ns = time.monotonic_ns()
        injection.over_ns = over_ns

    def end(self, injection: Injection) -> str:
        left: ChildProcess | None = injection.memory.get("left")
        if left is not None:
            left.kill()
        if QUIET_FROM_S in injection.figures:
            injection.figures[QUIET_UNTIL_S] = _elapsed_s(injection)
        if "heal" not in injection.options or not injection.memory.get("began"):
            return ""
        commands, heal, script = _commands(injection), injection.options["heal"], injection.memory["texts"]["heal"]
        try:
            commands.run(f"fault-{injection.owner}-heal", heal, lambda: False, leaves=True, script=script)
        finally:
            commands.guard.run_when_killed(script, commands.folder, wanted=False)
        return f"; healed by `{heal}`"

    def healed(self, members: Sequence[Member]) -> str:
        return ""


def _commands(injection: Injection) -> Commands:
    if injection.commands is None:
        raise NoEffect("commands are only run by `swarmproof run` with a plan")
    return injection.commands


def _elapsed_s(injection: Injection) -> float:
    return round(time.monotonic() - float(injection.memory["began"]), 4)
