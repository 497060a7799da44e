"""The main job, for `locust` without `-f`: all protocols under load, the Raft leader killed, and a verdict.

    locust --headless -u 20     until Ctrl-C, or as long as -t says
    locust                      the same in the web UI
    locust --master             the same with workers, each started as `locust --worker`

The servers, the kill and the limits are in main.toml, and the users in mixed.py. `[tool.locust]` in pyproject.toml
names this file; the underscore keeps it out of the scenarios of plans, and out of `locust -f locustfiles/`.

The supervisor cannot live in a process that gevent has patched, so this one replaces itself with
`swarmproof.commands.main_job`, before it imports the users. That keeps the pid, the terminal and the exit code of the
command, and starts Locust again as its child, with the arguments that were typed. While this file is unedited, most
commands are replaced even before Locust loads it; see `swarmproof.load.startup.hand_over`.
"""

import os
import sys
from pathlib import Path

from locust.argument_parser import DEFAULT_CONFIG_FILES, get_empty_argument_parser

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.locust_adapter.locust_help import asks_for_help
from swarmproof.load.options.own import is_planned
from swarmproof.load.startup.hand_over import hand_over
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.runtime.platform_support import require_unix
lazy from swarmproof.load.fleet.joining.scripts import main_users


def _hand_over_to_supervisor(folder: Path) -> None:
    """Replace this process by the supervisor. Returns only in a process that commands no new test, such as a worker."""
    if "locust.main" not in sys.modules or asks_for_help(sys.argv, sys.orig_argv):
        return
    _prefer_own_locustfile()
    if not _commands_test():
        return
    try:
        require_unix("the main job, which starts servers,")
    except TargetError as error:
        print(f"error: {error}", file=sys.stderr)
        sys.exit(EXIT_HARNESS)
    hand_over(folder)


def _commands_test() -> bool:
    """Locust's whole parser would take the users' options for abbreviations of its own, so this one has only a few."""
    parser = get_empty_argument_parser(add_help=False)
    parser.add_argument("--worker", action="store_true", env_var="LOCUST_MODE_WORKER")
    for flags in (["-l", "--list"], ["--show-task-ratio"], ["--show-task-ratio-json"]):
        parser.add_argument(*flags, action="store_true", dest="only_prints")
    options, _ = parser.parse_known_args()
    return not (options.worker or options.only_prints or is_planned(options))


def _prefer_own_locustfile() -> None:
    """A locustfile.py or locust.conf that the user has put into the checkout outranks our pyproject.toml."""
    chosen, own = (
        get_empty_argument_parser(add_help=False, default_config_files=files).parse_known_args()[0].locustfile
        for files in (DEFAULT_CONFIG_FILES, [name for name in DEFAULT_CONFIG_FILES if name != "pyproject.toml"])
    )
    if own != chosen and os.path.exists(own.partition(",")[0]):
        os.execv(sys.executable, [sys.executable, *sys.orig_argv[1:], "-f", own])


FOLDER = Path(__file__).parent
_hand_over_to_supervisor(FOLDER)
globals().update({user.__name__: user for user in main_users(FOLDER)})  # Locust looks for the classes in this module
