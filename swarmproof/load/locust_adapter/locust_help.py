"""What must happen in `locust` before it reads its options, and so before it imports the locustfile.

`locust.conf` is read like every other file of a user, and `locust -f FILE --help` shows the options that FILE brings.
A locustfile that imports any part of swarmproof gets protected ports, even if that part is not the extension.

What comes that early is gevent: when a program has it patch the standard library, it calls whom a distribution names as
an entry point (`gevent.plugins.monkey.will_patch_all` in pyproject.toml). That is `prepare`. It does nothing unless the
program is `locust`. The main job's supervisor takes over here. Other commands wait until Locust looks for plugins,
which it does when its parser can be had.

A Locust that does these things in another way reads its files itself, and shows its own options only.
"""

import sys
from collections.abc import Sequence
from importlib import import_module
from types import ModuleType
from typing import Any, Final

lazy from swarmproof.load.locust_adapter.parsers import decode_config_files
lazy from swarmproof.load.locust_adapter.startup import after_script_imports_us

#: What Locust tries to import when the rest of it is there.
_LAST_IMPORT: Final = "locust_plugins"
#: As an entry point, this module starts those of higher layers.
_HAND_OVER: Final = "swarmproof.load.startup.hand_over"
_PORTS: Final = "swarmproof.load.fleet.listening"


def prepare(_event: object) -> None:
    """Called by gevent."""
    if _is_locust(sys.argv, sys.orig_argv):
        import_module(_HAND_OVER).hand_over_early()
        sys.meta_path.insert(0, _WaitForPlugins(wants_help=asks_for_help(sys.argv, sys.orig_argv)))


def _is_locust(arguments: Sequence[str], of_python: Sequence[str]) -> bool:
    """Whether this is `locust`, or `python -m locust`, whose name is not known yet."""
    name = arguments[0].replace("\\", "/").rsplit("/", 1)[-1].removesuffix(".exe") if arguments else ""
    return name == "locust" or (name == "-m" and "locust" in of_python)


def asks_for_help(arguments: Sequence[str], of_python: Sequence[str]) -> bool:
    return _is_locust(arguments, of_python) and not {"-h", "--help"}.isdisjoint(arguments[1:])


class _WaitForPlugins:
    """A finder of modules that finds none, and notes when a certain one is looked for."""

    def __init__(self, *, wants_help: bool) -> None:
        self._wants_help = wants_help

    def find_spec(self, name: str, _path: object = None, _target: ModuleType | None = None) -> None:
        if name == _LAST_IMPORT:
            sys.meta_path.remove(self)
            decode_config_files()
            if "locust.main" in sys.modules:
                after_script_imports_us(lambda: import_module(_PORTS).protect_ports())
            if self._wants_help:
                _import_locustfiles_first()


def _import_locustfiles_first() -> None:
    from locust import argument_parser

    from swarmproof.load.locust_adapter.patches import Function, around, unwrap

    @around(argument_parser, "get_parser")
    def get_whole_parser(get_parser: Function, *arguments: Any, **named: Any) -> Any:
        unwrap(argument_parser, "get_parser")
        _import_locustfiles(argument_parser)
        return get_parser(*arguments, **named)


def _import_locustfiles(argument_parser: Any) -> None:
    from pathlib import Path

    from locust.util.load_locustfile import load_locustfile

    options, _ = argument_parser.get_empty_argument_parser(add_help=False).parse_known_args()
    for name in (name.strip() for name in options.locustfile.split(",")):
        if not Path(name).exists():
            continue  # help is for those, too, who have none yet
        try:
            for path in argument_parser.parse_locustfile_paths([name]):
                load_locustfile(path)
        except (Exception, SystemExit) as error:
            print(f"{name} cannot be imported, so its options are missing here: {error!r}\n", file=sys.stderr)
