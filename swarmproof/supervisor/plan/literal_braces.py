"""Braces in a plan that belong to the program and not to swarmproof, such as those of a log format or an inline script.

They are passed on in the texts that a program interprets. Everywhere else, such as in a host, they are an error.
"""

import ast
import difflib
import re
import warnings
from collections.abc import Collection, Iterator, Mapping
from typing import Final

from swarmproof.targets.references import keys_in, parse_reference

_OWN_KEY: Final = re.compile(r"port\w*|data|n|name|host|files|nodes|others|\d+|.*\..*")
_DESTRUCTURING: Final = re.compile(r"\b(?:const|let|var)\s*\{data\}|\(\{data\}\)\s*=>")
_PYTHON_OPTION: Final = re.compile(r"-[A-Za-z]*c")
_SCOPES: Final = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)


def is_for_program(kind: object, key: object, text: str) -> bool:
    """Whether a target of this kind hands the text under this key to its program, or matches it against its log."""
    return kind == "command" and (key in ("command", "env") or (key == "ready" and text.startswith("log:")))


def is_script_variable(name: str, text: str) -> bool:
    """Whether an inline script in `text` defines this name, so that `{name.url}` is part of that script."""
    word = re.escape(name)
    return bool(re.search(rf"(?<![\w.?&-]){word} *=(?!=|['\"]?\{{{word}\.)|\b(?:as|for|import|lambda) +{word}\b", text))


def is_mistaken_in_shell(name: str, field: str, text: str, fields: Mapping[str, Collection[str]]) -> bool:
    """Whether `{name.field}` in a shell command was meant as a reference, although there is no such target."""
    braces = re.escape(f"{{{name}.{field}}}")
    is_value = re.search(rf"(?:=|//|@){braces}|{braces}[/:]", text)
    return not is_script_variable(name, text) and bool(is_value or _why_doubtful(f"{name}.{field}", text, fields))


def doubts(text: str, fields: Mapping[str, Collection[str]]) -> Iterator[tuple[str, str]]:
    """(braces, warning) for those in `text` that may be a mistake. `fields`: those of each target."""
    keys = dict.fromkeys(keys_in(text))
    for key in keys:
        if reason := _why_doubtful(key, text, fields):
            yield f"{{{key}}}", f"{{{key}}} is passed on as written: {reason}"
    if "data" in keys and (other := next((key for key in keys if not _OWN_KEY.fullmatch(key)), None)):
        advice = "write {{data}} if it is the program's own"
        yield "{data}", f"{{data}} is replaced by the data folder, although {{{other}}} beside it is not; {advice}"


def _why_doubtful(key: str, text: str, fields: Mapping[str, Collection[str]]) -> str:
    name, _, field = key.rpartition(".")
    if name in fields:
        return "" if field in fields[name] else f"{name} has no field {field!r}; {choices(field, fields[name])}"
    if not name or name == "env":
        return ""
    with_field = [one.lower() for one in fields if field in fields[one]]
    braces = re.escape(f"{{{key}}}")
    is_value = re.search(rf"^(?:-*[\w.-]+=)?{braces}(?:$|[/:])|(?://|@){braces}", text) and parse_reference(key, ())
    if is_value or difflib.get_close_matches(name.lower(), with_field):
        return f"there is no target {name!r}; {choices(name, fields)}"
    return ""


def choices(word: str, known: Collection[str]) -> str:
    """The end of a message about an unknown name: the closest one, and all of them."""
    guess = "".join(f"did you mean {one!r}? " for one in difflib.get_close_matches(word, known, n=1))
    return f"{guess}available: {', '.join(sorted(known)) or 'none'}"


def protect_script_variables(words: list[str]) -> list[str]:
    """The words of a command, with `{data}` escaped where an inline script means its own variable `data`."""
    return [
        _in_python(word) if "{data}" in word and _PYTHON_OPTION.fullmatch(option) else _in_javascript(word)
        for option, word in zip(["", *words], words, strict=False)
    ]


def _escape(text: str) -> str:
    return re.sub(r"(?<!\{)((?:\{\{)*)\{data\}", r"\1{{data}}", text)


def _in_javascript(script: str) -> str:
    return _DESTRUCTURING.sub(lambda found: _escape(found[0]), script)


def _in_python(script: str) -> str:
    try:
        with warnings.catch_warnings(action="ignore"):
            strings = list(_formatting_data(ast.parse(script), is_defined=False))
    except SyntaxError, ValueError, RecursionError, MemoryError:
        return script
    source = script.encode()  # columns count bytes
    lines = source.splitlines(keepends=True)
    for node in sorted(strings, key=lambda one: (one.lineno, one.col_offset), reverse=True):
        start = sum(map(len, lines[: node.lineno - 1])) + node.col_offset
        end = sum(map(len, lines[: (node.end_lineno or 1) - 1])) + (node.end_col_offset or 0)
        source = source[:start] + _escape(source[start:end].decode()).encode() + source[end:]
    return source.decode()


def _formatting_data(scope: ast.AST, *, is_defined: bool) -> Iterator[ast.expr]:
    """The f-strings in whose scope `data` is defined, and the strings that get it as `.format(data=...)`."""
    nodes = list(_nodes_of(scope))
    # In `data = f"{data}/db"` the braces are the folder.
    from_folder = {
        id(target)
        for node in nodes
        if isinstance(node, ast.Assign) and "{data}" in ast.unparse(node.value)
        for target in node.targets
    }
    for node in nodes:
        match node:
            case ast.Name("data", ast.Store()) | ast.arg("data") if id(node) not in from_folder:
                is_defined = True
    for node in nodes:
        match node:
            case ast.JoinedStr() if is_defined:
                yield node
            case ast.Call(ast.Attribute(ast.Constant() as text, "format"), _, keywords):
                yield from [text] * any(keyword.arg == "data" for keyword in keywords)
            case _ if isinstance(node, _SCOPES):
                yield from _formatting_data(node, is_defined=is_defined)


def _nodes_of(parent: ast.AST) -> Iterator[ast.AST]:
    """All nodes below `parent`, but not those within functions and f-strings."""
    for node in ast.iter_child_nodes(parent):
        yield node
        if not isinstance(node, (*_SCOPES, ast.JoinedStr)):
            yield from _nodes_of(node)
