"""The final reads of stores. Each is read through the user class that wrote to it."""

import logging
import os
import sys
import traceback
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from locust import events
from locust.env import Environment
from locust.runners import MasterRunner

from swarmproof.load.final_reading.phase import FinalReader
from swarmproof.load.locust_adapter.environment.parts import available_classes
from swarmproof.load.locust_adapter.listeners import listeners_of
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.setups.registry import SETUPS
from swarmproof.load.startup.jobs import ReadJob
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.histories.writers import Written, store_names, written_in
from swarmproof.records.run.read_protocol import STORES, failed, read_task, task_file, write_answers
from swarmproof.records.run.run_info import FinalRead, RunInfo, update_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.step_progress import publishing
lazy from swarmproof.targets.stores.housekeeping import redact_password

PROCESS: Final = "final-reads"


class StoreReader(FinalReader):
    """Reads everything that the users wrote, at every node. Then it removes the run's data from existing clusters."""

    kind, step, rank = "stores", STORES, 100

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        """Return the names of the user classes that can read back what they wrote."""
        return [one.__name__ for one in user_classes if hasattr(one, "read_written")]

    @classmethod
    def reads_in(cls, environment: Environment) -> bool:
        """Return False also if the script's listeners may leave this process without a working client.

        They may close a shared connection after the load, or open it only in workers. A supervisor then starts a
        `read` job, in which the script is set up afresh. That job would lack the values of `@setup` functions, and
        read after their clean-up.
        """
        hooks = [environment.events.test_stopping, environment.events.test_stop, environment.events.quitting]
        hooks += [environment.events.init] if isinstance(environment.runner, MasterRunner) else []
        packages = {getattr(one, "__module__", "").partition(".")[0] for hook in hooks for one in listeners_of(hook)}
        needs_new_process = is_planned(environment.parsed_options) and not packages <= {"swarmproof", "locust"}
        return super().reads_in(environment) and (bool(SETUPS.declared) or not needs_new_process)

    def read(self) -> None:
        """Read the stores that the supervisor names, or without one, all that the history shows."""
        environment, run = self.phase.environment, self.phase.run
        if self.phase.is_supervised:
            _do_task(environment, run, task_file(run, STORES))
        else:
            reads = {name: FinalRead.from_json(one) for name, one in read_back(environment, run).items()}
            update_run_info(run, RunInfo(final_reads=reads))


def read_back(environment: Environment, run: RunDirectory) -> dict[str, Any]:
    """Read all stores in the run's history, and return `final_reads` of run.json. Raises HistoryError or OSError."""
    recorder.stop()
    stores = written_in(run)
    reads = dict(zip(store_names(stores), _read_stores(environment, run, stores), strict=True)) if stores else {}
    _clean_up(environment, run)
    return reads


def read_instead_of_loading(job: ReadJob) -> None:
    """Make this process do the job's task and exit, when the `init` listeners of the locustfile have run."""

    def on_init(environment: Environment, **_: Any) -> None:
        try:
            run = RunDirectory(Path(own_option(environment.parsed_options, "run_dir")))
            with publishing(run):
                _do_task(environment, run, Path(job.task))
        except BaseException:  # Locust would log it and start a second load
            traceback.print_exc()
        sys.stderr.flush()
        os._exit(0)  # the user's libraries may have threads that never end

    @events.init_command_line_parser.add_listener  # type: ignore[untyped-decorator]
    def after_the_locustfile(**_: Any) -> None:
        if on_init not in listeners_of(events.init):
            events.init.add_listener(on_init)


def _do_task(environment: Environment, run: RunDirectory, task: Path) -> None:
    """Read the stores in the supervisor's task file, and write the answers beside it. Raises OSError."""
    try:
        write_answers(task, _read_stores(environment, run, read_task(task)))
    finally:
        try:
            _clean_up(environment, run)
        except Exception:  # the supervisor reports that data is left
            logging.getLogger("swarmproof.fleet").exception("the cleanup failed")


def _classes_with(environment: Environment, method: str) -> list[Any]:
    known = (*environment.user_classes, *available_classes(environment).values())
    return [one for one in dict.fromkeys(known) if hasattr(one, method)]


def _clean_up(environment: Environment, run: RunDirectory) -> None:
    if able := _classes_with(environment, "remove_written"):
        able[0].remove_written(environment, run)


def _read_stores(environment: Environment, run: RunDirectory, stores: Sequence[Written]) -> list[dict[str, Any]]:
    log = OperationLog(run.operations_dir / f"{PROCESS}.msgpack", PROCESS)
    recorder.operations = log  # what `on_start` writes belongs to the history, too
    recorder.keep_events(run, PROCESS)
    try:
        return [_read_store(environment, run, store, log) for store in stores]
    finally:
        recorder.operations = None
        recorder.stop()
        log.close()


def _read_store(environment: Environment, run: RunDirectory, store: Written, log: OperationLog) -> dict[str, Any]:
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
        password = own_option(environment.parsed_options, "store_password")
        sys.stderr.write(redact_password(traceback.format_exc(), password))
        return failed(store, redact_password(f"{type(error).__name__}: {error}", password))
    return found
