"""The final reads through the classes that wrote: in a Locust master or local runner, or in a process of their own."""

import json
import logging
import os
import sys
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

from swarmproof.fleet._startup.jobs import ReadJob
from swarmproof.own_options import own_option
from swarmproof.records.operations import OperationLog
from swarmproof.records.run_directory import RunDirectory, write_atomically
from swarmproof.records.writers import Written, store_names, written_in

PROCESS: Final = "final-reads"
ANSWER_SUFFIX: Final = ".answer"


def read_back(environment: Any, run: RunDirectory) -> dict[str, Any]:
    """Do the final reads in this Locust process, after the test; returns `final_reads` of run.json.

    Errors: HistoryError, OSError.
    """
    from swarmproof.records.recorder import recorder

    recorder.stop()
    stores = written_in(run)
    reads = dict(zip(store_names(stores), _read_stores(environment, run, stores), strict=True)) if stores else {}
    _clean_up(environment, run)
    return reads


def _classes_with(environment: Any, method: str) -> list[Any]:
    known = (*environment.user_classes, *(environment.available_user_classes or {}).values())
    return [one for one in dict.fromkeys(known) if hasattr(one, method)]


def _clean_up(environment: Any, run: RunDirectory) -> None:
    if able := _classes_with(environment, "remove_written"):
        able[0].remove_written(environment, run)


def failed(store: Written, problem: str) -> dict[str, Any]:
    """The entry of a store that could not be read."""
    return {"keys": store.count, "nodes": {}, "problem": problem}


def _read_stores(environment: Any, run: RunDirectory, stores: Sequence[Written]) -> list[dict[str, Any]]:
    from swarmproof.records.recorder import recorder

    log = OperationLog(run.operations_dir / f"{PROCESS}.msgpack", PROCESS)
    recorder.operations = log  # what `on_start` writes belongs to the history, too
    recorder.keep_events(run, PROCESS)
    try:
        return [_read_store(environment, run, store, log) for store in stores]
    finally:
        recorder.operations = None
        recorder.stop()
        log.close()


def _read_store(environment: Any, run: RunDirectory, store: Written, log: OperationLog) -> dict[str, Any]:
    able = _classes_with(environment, "read_written")
    if store.writer is not None:
        able = [one for one in able if one.__name__ == store.writer.user_class]
    if len(able) != 1:
        return failed(
            store, "the user class that wrote the data is unknown" if able else "no class of the locustfile can read it"
        )
    if store.isolated and able[0].store_group(environment) is not None:
        return failed(
            store,
            f"{able[0].__name__} read only keys that no class wrote; "
            "give classes that use the same data the same `keyspace`",
        )
    try:
        found: dict[str, Any] = able[0].read_written(environment, store, run, log)
    except Exception as error:  # in the user's code: the other stores are still read
        from swarmproof.stores.housekeeping import redact_password  # not before Locust has patched the process

        password = own_option(environment.parsed_options, "store_password")
        sys.stderr.write(redact_password(traceback.format_exc(), password))
        return failed(store, redact_password(f"{type(error).__name__}: {error}", password))
    return found


def _read_instead_of_loading(task: Path) -> Callable[..., None]:
    def on_init(environment: Any, **_: Any) -> None:
        stores = [Written.from_json(one) for one in json.loads(task.read_text("utf-8"))]
        run = RunDirectory(Path(own_option(environment.parsed_options, "run_dir")))
        try:
            write_atomically(task.with_suffix(ANSWER_SUFFIX), json.dumps(_read_stores(environment, run, stores)))
        except OSError as error:  # Locust would log it and start a second load
            sys.stderr.write(f"{error}\n")
        try:
            _clean_up(environment, run)
        except Exception:  # likewise; the supervisor reports that data is left
            logging.getLogger("swarmproof.fleet").exception("the cleanup failed")
        sys.stderr.flush()
        os._exit(0)  # the user's libraries may have threads that never end

    return on_init


def read_instead_of_loading(job: ReadJob) -> None:
    from locust import events

    from swarmproof.locust_adapter.listeners import listeners_of

    read = _read_instead_of_loading(Path(job.task))

    @events.init_command_line_parser.add_listener  # type: ignore[untyped-decorator]
    def when_the_locustfile_is_there(**_: Any) -> None:
        if read not in listeners_of(events.init):  # its own listeners go first
            events.init.add_listener(read)
