"""Reads the command line of the main job, whose options and hosts are known only when its users have been imported."""

import os
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

from locust.argument_parser import get_parser

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.fleet.joining.scripts import main_users
from swarmproof.load.options.further_hosts import host_option_of
from swarmproof.load.startup.plan_options import key_of


def read_main_command(folder: Path) -> dict[str, Any]:
    """Return the job that `sys.argv` asks for. A mistake is printed, and raises SystemExit."""
    sys.path[:0] = [str(folder), os.getcwd()]  # as Locust does for a locustfile
    users = main_users(folder)
    parser = get_parser()
    parser.prog = "locust"
    parser.set_defaults(web_port=None, master_bind_port=None)
    parser.set_defaults(**dict.fromkeys(_host_options(users)))
    if any(word.partition("=")[0] == "--fault" for word in sys.argv):
        _refuse("plain `locust` has no --fault; add a [[fault]] table to locustfiles/main.toml")
    return _job(parser.parse_args(), users)


def _host_options(users: Sequence[Any]) -> list[str]:
    return list(dict.fromkeys(filter(None, map(host_option_of, users))))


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
