"""`locust` as a plan starts it: the plan decides what load it is, whatever Locust's settings on this machine say.

    python -P -m swarmproof.fleet._startup.settings built-in|own|main FILE TOLD LOCUST-ARGUMENT ...

Locust also reads ~/.locust.conf, locust.conf, pyproject.toml and the environment. With a built-in scenario none of it
counts, nor do modules in the working directory. A user's own locustfile keeps both, as Locust promises, but for what
the plan has keys for. FILE gets the names of what applies and of what does not: {"applied": [...], "ignored": [...]},
and as "refused" why there can be no load. TOLD is `own_locustfile.Told`.
"""

import contextlib
import json
import os
import sys
from collections.abc import Callable, Mapping
from importlib import import_module
from pathlib import Path
from typing import Any, Final

from swarmproof.fleet._startup.plan_options import fit
from swarmproof.fleet._startup.script_output import _announce_host, marking_script_output
from swarmproof.locust_adapter.parsers import (
    actions_by_flag,
    actions_of,
    intercept_parsing,
)
from swarmproof.locust_adapter.startup import load_without_working_directory
from swarmproof.own_options import PREFIX, is_complete, is_own
from swarmproof.redaction import redact
from swarmproof.stores.address import PASSWORD_VARIABLE

OWN: Final = "own"
BUILT_IN: Final = "built-in"
#: The user typed `locust`, so its settings apply, except those that the supervisor has already acted on.
MAIN_JOB: Final = "main"
_ROLES: Final = frozenset({"master", "worker", "processes"})

#: Options that the keys of a plan stand for, and those that would make something else of the run than a load.
DECIDED_BY_PLAN: Final = frozenset(
    {
        *("locustfile", "host", "users", "spawn-rate", "run-time", "rate", "arrivals", "arrivals-seed", "max-lateness"),
        *("engine", "run-dir", "headless", "headful", "autostart", "autoquit", "web-host", "web-port", "config-users"),
        *("master", "master-bind-host", "master-bind-port", "expect-workers", "expect-workers-max-wait"),
        *("enable-rebalancing", "worker", "master-host", "master-port", "processes", "exit-code-on-error"),
        *("list", "show-task-ratio", "show-task-ratio-json", "version", "help"),
    }
)
#: Those of them that Locust does not define, so that a locustfile may.
NOT_LOCUSTS: Final = frozenset({"rate", "arrivals", "arrivals-seed", "max-lateness", "engine", "run-dir"})
#: Only the process that commands the load writes Locust's result files; any other would overwrite them.
_NO_FILES: Final = {"csv_prefix": None, "stats_history_enabled": False, "html_file": None, "json_file": None}
#: How our users end Locust before any load, with a sentence about what they were given.
MISTAKE: Final = "locust: error: "
_CLASSES_VARIABLE: Final = "LOCUST_USER_CLASSES"


class Settings:
    """What Locust's settings of this machine say, sorted into what applies and what does not."""

    def __init__(self, whose: str, report: Path) -> None:
        self._own = whose != BUILT_IN
        self._decided = _ROLES if whose == MAIN_JOB else DECIDED_BY_PLAN
        self._report = report
        self._found: dict[str, bool] = {}
        self._refused = ""

    def leave_to_script(self, actions: Mapping[str, Any]) -> None:
        """A setting such as `rate` applies after all if the locustfile defines that option."""
        taken = {name for name in NOT_LOCUSTS if f"--{name}" in actions and not is_own(actions[f"--{name}"])}
        self._decided = (self._decided - taken) | {PREFIX[2:] + name for name in taken}

    def applies(self, option: str, where: str) -> bool:
        """Whether `option` (with or without dashes) counts when it is set there; it is noted."""
        name = option.lstrip("-").replace("_", "-")
        if name == "locustfile":  # only the default of -f, which every plan gives: not worth a message
            return False
        applies = self._own and name not in self._decided
        if self._found.get(f"{name} ({where})") is not applies:
            self._found[f"{name} ({where})"] = applies
            self._write()
        return applies

    def refuse(self, sentence: str) -> None:
        """End this process: there can be no load."""
        self._refused = self._refused or redact(sentence)
        self._write()
        sys.exit(f"error: {sentence}")

    def _write(self) -> None:
        found: dict[str, Any] = {
            "applied": sorted(name for name, applies in self._found.items() if applies),
            "ignored": sorted(name for name, applies in self._found.items() if not applies),
        }
        if self._refused:
            found["refused"] = self._refused
        with contextlib.suppress(OSError):  # a full disk costs a line on the console
            self._report.write_text(json.dumps(found) + "\n", encoding="utf-8")

    def environment(self, actions: list[Any], variables: Mapping[str, str]) -> dict[str, str]:
        """The variables without those that stand for an option which does not apply."""
        ignored = {
            action.env_var
            for action in actions
            if action.env_var not in (None, PASSWORD_VARIABLE)
            and action.env_var in variables
            and action.option_strings
            and not self.applies(max(action.option_strings, key=len), action.env_var)
        }
        return {name: value for name, value in variables.items() if name not in ignored}


def install(settings: Settings, *, writes_files: bool = True) -> None:
    """Let all of Locust's parsers ask `settings`."""

    def parse_known_args(parser: Any, parse: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        if is_complete(parser):
            sys.argv[1:] = fit(sys.argv[1:], parser, for_worker="--worker" in sys.argv)
            settings.leave_to_script(actions_by_flag(parser))
        options["env_vars"] = settings.environment(actions_of(parser), options.get("env_vars", os.environ))
        parser.set_defaults(run_planned=True)  # see `launch.is_planned`
        parsed, unknown = parse(parser, *arguments, **options)
        if not writes_files:
            vars(parsed).update(_NO_FILES, print_stats=False, autostart=False, autoquit=-1)
        return parsed, unknown

    def error(message: str) -> None:
        from swarmproof.fleet._startup.locustfile import why_unrecognized

        settings.refuse(why_unrecognized(message) or message)

    intercept_parsing(parse_known_args, settings.applies, error)
    if _CLASSES_VARIABLE in os.environ and not settings.applies("user-classes", _CLASSES_VARIABLE):
        del os.environ[_CLASSES_VARIABLE]


def _suit(settings: Settings, told: str) -> None:
    from locust import events

    from swarmproof.fleet._startup.hosts import separate_ports
    from swarmproof.fleet._startup.locustfile import Told, suit

    @events.init.add_listener  # type: ignore[untyped-decorator]
    def on_init(environment: Any, **_: Any) -> None:
        suit(environment, Told.from_text(told), settings.refuse, _announce_host)
        # Workers that the user starts get them with the other options.
        environment.parsed_options.run_hosts = {user.__name__: user.host for user in environment.user_classes}
        environment.parsed_options.run_ports = separate_ports(environment)


def prepare(whose: str, report: Path, told: str) -> Settings:
    """Everything before Locust's own `main`, which finds its arguments in sys.argv."""
    settings = Settings(whose, report)
    install(settings, writes_files=report != Path(os.devnull))
    if whose != OWN:
        load_without_working_directory()
    import_module("swarmproof.fleet._startup.with_extension")  # Locust with our extension
    if whose == OWN:
        _suit(settings, told)
    return settings


def main() -> None:
    whose, report, told = sys.argv[1], Path(sys.argv[2]), sys.argv[3]
    sys.argv = ["locust", *sys.argv[4:]]
    settings = prepare(whose, report, told)
    try:
        with marking_script_output() if whose == OWN else contextlib.nullcontext():
            import_module("locust.main").main()
    except SystemExit as end:
        if isinstance(end.code, str) and end.code.startswith(MISTAKE):
            settings.refuse(end.code.removeprefix(MISTAKE))
        raise


if __name__ == "__main__":
    main()
