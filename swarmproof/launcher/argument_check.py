"""Checks a command line against the locustfile's own parser, before anything is started.

That takes a process of its own, because importing Locust patches the standard library. It reads a `Question` from
standard input, imports the locustfiles, fires no event but `init_command_line_parser`, and writes an `Answer`.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import traceback
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from typing import Any, Final, NoReturn

from swarmproof.fleet._startup.settings import BUILT_IN, OWN, Settings, install
from swarmproof.launcher._locustfile_info import LocustfileInfo, remember_info
from swarmproof.launcher.last_words import last_words, why_not_loaded
from swarmproof.launcher.locust_arguments import TRANSLATED, Answer, ArgumentMistake, Question, sort_arguments
from swarmproof.locust_adapter.parsers import actions_by_flag
from swarmproof.locust_adapter.startup import load_without_working_directory
from swarmproof.redaction import remember_secret
from swarmproof.redaction._logs import read_tail
from swarmproof.runtime._redirects import close_listed_ports
from swarmproof.runtime.errors import TargetError
from swarmproof.runtime.own_python import own_environment, own_program

#: As long as the supervisor waits for Locust's first progress.
IMPORT_WITHIN_S: Final = 90
_TAIL_BYTES: Final = 16 * 1024


def check_arguments(question: Question, env: Mapping[str, str] | None = None) -> Answer:
    """`env`: additional variables for the locustfile. Errors: TargetError."""
    with tempfile.TemporaryFile() as result, tempfile.TemporaryFile() as log:
        with subprocess.Popen(
            own_program(__name__, str(result.fileno())),
            stdin=subprocess.PIPE,
            stdout=log,
            stderr=log,
            pass_fds=[result.fileno()],
            env={**os.environ, **(env or {}), **own_environment(env)},
            start_new_session=True,
        ) as process:
            try:
                process.communicate(json.dumps(asdict(question)).encode())
            finally:  # also what the locustfile has started
                with contextlib.suppress(ProcessLookupError, PermissionError):
                    os.killpg(process.pid, signal.SIGKILL)
        result.seek(0)
        found = json.loads(result.read() or "{}")
        lines = read_tail(log, _TAIL_BYTES).splitlines()
    if "answer" in found:
        answer = Answer(**found["answer"] | {"defines": LocustfileInfo(**found["answer"]["defines"])})
        files = [Path(file) for file in found["files"]]
        remember_info(files, (env or {}) if question.locustfiles else None, answer.defines)
        for secret in answer.secrets:
            remember_secret(secret)
        return answer
    if process.returncode == -signal.SIGALRM:
        raise TargetError(f"importing the locustfile took more than {IMPORT_WITHIN_S} s")
    raise TargetError(
        found.get("refused") or why_not_loaded(lines) or f"the locustfile cannot be run: {last_words(lines)}"
    )


class _Settings(Settings):
    def __init__(self, question: Question) -> None:
        super().__init__(BUILT_IN if question.is_built_in else OWN, Path(os.devnull))
        self._also = TRANSLATED if question.reads_settings else {}

    def applies(self, option: str, where: str) -> bool:
        return option.lstrip("-").replace("_", "-") in self._also or super().applies(option, where)

    def refuse(self, sentence: str) -> NoReturn:
        raise ArgumentMistake(sentence)


def _answer(question: Question) -> dict[str, Any]:
    from locust import argument_parser, log
    from locust import main as locust_main

    from swarmproof.fleet import extension  # noqa: F401  (adds its options)

    install(_Settings(question))
    if question.is_built_in:
        load_without_working_directory()
    first_parser = argument_parser.get_empty_argument_parser(add_help=False)
    locustfiles = question.locustfiles or first_parser.parse_known_args()[0].locustfile
    names = [name.strip() for name in locustfiles.split(",")]
    for name in names:
        if name == "-" or "://" in name:
            raise ArgumentMistake(f"-f {name} does not work with `swarmproof run`: it takes local files and folders")
        if not os.path.exists(name):
            raise ArgumentMistake(f"there is no locustfile {name}")
    files = [os.path.abspath(file) for file in argument_parser.parse_locustfile_paths(names)]
    user_classes, shapes = locust_main.merge_locustfiles_content(files)[:2]
    parser = argument_parser.get_parser()
    if log.unhandled_greenlet_exception:  # a listener has raised, and its traceback is in the log
        sys.exit(1)
    answer = sort_arguments(question, parser, user_classes) if question.checks_words else Answer()
    answer.locustfiles = ",".join(names)
    answer.follows_rate = all(getattr(one, "follows_rate", False) is True for one in user_classes.values())
    answer.shapes = list(shapes)
    options = [flag for flag in actions_by_flag(parser) if flag.startswith("--")]
    answer.defines = LocustfileInfo(list(user_classes), list(shapes), options, answer.follows_rate)
    return {"answer": asdict(answer), "files": files}


def main() -> None:
    signal.alarm(IMPORT_WITHIN_S)  # also ends this process if its parent was killed
    close_listed_ports()
    signal.alarm(signal.alarm(0) or IMPORT_WITHIN_S + 1)  # a child does not inherit it
    result, question = int(sys.argv[1]), Question(**json.load(sys.stdin))
    sys.argv = ["locust", *question.words]
    found: dict[str, Any] = {}
    try:
        found = _answer(question)
    except ArgumentMistake as mistake:
        found["refused"] = str(mistake)
    except SystemExit as end:
        found["refused"] = end.code if isinstance(end.code, str) else ""
    except Exception:
        traceback.print_exc()
    with open(result, "w", encoding="utf-8") as file:
        json.dump(found, file)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)  # the locustfile may have threads that never end, or write its results at exit


if __name__ == "__main__":
    main()
