"""`locust -f FILE --help` shows the options that FILE brings, ours among them.

Locust prints its help before it imports the locustfile, so nothing in there can add to it. What comes earlier is
gevent: when a program has it patch the standard library, it calls whom a distribution names as an entry point
(`gevent.plugins.monkey.did_patch_all` in pyproject.toml). That is `prepare`. It looks at the command line, and does
nothing but for `locust` with `--help`. There it waits until Locust looks for plugins, which it does when its parser can
be had, and has the locustfile imported before that is built.

Nothing is imported here but what every Python has loaded already. A Locust that does these things in another way shows
its own options only.
"""

import sys
from collections.abc import Sequence
from types import ModuleType
from typing import Any, Final

#: What Locust tries to import when the rest of it is there.
_LAST_IMPORT: Final = "locust_plugins"


def prepare(_event: object) -> None:
    """Called by gevent."""
    if asks_for_help(sys.argv, sys.orig_argv):
        sys.meta_path.insert(0, _WaitForPlugins())


def asks_for_help(arguments: Sequence[str], of_python: Sequence[str]) -> bool:
    """Whether this is `locust ... --help`, or `python -m locust ... --help`, whose name is not known yet."""
    name = arguments[0].replace("\\", "/").rsplit("/", 1)[-1].removesuffix(".exe") if arguments else ""
    is_locust = name == "locust" or (name == "-m" and "locust" in of_python)
    return is_locust and not {"-h", "--help"}.isdisjoint(arguments[1:])


class _WaitForPlugins:
    """A finder of modules that finds none, and notes when a certain one is looked for."""

    def find_spec(self, name: str, _path: object = None, _target: ModuleType | None = None) -> None:
        if name == _LAST_IMPORT:
            sys.meta_path.remove(self)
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
