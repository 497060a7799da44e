"""The text of the locustfile and the plan.

Whatever comes from a description or a server enters them only as a string literal, or as an identifier that is made
of lowercase words. None of it enters a comment.
"""

import builtins
import json
import keyword
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from swarmproof.commands.new.api.bodies import Reference
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.discovery import Found
from swarmproof.commands.new.api.pacing import RESTART_AFTER_S, Pace
from swarmproof.commands.new.api.refusals import words
from swarmproof.commands.new.api.session import Login
from swarmproof.commands.new.plan import USUAL_LOCUSTFILE
from swarmproof.commands.new.protocol import MAX_NAME_CHARS, load_template
from swarmproof.commands.new.run_time import ENDS_BY_ITSELF
from swarmproof.running.plan.for_locustfile import toml_text
from swarmproof.workloads.resources.proof import DELETE
from swarmproof.workloads.resources.templates import TEXT, UUID, parts_of

_LINE_CHARS: Final = 120
#: The lowercase names of the locustfile itself.
_TAKEN: Final = frozenset({"api", "between", *dir(builtins), *keyword.kwlist})

_DOUBTFUL: Final = """\
# An accepted edit of some of these fields did not read back, or changed another field. Each run tries that again, and
# names the field under "not checked". If the application is meant to behave so, remove it from `fields`.
"""

_PLAN: Final = """\
title = {title}

{target}[load]
locustfile = "{locustfile}"
{host}users = {users}
{length}
options = {{ stop_timeout = 10 }}  # a create that is cut off would leave its object behind

{fault}[thresholds]
{limits}
"""
#: Each request of the load has been proved to work, so failures are findings. Only the user knows what is too slow.
_LIMITS: Final = {
    True: '# "p99 before faults" = "< 2s"\n"fail_ratio after faults" = "< 1%"',
    False: '# p99 = "< 2s"\nfail_ratio = "< 1%"',
}
_FAULT: Final = """\
[[fault]]
kind = "kill"
target = "app"
at = "{at_s}s"
restart_after = "{restart_after_s}s"

"""


def target_text(target: Mapping[str, Any]) -> str:
    keys = (f"{key} = {toml_text(value) if isinstance(value, str) else value}\n" for key, value in target.items())
    return f"[[target]]\n{''.join(keys)}\n"


def plan_text(origin: str, target: Mapping[str, Any] | None, pace: Pace) -> str:
    """`target` has the keys of the application's table, if the plan starts it."""
    return _PLAN.format(
        title=toml_text("the API under mixed load" + (", killed once" if target else "")),
        target=target_text(target) if target else "",
        locustfile=USUAL_LOCUSTFILE,
        host="" if target else f"host = {toml_text(origin)}\n",
        users=pace.users if pace.users > 1 else "1  # the application refused writes that overlapped",
        length=f'run_time = "{pace.run_time_s}s"' if pace.run_time_s else ENDS_BY_ITSELF,
        fault=_FAULT.format(at_s=pace.fault_at_s, restart_after_s=RESTART_AFTER_S) if target else "",
        limits=_LIMITS[bool(target)],
    )


def locustfile_text(proved: Sequence[Found], prefix: str, login: Login, pace: Pace) -> str:
    """`proved` has each resource after those that it needs."""
    names = _names([one.candidate for one in proved])
    by_candidate = {one.candidate: one for one in proved}
    used = sorted(
        {_source(part, {}).partition("(")[0] for one in proved for part in parts_of(one.template) if callable(part)}
    )
    arguments = [_literal(prefix)] if prefix else []
    if login.headers:
        arguments.append(f"login={_source({header: login.variable(header) for header in login.headers}, {})}")
    return load_template("api", USUAL_LOCUSTFILE).substitute(
        imports=", ".join([*used, "MixedLoad", "MixedLoadUser"]),
        arguments=", ".join([*arguments, "races=True"]),
        resources="".join(_declaration(one, names, by_candidate) for one in proved),
        wait=f"{pace.wait_s / 2:g}, {pace.wait_s * 3 / 2:g}",
    )


def _names(candidates: Sequence[Candidate]) -> dict[Candidate, str]:
    """Return a variable's name for each: `labels`, or `repos_labels` if there are two."""
    plain = {one: "_".join(words(one.collection))[:MAX_NAME_CHARS] for one in candidates}
    names: dict[Candidate, str] = {}
    for one, name in plain.items():
        is_ambiguous = list(plain.values()).count(name) > 1
        unique = f"{plain[one.parent]}_{name}"[:MAX_NAME_CHARS] if is_ambiguous and one.parent else name
        if unique in _TAKEN:
            unique += "_objects"
        numbered = (f"{unique}_{number}" for number in range(2, len(plain) + 2))
        names[one] = next(free for free in (unique, *numbered) if free not in names.values())
    return names


def _declaration(found: Found, names: Mapping[Candidate, str], proved: Mapping[Candidate, Found]) -> str:
    one, name = found.candidate, names[found.candidate]
    references = {}
    for reference in found.references:
        member = proved[reference.target].reference_path
        references[reference] = f"{names[reference.target]}.ref({_literal(member) if member else ''})"
    arguments = [_literal(one.item), f"create={_literal(f'{one.method} {one.create}')}"]
    arguments.append(f"body={_source(found.template, references)}")
    if one.parent:
        arguments.append(f"parent={names[one.parent]}")
    if found.ids not in ([], ["id"]):
        arguments.append(f"id={_source(found.ids[0] if len(found.ids) == 1 else found.ids, {})}")
    if found.fields:
        arguments.append(f"update={_literal(one.update)}, fields={_source(found.fields, {})}")
    if DELETE not in found.proof.operations:
        arguments.append("delete=False")
    if not re.search(rf"/{name}/\{{\w+\}}[^/{{]*$", one.item.rstrip("/")):  # otherwise it is the default
        arguments.append(f"name={_literal(name)}")
    return (_DOUBTFUL if found.doubtful_fields else "") + _call(f"{name} = api.resource(", arguments)


def _call(opening: str, arguments: Sequence[str]) -> str:
    """Return the call with as many arguments on each line as fit."""
    lines = [opening + arguments[0]]
    for argument in arguments[1:]:
        if len(f"{lines[-1]}, {argument})") <= _LINE_CHARS:
            lines[-1] += f", {argument}"
        else:
            lines.append(f"    {argument}")
    return ",\n".join(lines) + ")\n"


def _source(value: Any, references: Mapping[Reference, str]) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_literal(name)}: {_source(one, references)}" for name, one in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(_source(one, references) for one in value) + "]"
    if callable(value):
        return {TEXT: "TEXT", UUID: "UUID"}.get(value, ascii(value))
    return references[value] if isinstance(value, Reference) else _literal(value)


def _literal(value: str | float | None) -> str:
    """JSON's escapes are also Python's, and leave only printable ASCII but for DEL."""
    return json.dumps(value).replace("\x7f", "\\x7f") if isinstance(value, str) else repr(value)
