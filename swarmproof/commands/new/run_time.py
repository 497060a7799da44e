"""The users, ramp, warm-up and length of a generated plan. A load shape or a `Load` has its own."""

import ast
from pathlib import Path
from typing import Final, TypeGuard

_BASES: Final = frozenset({"LoadTestShape", "RateShape"})
#: How far imports of neighbouring modules are followed. They may form a cycle.
_MAX_IMPORT_DEPTH: Final = 3
_USERS: Final = "users = 20"
RAMP: Final = "spawn_rate = 5  # users per second"
WARM_UP: Final = 'warm_up = "5s"  # left out of the figures and thresholds'
LOGIN_WAIT: Final = 'login_wait = "2m"  # faults wait for on_start, unless no user finishes it for this long'
ENDS_BY_ITSELF: Final = (
    "# The load ends by itself when the recovery from the last fault is decided: usually 15 s after the restart,\n"
    "# but up to 2 minutes later if requests are rare or still fail. A run time fixes the length instead."
)


def timing_lines(locustfile: Path, *, has_fault: bool = True) -> str:
    """Return the lines for `[load]`. The file is read, not run."""
    if any(_shapes_in(locustfile, locustfile.parent, _MAX_IMPORT_DEPTH).values()):
        return (
            f'{_USERS}\n{WARM_UP}\n{LOGIN_WAIT}\n# The load shape ends the run. If it never ends, set run_time = "30s".'
        )
    if _declares_load(locustfile):
        return (
            f"# {_USERS}  # the default, for the classes without a Load\n{LOGIN_WAIT}\n"
            '# The run ends when every Load is done. If a class never ends, set run_time = "30s".'
        )
    length = ENDS_BY_ITSELF if has_fault else 'run_time = "30s"  # remove it when you add a fault'
    return f"{_USERS}\n{RAMP}\n{WARM_UP}\n{LOGIN_WAIT}\n{length}"


def _declares_load(file: Path) -> bool:
    """Whether it has a `Load` that sets more than `fresh_session`."""
    loads = (node for node in nodes_of(file) if is_call_of(node, "Load"))
    return any(keyword.arg != "fresh_session" for call in loads for keyword in call.keywords)


def is_call_of(node: ast.AST, *names: str) -> TypeGuard[ast.Call]:
    return isinstance(node, ast.Call) and ast.unparse(node.func).removeprefix("swarmproof.") in names


def nodes_of(file: Path) -> list[ast.AST]:
    try:
        return list(ast.walk(ast.parse(file.read_bytes())))
    except OSError, SyntaxError, ValueError:
        return []


def _shapes_in(file: Path, root: Path, depth: int) -> dict[str, bool]:
    """Return the shapes that a module defines or imports from under `root`, and whether each is not abstract."""
    shapes: dict[str, bool] = {}
    for node in nodes_of(file):
        if isinstance(node, ast.ImportFrom) and node.module and depth:
            folder = file.parent if node.level else root
            theirs = _shapes_in(folder / f"{node.module.replace('.', '/')}.py", root, depth - 1)
            theirs = dict.fromkeys(_BASES, False) | theirs
            for alias in node.names:
                if alias.name == "*":
                    shapes |= theirs
                elif alias.name in theirs:
                    shapes[alias.asname or alias.name] = theirs[alias.name]
        elif isinstance(node, ast.ClassDef):
            bases = {ast.unparse(base).rpartition(".")[2] for base in node.bases}
            if bases & {*_BASES, *shapes}:
                shapes[node.name] = "abstract = True" not in map(ast.unparse, node.body)
    return shapes
