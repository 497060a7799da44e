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

from swarmproof.new._api.bodies import Fresh, Reference, values_in
from swarmproof.new._api.candidates import Candidate
from swarmproof.new._api.discovery import Found
from swarmproof.new._api.refusals import words
from swarmproof.new._api.session import Login
from swarmproof.new.plan import LIMITS, USUAL_LOCUSTFILE
from swarmproof.new.protocol import MAX_NAME_CHARS, _template
from swarmproof.plan.for_locustfile import toml_text
from swarmproof.workloads.resources._proof import DELETE

_LINE_CHARS: Final = 120
_IMPORTS: Final = """\
{os}import random
import re
import secrets
import threading
{uuid}from contextlib import suppress
from functools import reduce
from itertools import count
from operator import getitem
from types import SimpleNamespace
from urllib.parse import quote

import requests
from locust import HttpUser, between, events, task
from locust.clients import HttpSession
from locust.exception import RescheduleTask
from locust.runners import WorkerRunner

from swarmproof import Resource{redaction}"""
_NO_LOGIN: Final = '''
def login(client):
    """The application needs none."""

'''
_LOGIN: Final = """\
#: Each header of the login, and the environment variable with its value.
LOGIN = {variables}
for variable in LOGIN.values():
    if not os.environ.get(variable):
        raise SystemExit(f"the login is missing; set the environment variable {{variable}}")
    remember_secret(os.environ[variable])


def login(client):
    client.headers.update({{header: os.environ[variable] for header, variable in LOGIN.items()}})

"""
#: The lowercase names of the locustfile itself.
_TAKEN: Final = frozenset(
    {"between", "clean_up", "clean_up_at_exit", "client", "created", "creating_parents", "events", "getitem", "login"}
    | {"os", "path_of", "quote", "random", "re", "reduce", "remember_secret", "requests", "scope", "secrets", "send"}
    | {"count", "turns", "suppress", "task", "text", "threading", "uuid", "variable", *dir(builtins), *keyword.kwlist}
)

_PLAN: Final = """\
title = {title}

{target}[load]
locustfile = "{locustfile}"
{host}users = 10
run_time = "30s"
options = {{ stop_timeout = 10 }}  # a create that is cut off would leave its object behind

{fault}[thresholds]
{limits}
"""
_FAULT: Final = """\
[[fault]]
kind = "kill"
target = "app"
at = "15s"
restart_after = "2s"

"""


def plan_text(origin: str, target: Mapping[str, Any] | None) -> str:
    """`target` has the keys of the application's table, if the plan starts it."""
    keys = "".join(
        f"{key} = {toml_text(value) if isinstance(value, str) else value}\n" for key, value in (target or {}).items()
    )
    return _PLAN.format(
        title=toml_text("the API under mixed load" + (", killed once" if target else "")),
        target=f"[[target]]\n{keys}\n" if target else "",
        locustfile=USUAL_LOCUSTFILE,
        host="" if target else f"host = {toml_text(origin)}\n",
        fault=_FAULT if target else "",
        limits=LIMITS[bool(target)].replace("500ms", "2s"),
    )


def locustfile_text(proved: Sequence[Found], prefix: str, login: Login) -> str:
    """`proved` has each resource after those that it needs."""
    names = _names([one.candidate for one in proved])
    by_candidate = {one.candidate: one for one in proved}
    has_uuid = any(Fresh.UUID in values_in(one.template) for one in proved)
    variables = {header: login.variable(header) for header in login.headers}
    return _template("api", USUAL_LOCUSTFILE).substitute(
        imports=_IMPORTS.format(
            os="import os\n" if variables else "",
            uuid="import uuid\n" if has_uuid else "",
            redaction="\nfrom swarmproof.redaction import remember_secret" if variables else "",
        ),
        login=_LOGIN.format(variables=_source(variables, {})) if variables else _NO_LOGIN,
        kinds="".join(_declaration(one, prefix, names, by_candidate) for one in proved),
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


def _declaration(found: Found, prefix: str, names: Mapping[Candidate, str], proved: Mapping[Candidate, Found]) -> str:
    one, proof = found.candidate, found.proof
    scope = {}
    if one.parent:
        for name, theirs in zip(one.scope, one.parent.names, strict=True):
            scope[name] = f"{names[one.parent]}.shared(client).values[{_literal(theirs)}]"
    keys = {}
    for reference in found.references:
        key = re.sub(r"\W", "_", reference.name)
        while key in scope or key in one.names:
            key += "_"
        keys[reference], target = key, proved[reference.target]
        if target.reference_path:
            member = "reply" + "".join(f"[{_literal(part)}]" for part in target.reference_path.split("."))
        else:
            member = f"values[{_literal(target.candidate.names[-1])}]"
        scope[key] = f"{names[reference.target]}.shared(client).{member}"
    arguments = [_literal(prefix + one.item), f"name={_literal(names[one])}"]
    arguments.append(f"create={_literal(f'{one.method} {prefix}{one.create}')}")
    if found.ids not in ([], ["id"]):
        arguments.append(f"id={_source(found.ids[0] if len(found.ids) == 1 else found.ids, {})}")
    if scope:
        members = [f"{_literal(key)}: {value}" for key, value in scope.items()]
        arguments.append(_wrapped("scope=lambda client: {", members, "}", "    "))
    members = [f"{_literal(name)}: {_source(value, keys)}" for name, value in found.template.items()]
    arguments.append(_wrapped(f"example=lambda{' scope' if scope else ''}: {{", members, "}", "    "))
    if proof.fields:
        arguments += [f"fields={_source(proof.fields, {})}", f"update={_literal(proof.update)}"]
    if DELETE not in proof.operations:
        arguments.append("delete=False")
    return _wrapped(f"{names[one]} = Kind(", arguments, ")", "") + "\n"


def _wrapped(opening: str, items: Sequence[str], closing: str, indent: str) -> str:
    line = opening + ", ".join(items) + closing
    if len(indent + line) < _LINE_CHARS and "\n" not in line:
        return line
    return "".join([f"{opening}\n", *(f"{indent}    {item},\n" for item in items), indent, closing])


def _source(value: Any, keys: Mapping[Reference, str]) -> str:
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_literal(name)}: {_source(one, keys)}" for name, one in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(_source(one, keys) for one in value) + "]"
    if isinstance(value, Fresh):
        return "text()" if value is Fresh.TEXT else "str(uuid.uuid4())"
    return f"scope[{_literal(keys[value])}]" if isinstance(value, Reference) else _literal(value)


def _literal(value: str | float | None) -> str:
    """JSON's escapes are also Python's, and leave only printable ASCII but for DEL."""
    return json.dumps(value).replace("\x7f", "\\x7f") if isinstance(value, str) else repr(value)
