"""The `inspect` job: imports the locustfiles, fires no event but `init_command_line_parser`, and reports."""

import json
import os
import sys
import traceback
from dataclasses import asdict
from pathlib import Path
from typing import Any, NoReturn

from swarmproof.core.portable import system
from swarmproof.load.locust_adapter.parsers import actions_by_flag
from swarmproof.load.locust_adapter.startup import import_locust_quickly, load_without_working_directory
from swarmproof.load.startup.arguments import ArgumentMistake, LocustfileInfo, Question, SortedArguments, sort_arguments
from swarmproof.load.startup.jobs import IMPORT_WITHIN_S, InspectJob
from swarmproof.load.startup.settings import BUILT_IN, USER_SCRIPT, Settings, install
from swarmproof.records.loads.load import LoadError


def inspect_and_exit(job: InspectJob) -> NoReturn:
    """Write {"answer": a SortedArguments, "files": the imported files} or {"refused": a message}, and end the process.

    After an exception, the traceback is in the log, and "has_invalid_load" says whether a `Load` raised it.
    """
    from swarmproof.targets.runtime.sockets.redirects import (
        close_listed_ports,  # the other jobs do not need its imports
    )

    result_fd = os.dup(job.result_fd)
    with open(os.devnull, "rb") as nothing:  # it may be the script's standard input
        os.dup2(nothing.fileno(), job.result_fd)
    system.exit_after(IMPORT_WITHIN_S)  # also ends this process if its parent was killed
    close_listed_ports()
    system.exit_after(IMPORT_WITHIN_S + 1)  # a child does not inherit it
    sys.argv = ["locust", *job.question.words]
    found: dict[str, Any] = {}
    try:
        found = _inspect(job.question)
    except ArgumentMistake as error:
        found["refused"] = str(error)
    except SystemExit as end:
        found["refused"] = end.code if isinstance(end.code, str) else ""
    except Exception as error:
        found["has_invalid_load"] = isinstance(error, LoadError)
        traceback.print_exc()
    with open(result_fd, "w", encoding="utf-8") as file:
        json.dump(found, file)
    sys.stdout.flush()
    sys.stderr.flush()
    os._exit(0)  # the locustfile may have threads that never end, or write its results at exit


class _Settings(Settings):
    def __init__(self, question: Question) -> None:
        super().__init__(BUILT_IN if question.is_built_in else USER_SCRIPT, Path(os.devnull), question.settings)

    def refuse(self, sentence: str) -> NoReturn:
        raise ArgumentMistake(sentence)


def _inspect(question: Question) -> dict[str, Any]:
    import_locust_quickly("swarmproof.load.process.always_record")  # the extension adds its options
    from locust import argument_parser, log
    from locust import main as locust_main

    from swarmproof.load.final_reading import declared_reads
    from swarmproof.load.options.profiles import inspected_class
    from swarmproof.load.process.preparation.unused_loads import why_load_is_unused
    from swarmproof.load.startup.selector_check import selectable_in
    from swarmproof.load.startup.used_files import FEED_FILES, UsedFiles

    settings = _Settings(question)
    install(settings)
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
    paths = argument_parser.parse_locustfile_paths(names)
    files = [os.path.abspath(path) for path in paths]  # now: the script may change the working directory
    used = UsedFiles()
    user_classes, shapes = locust_main.merge_locustfiles_content(paths)[:2]
    parser = argument_parser.get_parser()
    if log.unhandled_greenlet_exception:  # a listener has raised, and its traceback is in the log
        sys.exit(1)
    shape = next(iter(shapes.values()), None)  # Locust runs the first
    ignores_run_time = shape is not None and not shape.use_common_options
    answer = SortedArguments()
    if question.checks_words:
        answer = sort_arguments(question, parser, user_classes, ignores_run_time=ignores_run_time)
    answer.locustfiles = ",".join(names)
    answer.defines = LocustfileInfo(
        user_classes=list(user_classes),
        shapes=list(shapes),
        options=[flag for flag in actions_by_flag(parser) if flag.startswith("--")],
        follows_rate=all(getattr(one, "follows_rate", False) is True for one in user_classes.values()),
        final_reads=declared_reads(list(user_classes.values())),
        hosts={name: one.host for name, one in user_classes.items() if isinstance(one.host, str)},
        modules=used.modules(),
        opened=used.opened(),
        feeds=sorted(FEED_FILES),
        declared=[inspected_class(user_class).to_json() for user_class in user_classes.values()],
        unused_load=why_load_is_unused(user_classes.values()),
        selectable=asdict(selectable_in(user_classes.values(), shapes)),
        script_host=settings.script_host,
    )
    answer.follows_rate, answer.shapes = answer.defines.follows_rate, list(shapes)
    return {"answer": asdict(answer), "files": files}
