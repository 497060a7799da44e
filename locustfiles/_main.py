"""The main job, for `locust` without `-f`: all protocols under load, the Raft leader killed, and a verdict.

    locust --headless -u 20     until Ctrl-C, or as long as -t says
    locust                      the same in the web UI
    locust --master             the same with workers, each started as `locust --worker`

The servers, the kill and the limits are in main.toml, and the users in mixed.py. `[tool.locust]` in pyproject.toml
names this file; the underscore keeps it out of the scenarios of plans, and out of `locust -f locustfiles/`.

The supervisor cannot live in a process that gevent has patched, so this one replaces itself with
`swarmproof.commands.main_job`. That keeps the pid, the terminal and the exit code of the command, and starts Locust
again as its child, with the arguments that were typed.
"""

import json
import os
import sys
from collections.abc import Sequence
from importlib import import_module
from pathlib import Path
from typing import Any, Final, NoReturn

from locust.argument_parser import DEFAULT_CONFIG_FILES, get_empty_argument_parser, get_parser

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.fleet.joining.scripts import edited_main_users
from swarmproof.load.locust_adapter.locust_help import asks_for_help
from swarmproof.load.options.further_hosts import host_option_of, user_classes_in
from swarmproof.load.options.own import is_planned
from swarmproof.load.startup.plan_options import key_of
from swarmproof.load.startup.used_files import MAIN_SCENARIO, SCENARIOS_PACKAGE
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.lost_output import flush_or_drop
from swarmproof.targets.runtime.own_python import own_environment, own_program
from swarmproof.targets.runtime.platform_support import require_unix

_PROGRAM: Final = "swarmproof.commands.main_job"
_PLAN: Final = "main.toml"


def _users_in(folder: Path) -> tuple[Any, ...]:
    """Return the user classes of the main job whose locustfile is in this folder."""
    # Locust has put the locustfile's folder on the import path.
    module = import_module(MAIN_SCENARIO if edited_main_users(folder) else f"{SCENARIOS_PACKAGE}.{MAIN_SCENARIO}")
    return user_classes_in(vars(module))


def _hand_over_to_supervisor(users: Sequence[Any], folder: Path) -> None:
    """Replace this process by the supervisor. Returns only in a process that commands no new test, such as a worker.

    Unless `folder` has a main.toml, the job has the plan that came with the package.
    """
    if "locust.main" not in sys.modules or asks_for_help(sys.argv, sys.orig_argv):
        return
    _prefer_own_locustfile()
    parser = get_parser()
    parser.set_defaults(web_port=None, master_bind_port=None)
    parser.set_defaults(**dict.fromkeys(_host_options(users)))
    if any(word.partition("=")[0] == "--fault" for word in sys.argv):
        _refuse("plain `locust` has no --fault; add a [[fault]] table to locustfiles/main.toml")
    options = parser.parse_args()
    only_prints = options.list_commands or options.show_task_ratio or options.show_task_ratio_json
    if options.worker or only_prints or is_planned(options):
        return
    try:
        require_unix("the main job, which starts servers,")
    except TargetError as error:
        _refuse(str(error))
    job = _job(options, users) | _plan_in(folder)
    command = own_program(_PROGRAM, json.dumps(job), *sys.argv[1:])
    flush_or_drop(sys.stdout)
    os.execve(command[0], command, os.environ | own_environment())


def _plan_in(folder: Path) -> dict[str, str]:
    """Return the job's field for the plan in this folder. Messages name it, so a short path is better."""
    if not (plan := folder / _PLAN).is_file():
        return {}
    return {"plan_file": str(plan.relative_to(Path.cwd()) if plan.is_relative_to(Path.cwd()) else plan)}


def _host_options(users: Sequence[Any]) -> list[str]:
    return list(dict.fromkeys(filter(None, map(host_option_of, users))))


def _prefer_own_locustfile() -> None:
    """A locustfile.py or locust.conf that the user has put into the checkout outranks our pyproject.toml."""
    chosen, own = (
        get_empty_argument_parser(add_help=False, default_config_files=files).parse_known_args()[0].locustfile
        for files in (DEFAULT_CONFIG_FILES, [name for name in DEFAULT_CONFIG_FILES if name != "pyproject.toml"])
    )
    if own != chosen and os.path.exists(own.partition(",")[0]):
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:], "-f", own])


def _job(options: Any, users: Sequence[Any]) -> dict[str, Any]:
    """The fields of `swarmproof.commands.main_job.MainJob`."""
    _check(options, users)
    chosen = [user for user in users if not options.user_classes or user.__name__ in options.user_classes]
    hosts = {option: getattr(options, option) for option in _host_options(chosen)}
    classes = []
    if options.host:
        user = _user_for(options.host, chosen)
        if len(options.user_classes) > 1 or any(hosts.values()):
            _refuse("-H is the host of one user class; name several hosts with --kv-host, --envelope-host and so on")
        hosts = {host_option_of(user): options.host}
        classes = [] if options.user_classes else [user.__name__]
    return {
        "hosts": hosts,
        "host_options": _host_options(users),
        "typed": [key_of(word.partition("=")[0]) for word in sys.argv[1:] if word.startswith("--")],
        "classes": classes,
        "users": options.num_users,
        "spawn_rate": options.spawn_rate,
        "run_time_s": options.run_time or None,
        "processes": (os.cpu_count() or 1) if options.processes == -1 else options.processes or 0,
        "web": options.headful or not options.headless,
        "run_dir": options.run_dir,
        "launch": {
            "expect_workers": options.expect_workers if options.master else 0,
            "master_bind_host": options.master_bind_host,
            "master_bind_port": options.master_bind_port,
            "web_host": options.web_host,
            "web_port": options.web_port,
            "has_class_picker": options.class_picker,
        },
    }


def _check(options: Any, users: Sequence[Any]) -> None:
    names = [user.__name__ for user in users]
    if unknown := sorted(set(options.user_classes) - set(names)):
        _refuse(f"unknown user class {unknown[0]}; choose from {', '.join(names)}")
    if options.json:
        _refuse("the main job prints its verdict to standard output; use --json-file instead of --json")
    if "," in options.locustfile:
        _refuse("the main job cannot be combined with other locustfiles; use -f locustfiles/mixed.py,... instead")
    if options.master and options.expect_workers < 1:
        _refuse("--expect-workers must be at least 1")


def _user_for(host: str, users: Sequence[Any]) -> Any:
    schemes_of = {user: getattr(user, "schemes", ()) for user in filter(host_option_of, users)}
    for user, known in schemes_of.items():
        if host.partition("://")[0] in known:
            return user
    schemes = ", ".join(dict.fromkeys(f"{scheme}://" for known in schemes_of.values() for scheme in known))
    return _refuse(
        f"-H must start with one of {schemes}; for another store use `swarmproof run store -H ADDRESS`, "
        "and for HTTP name your own locustfile with -f"
    )


def _refuse(sentence: str) -> NoReturn:
    print(f"error: {sentence}", file=sys.stderr)
    sys.exit(EXIT_HARNESS)


FOLDER = Path(__file__).parent
USERS = _users_in(FOLDER)
globals().update({user.__name__: user for user in USERS})  # Locust looks for the classes in this module

_hand_over_to_supervisor(USERS, FOLDER)
