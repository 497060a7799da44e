"""Finds the URL schemes of a locustfile's user classes from their hosts and bases. The files are read, not run."""

import ast
from contextlib import suppress
from pathlib import Path

from swarmproof.protocols.default_schemes import SCHEME_OF_CLASS, SCHEME_OF_SCENARIO
from swarmproof.protocols.host_forms import without_tls
from swarmproof.supervisor.launcher.scenarios import SCENARIOS_PACKAGE


def schemes_in(locustfile: Path) -> list[str]:
    """Return the schemes of the classes that have one, without TLS or repeats, in the order of the file."""
    names = _definitions(locustfile)
    found = {name: scheme for name in names if (scheme := _scheme_of(name, locustfile, locustfile.parent, set()))}
    defined = [scheme for name, scheme in found.items() if isinstance(names[name], ast.ClassDef)]
    return list(dict.fromkeys(defined or found.values()))  # imported classes are mostly abstract


def _definitions(file: Path) -> dict[str, ast.ClassDef | str]:
    """Map each class of a module to its definition, and each imported name to its dotted path."""
    names: dict[str, ast.ClassDef | str] = {}
    with suppress(OSError, SyntaxError, ValueError):
        for node in ast.walk(ast.parse(file.read_bytes())):
            if isinstance(node, ast.ClassDef):
                names[node.name] = node
            elif isinstance(node, ast.ImportFrom):
                names |= {alias.asname or alias.name: f"{node.module}.{alias.name}" for alias in node.names}
            elif isinstance(node, ast.Import):
                names |= {alias.asname: alias.name for alias in node.names if alias.asname}
    return names


def _scheme_of(name: str, file: Path, root: Path, seen: set[tuple[Path, str]]) -> str | None:
    """Follow a name in `file` through base classes and the modules below `root`."""
    if (file, name) in seen or not file.is_file():  # a class of an installed package is not ours, whatever its name
        return None
    seen.add((file, name))
    first, dot, rest = name.partition(".")
    source = _definitions(file).get(first, first)
    if isinstance(source, ast.ClassDef):
        for line in source.body:
            match line:
                case (
                    ast.Assign(targets=[ast.Name(id="host")], value=ast.Constant(value=str(host)))
                    | ast.AnnAssign(target=ast.Name(id="host"), value=ast.Constant(value=str(host)))
                ) if "://" in host:
                    return without_tls(host.partition("://")[0])
        return next(filter(None, (_scheme_of(ast.unparse(base), file, root, seen) for base in source.bases)), None)
    module, _, name = f"{source}{dot}{rest}".rpartition(".")
    if module.startswith(f"{SCENARIOS_PACKAGE}."):
        return SCHEME_OF_SCENARIO.get(module.rpartition(".")[2])
    # Locust has a SocketIOUser too, which takes any URL.
    if module.partition(".")[0] in ("", "swarmproof") or SCHEME_OF_CLASS.get(name) == "http":
        return SCHEME_OF_CLASS.get(name)
    path = root / module.replace(".", "/")
    return _scheme_of(name, path / "__init__.py" if path.is_dir() else path.with_suffix(".py"), root, seen)
