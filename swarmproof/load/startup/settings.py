"""Filters the settings that a Locust process of a run reads from configuration files and variables.

A user's locustfile keeps them, as Locust promises, and a built-in scenario has none. The exception is what the
supervisor acts on: it takes those settings before the run (`supervisor.api.locust_settings`), and passes them as
options.
"""

import contextlib
import json
import os
import sys
from collections.abc import Callable, Collection, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from swarmproof.core.redaction import redact
from swarmproof.load.locust_adapter.parsers import (
    actions_by_flag,
    actions_of,
    intercept_parsing,
)
from swarmproof.load.options.own import PREFIX, is_complete, is_own
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.options.table import OPTIONS
from swarmproof.load.startup.plan_options import fit, why_unrecognized
from swarmproof.load.startup.target_options import set_defaults
from swarmproof.targets.stores.address import PASSWORD_VARIABLE

#: The sources of a locustfile.
USER_SCRIPT: Final = "own"
BUILT_IN: Final = "built-in"
#: The user typed `locust`, so its settings apply, except those that the supervisor has already acted on.
MAIN_JOB: Final = "main"
_ROLES: Final = frozenset({"master", "worker", "processes"})

#: They start processes or open ports, which only the command line may ask for. A login and TLS protect, and do apply.
OF_MASTER_WORKER_AND_WEB: Final = frozenset(
    {
        *("master", "master-bind-host", "master-bind-port", "expect-workers", "expect-workers-max-wait"),
        *("enable-rebalancing", "worker", "master-host", "master-port", "processes"),
        *("headless", "headful", "autostart", "autoquit", "web-host", "web-port", "web-base-path", "class-picker"),
    }
)
#: `swarmproof run` is never a worker, and refuses these on its command line too.
_OF_WORKER: Final = frozenset({"worker", "master-host", "master-port"})
#: Our options that the supervisor gives. Locust does not define them, so a locustfile may.
NOT_LOCUSTS: Final = frozenset(option.flag[2:] for option in OPTIONS.values() if option.is_decided_by_plan)
#: All options that the supervisor gives, and those that would make something else of the run than a load.
DECIDED_BY_PLAN: Final = OF_MASTER_WORKER_AND_WEB | {
    *NOT_LOCUSTS,
    *("locustfile", "host", "users", "spawn-rate", "run-time", "config-users", "exit-code-on-error"),
    *("list", "show-task-ratio", "show-task-ratio-json", "version", "help"),
}
#: Only the process that commands the load writes Locust's result files; any other would overwrite them.
_NO_FILES: Final = {"csv_prefix": None, "stats_history_enabled": False, "html_file": None, "json_file": None}
#: Our user classes refuse their options by raising SystemExit with this prefix and a message.
ERROR_PREFIX: Final = "locust: error: "
_CLASSES_VARIABLE: Final = "LOCUST_USER_CLASSES"
_HOST_VARIABLE: Final = "LOCUST_HOST"


def describe_ignored(ignored: Sequence[str]) -> str:
    """Return the notice for ignored settings, such as "processes (locust.conf)", with the options that replace them."""
    names = {one.partition(" ")[0] for one in ignored} & (OF_MASTER_WORKER_AND_WEB - _OF_WORKER)
    flags = ", ".join(f"--{name}" for name in sorted(names))
    remedy = f"; master, worker and web options apply only on the command line, as {flags}" if flags else ""
    return f"these Locust settings are not used: {', '.join(ignored)}{remedy}"


class Settings:
    """Sorts Locust's settings into those that apply and those that are ignored.

    The file `report` gets {"applied": [...], "ignored": [...]}, and under "refused" why there can be no load.
    "options" lists the command line options that Locust and the locustfile define. "is_complete" says that all
    settings have been read.

    The options in `taken` apply in any case. With `is_host_open`, so does a LOCUST_HOST that the script sets itself,
    as by loading a .env file: the supervisor cannot have seen it.
    """

    def __init__(self, source: str, report: Path, taken: Collection[str] = (), *, is_host_open: bool = False) -> None:
        self._taken, self._is_host_open = taken, is_host_open
        self._inherited_host = os.environ.get(_HOST_VARIABLE)
        self._empty_files: set[str] = set()
        self._reads_settings = source != BUILT_IN
        self._decided = _ROLES if source == MAIN_JOB else DECIDED_BY_PLAN
        self._report = report
        self._found: dict[str, bool] = {}
        self._refused = ""
        self._is_complete = False
        self._options: list[str] = []

    @property
    def script_host(self) -> str:
        """The LOCUST_HOST that the script has set itself; "" if it has set none."""
        host = os.environ.get(_HOST_VARIABLE, "")
        return "" if host == self._inherited_host else host

    def leave_to_script(self, actions: Mapping[str, Any]) -> None:
        """A setting such as `rate` applies after all if the locustfile defines that option."""
        taken = {name for name in NOT_LOCUSTS if f"--{name}" in actions and not is_own(actions[f"--{name}"])}
        self._decided = (self._decided - taken) | {PREFIX[2:] + name for name in taken}

    def report_options(self, actions: Mapping[str, Any]) -> None:
        """Report the options of the complete parser, except for those that swarmproof has added."""
        options = sorted(flag for flag, action in actions.items() if not is_own(action))
        if options != self._options:
            self._options = options
            self._write()

    def applies(self, option: str, where: str) -> bool:
        """Return and report whether `option` applies when the file or variable `where` sets it."""
        name = option.lstrip("-").replace("_", "-")
        if name in self._taken:
            return True
        if name == "locustfile" or (name == "headless" and name in self._decided):  # not worth a message
            return False
        is_scripts_host = where == _HOST_VARIABLE and os.environ.get(where) != self._inherited_host
        applies = self._reads_settings and (name not in self._decided or (is_scripts_host and self._is_host_open))
        if self._found.get(f"{name} ({where})") is not applies:
            self._found[f"{name} ({where})"] = applies
            self._write()
        return applies

    def select(self, items: Mapping[str, Any], file: str) -> dict[str, Any]:
        """Return those items of a configuration file that apply."""
        if not items:
            self._empty_files.add(file)
        return {key: value for key, value in items.items() if self.applies(key, file)}

    def check_config(self, file: object) -> None:
        """Refuse a file of --config that sets nothing. Locust would go on, and load the classes' own hosts."""
        if isinstance(file, str) and os.path.expanduser(file) in self._empty_files:
            remedy = "put its settings below a line [tool.locust]" if file.endswith(".toml") else "add its settings"
            self.refuse(f"--config {file} sets nothing; {remedy}, or leave the option out")

    def report_complete(self) -> None:
        if not self._is_complete:
            self._is_complete = True
            self._write()

    def refuse(self, sentence: str) -> None:
        """Report why there can be no load, and end this process."""
        self._refused = self._refused or redact(sentence)
        self._write()
        sys.exit(f"error: {sentence}")

    def _write(self) -> None:
        found: dict[str, Any] = {
            "applied": sorted(name for name, applies in self._found.items() if applies),
            "ignored": sorted(name for name, applies in self._found.items() if not applies),
            "options": self._options,
            "is_complete": self._is_complete,
        }
        if self._refused:
            found["refused"] = self._refused
        with contextlib.suppress(OSError):  # a full disk costs a line on the console
            self._report.write_text(json.dumps(found) + "\n", encoding="utf-8")

    def environment(self, actions: list[Any], variables: Mapping[str, str]) -> dict[str, str]:
        """Return the environment `variables` without those that set an option which does not apply."""
        ignored = {
            action.env_var
            for action in actions
            if action.env_var not in (None, PASSWORD_VARIABLE)
            and action.env_var in variables
            and action.option_strings
            and not self.applies(max(action.option_strings, key=len), action.env_var)
        }
        return {name: value for name, value in variables.items() if name not in ignored}


def install(
    settings: Settings,
    *,
    writes_files: bool = True,
    target_options: Mapping[str, Sequence[str]] | None = None,
    has_claim: bool = False,
) -> None:
    """Make Locust's parsers skip the settings that do not apply. `writes_files`: whether --csv and --html count."""

    def parse_known_args(parser: Any, parse: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        if is_complete(parser):
            sys.argv[1:] = fit(sys.argv[1:], parser, for_worker="--worker" in sys.argv)
            settings.leave_to_script(actions_by_flag(parser))
            settings.report_options(actions_by_flag(parser))
            set_defaults(parser, target_options or {})
            if has_claim:
                parser.set_defaults(**RunSettings(may_read_replicas=True).as_options())
        options["env_vars"] = settings.environment(actions_of(parser), options.get("env_vars", os.environ))
        parser.set_defaults(run_planned=True)  # see `launch.is_planned`
        parsed, unknown = parse(parser, *arguments, **options)
        if is_complete(parser):
            settings.check_config(getattr(parsed, "config", None))
            settings.report_complete()
        if not writes_files:
            vars(parsed).update(_NO_FILES, print_stats=False, autostart=False, autoquit=-1)
        return parsed, unknown

    def error(message: str) -> None:
        settings.refuse(why_unrecognized(message) or message)

    intercept_parsing(parse_known_args, settings.select, error)
    if _CLASSES_VARIABLE in os.environ and not settings.applies("user-classes", _CLASSES_VARIABLE):
        del os.environ[_CLASSES_VARIABLE]
