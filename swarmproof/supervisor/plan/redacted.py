"""Plans in which swarmproof has replaced secrets with `***`. They get their values back, or are refused.

A plan that swarmproof writes lists the affected keys in a table, and the file that has their values:

    [redacted]
    keys = ["target.1.env.PASSWORD"]
    original = "/home/me/shop/plan.toml"

Without that table, `***` counts as a removed secret only in a place where any value would have been redacted.
"""

import copy
import os
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from swarmproof.core.portable.text import relative_path
from swarmproof.core.redaction import HIDDEN, redact_data
from swarmproof.supervisor.plan.errors import Place, PlanError
from swarmproof.supervisor.plan.text import read_plan_text
from swarmproof.supervisor.plan.toml import dump_toml, parse_toml, redact_plan_text
from swarmproof.targets.stores.address import PASSWORD_VARIABLE

Values = dict[str, Any]

TABLE: Final = "redacted"
#: An original may be a written plan itself. The limit ends a cycle.
_MAX_ORIGINALS: Final = 8
#: `***` does no harm in these: a title is only shown, and thresholds accept redacted request names.
_IGNORED: Final = ("title", "thresholds", TABLE)
#: An ordinary word, which is redacted only because of its position.
_PROBE: Final = "qzxprobe"
#: As a whole word or value, which `a***b` and `src/***` are not.
_STANDING_ALONE: Final = re.compile(r"""(?:(?<![^\s"'=:>])|(?<=//)|(?<=-p))\*\*\*(?![^\s"'@&;,<)])""")
_STORE_URL: Final = re.compile(r"(?!https?:|wss?:|grpcs?:)[a-z][a-z0-9+._-]*://")
_TITLE_OF_A_SEARCH: Final = re.compile(r".+(?:: .+|, shrunk)")
_STRING: Final = re.compile(r'"(?:\\.|[^"\\\n])*+"?')
_EARLY_LINE: Final = re.compile(r"""\[\[?\w+\]\]?|[\w"-]+ = [^#']+""")
_ADVICE: Final = "write each value there, or {env.NAME} to take it from the environment"


def format_without_secrets(values: Values, original: Path | None, home: Path | None = None) -> str:
    """The text of a variant of the plan in `original`, to which it refers by a path relative to `home`, or absolute."""
    stored: Values = redact_data(values)
    if not (starred := _starred(stored)):
        return dump_toml(stored)
    before = dict(_leaves(values))
    removed = [place for place, text in starred.items() if text != before.get(place)]
    table: Values = {"keys": list(map(_key, removed))}
    # An option may have replaced a secret of the file, whose value would then be the wrong one.
    if (
        removed
        and original is not None
        and _values_in(original, stored, removed) == {place: before.get(place) for place in removed}
    ):
        table["original"] = relative_path(original.resolve(), home.resolve()) if home else str(original.resolve())
    return dump_toml(stored | {TABLE: table})


def text_without_secrets(text: str) -> str:
    """A plan's text for run.json. It gets the table only if a removed secret would not be recognised without it."""
    redacted = redact_plan_text(text)
    try:
        before, stored = dict(_leaves(parse_toml(text, "plan"))), parse_toml(redacted, "plan")
    except PlanError:  # a program may pass any text with its plan
        return redacted
    removed = {place for place, value in _starred(stored).items() if value != before.get(place)}
    if removed <= set(_evidently_removed(stored)):
        return redacted
    table = stored.get(TABLE, {})
    table = table | {"keys": sorted({*table.get("keys", ()), *map(_key, removed)})}
    return dump_toml(stored | {TABLE: table}) if TABLE in stored else f"{redacted}\n{dump_toml({TABLE: table})}"


def read_values(text: str, where: str, home: Path | None, depth: int = 0) -> Values:
    """Parse a plan whose file is in `home`, and put its secrets back. Errors: PlanError if one is missing."""
    values = parse_toml(text, where)
    starred = _starred(values)
    if TABLE in values:
        keys, original = _read_table(values.pop(TABLE), where)
        removed = [place for place in starred if _key(place) in keys]
    else:
        original, removed = None, list(starred) if starred and _is_from_an_early_search(values, text) else []
    reason = ""
    if removed and original is not None and depth < _MAX_ORIGINALS:
        found = _values_in((home or Path()) / original, values, removed, depth + 1)
        values, removed = _replaced(values, found), [place for place in removed if place not in found]
        reason = f", and the original plan {original} no longer provides them"
    redacted = dict.fromkeys([*removed, *_evidently_removed(values)])
    if missing := [place for place in redacted if not _is_store_host(place, starred[place])]:
        raise PlanError(f"{where}: secrets were replaced by {HIDDEN} in {_keys(missing)}{reason}; {_ADVICE}")
    return values


def restore_from(values: Values, original: Path | None) -> tuple[Values, list[str]]:
    """The plan of a stored run with what `original` has for each `***`, and the keys for which it has nothing."""
    values = {key: value for key, value in values.items() if key != TABLE}
    starred = _starred(values)
    found = _values_in(original, values, starred) if starred and original is not None else {}
    missing = [place for place in starred if place not in found and not _is_store_host(place, starred[place])]
    return _replaced(values, found), list(map(_key, missing))


def newly_redacted(before: Values, after: Values) -> list[str]:
    """The keys that have a value with `***` in `after`, and had another one before."""
    known = _starred(before)
    return [_key(place) for place, text in _starred(after).items() if text != known.get(place)]


def check_store_password(load: Values, arguments: Sequence[str]) -> None:
    """Errors: PlanError if the URL of a store has `***`, and neither the plan nor Locust's options give a password."""
    names = (*load["options"], *arguments)
    if PASSWORD_VARIABLE in {*os.environ, *load["env"]} or any(re.search(r"store.password", one) for one in names):
        return
    starred = _starred({"load": load})
    if hosts := [place for place in _evidently_removed({"load": load}) if _is_store_host(place, starred[place])]:
        raise PlanError(
            f"{_keys(hosts)} has {HIDDEN} in place of a password; write it there, or set {PASSWORD_VARIABLE}"
        )


def doubtful_values(values: Values) -> list[str]:
    """A warning about variables that are exactly `***`: earlier releases redacted tokens there, and left no table."""
    places = [place for place, text in _starred(values).items() if text == HIDDEN and place[-2:-1] == ("env",)]
    return [f"the plan has {HIDDEN} in {_keys(places)}; if that replaced a secret, {_ADVICE}"] if places else []


def _read_table(table: Any, where: str) -> tuple[list[str], str | None]:
    match table:
        case {"keys": list(keys)} if table.keys() <= {"keys", "original"}:
            if all(isinstance(one, str) and "\0" not in one for one in (*keys, table.get("original", ""))):
                return keys, table.get("original")
    raise PlanError(f"{where}: [{TABLE}] takes `keys`, a list of texts, and optionally `original`, a path")


def _is_from_an_early_search(values: Values, text: str) -> bool:
    """Searches of earlier releases wrote no table. Their plans have a seed, a title and a layout of their own."""
    body = text.partition("\n")[2] if text.startswith("#") else text
    has_title = _TITLE_OF_A_SEARCH.fullmatch(str(values.get("title", "")))
    return "seed" in values and bool(has_title) and _has_early_layout(values, body)


def _has_early_layout(values: Values, text: str) -> bool:
    """No comments, one line for each key, and an empty line and a header before each of the outermost tables."""
    lengths = [0]
    for value in values.values():
        tables = [one for one in (value if isinstance(value, list) else [value]) if isinstance(one, dict)]
        lengths[0] += not tables
        lengths += [1 + len(one) for one in tables]
    blocks = [block.split("\n") for block in _STRING.sub('""', text).strip().split("\n\n")]
    return list(map(len, blocks)) == lengths and all(_EARLY_LINE.fullmatch(line) for one in blocks for line in one)


def _evidently_removed(values: Values) -> list[Place]:
    """The places where a word would be redacted if it stood in place of `***`."""
    probes = {place: _STANDING_ALONE.sub(_PROBE, text) for place, text in _starred(values).items()}
    if not probes:
        return []
    after = dict(_leaves(redact_data(_replaced(values, probes))))
    return [place for place, text in probes.items() if str(after.get(place, text)).count(_PROBE) < text.count(_PROBE)]


def _is_store_host(place: Place, text: str) -> bool:
    """There `***` is the documented way to take the password from elsewhere; see `check_store_password`."""
    return (
        place[0] == "load" and "env" not in place and str(place[-1]).endswith("host") and bool(_STORE_URL.match(text))
    )


def _values_in(file: Path, stored: Values, places: Collection[Place], depth: int = 0) -> dict[Place, Any]:
    """For each place, the value in that plan file if there is exactly one that differs only where `***` stands."""
    try:
        is_plan = file.is_file() and file.suffix != ".py"
        original = read_values(read_plan_text(file), str(file), file.parent, depth) if is_plan else {}
    except PlanError, OSError:
        return {}
    candidates: dict[tuple[Any, ...], set[Any]] = {}
    for place, value in _leaves(original):
        candidates.setdefault(_identity(original, place), set()).add(value)
    starred, found = _starred(stored), {}
    for place in places:
        fitting = [one for one in candidates.get(_identity(stored, place), ()) if _fits(starred[place], str(one))]
        if len(fitting) == 1:
            found[place] = fitting[0]
    return found


def _identity(values: Values, place: Place) -> tuple[Any, ...]:
    """The place with its target or fault identified by name, since their order may have changed."""
    if (
        len(place) < 3
        or not isinstance(place[1], int)
        or not isinstance(table := values[str(place[0])][place[1]], dict)
    ):
        return place
    return place[0], str(table.get("kind")), str(table.get("name")), *place[2:]


def _fits(redacted: str, text: str) -> bool:
    first, *middle, last = redacted.split(HIDDEN)
    position = len(first)
    for part in middle:
        if (start := text.find(part, position)) < 0:
            return False
        position = start + len(part)
    return text.startswith(first) and text.endswith(last, position)


def _starred(values: Mapping[str, Any]) -> dict[Place, str]:
    return {
        place: value
        for place, value in _leaves(values)
        if isinstance(value, str) and HIDDEN in value and place[0] not in _IGNORED
    }


def _leaves(value: Any, place: Place = ()) -> Iterator[tuple[Place, Any]]:
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _leaves(item, (*place, key))
    else:
        yield place, value


def _replaced(values: Values, changes: Mapping[Place, Any]) -> Values:
    changed = copy.deepcopy(values)
    for place, value in changes.items():
        parent: Any = changed
        for part in place[:-1]:
            parent = parent[part]
        parent[place[-1]] = value
    return changed


def _key(place: Place) -> str:
    """Such as `target.1.env.PASSWORD`. Tables and list items count from 1, as in other messages."""
    return ".".join(str(part + 1) if isinstance(part, int) else part for part in place)


def _keys(places: Sequence[Place]) -> str:
    return ", ".join(map(_key, places))
