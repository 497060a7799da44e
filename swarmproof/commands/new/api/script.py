"""The text of the locustfile and the plan.

Whatever comes from a description or a server enters them only as a string literal, as an identifier that is made of
lowercase words, or in a comment of one line without control characters.
"""

import builtins
import dataclasses
import json
import keyword
import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from swarmproof.commands.new.api.bodies import Reference
from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.originals import Replacing
from swarmproof.commands.new.api.output import remedies
from swarmproof.commands.new.api.pacing import RESTART_AFTER_S, Pace
from swarmproof.commands.new.api.recipe import Found, Refused
from swarmproof.commands.new.api.refusals import words
from swarmproof.commands.new.api.session import Login
from swarmproof.commands.new.api.skips import Skip
from swarmproof.commands.new.plan import LIMITS, USUAL_LOCUSTFILE
from swarmproof.commands.new.protocol import MAX_NAME_CHARS, load_template
from swarmproof.commands.new.run_time import ENDS_BY_ITSELF, LOGIN_WAIT, RAMP, WARM_UP
from swarmproof.supervisor.plan.for_locustfile import toml_text
from swarmproof.supervisor.plan.toml import dump_toml
from swarmproof.workloads.resources.endpoint import Endpoint
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.templates import TEXT, UUID

#: A script imports its other names from `mixed_load`.
_FROM_SWARMPROOF: Final = frozenset({"Endpoint", "Field", "Pages", "Placeholder"})
#: Large descriptions have thousands.
_MAX_SKIPS: Final = 500
_LINE_CHARS: Final = 120
#: The lowercase names of the locustfile itself.
_TAKEN: Final = frozenset({"api", "between", *dir(builtins), *keyword.kwlist})

_DOUBTFUL: Final = """\
# An edit of some of these fields failed, did not read back or changed another field. Each run tries that again, and
# names the field under "not checked". If the application is meant to behave so, remove it from `fields`.
"""
_IGNORED: Final = "# Edits of `ignored` succeed without effect. If that is intended, move the field to `unchecked`.\n"

_PLAN: Final = """\
title = {title}

{target}[load]
locustfile = "{locustfile}"
{host}users = {users}
{timing}
options = {{ stop_timeout = 10 }}  # a create that is cut off would leave its object behind

{fault}[thresholds]
{limits}
"""
_FAULT: Final = """\
[[fault]]
kind = "kill"
target = "app"
at = "{at_s}s"
restart_after = "{restart_after_s}s"

"""


def target_text(target: Mapping[str, Any]) -> str:
    return dump_toml({"target": [dict(target)]}) + "\n"


def plan_text(origin: str, target: Mapping[str, Any] | None, pace: Pace) -> str:
    """`target` has the keys of the application's table, if the plan starts it."""
    return _PLAN.format(
        title=toml_text("the API under mixed load" + (", killed once" if target else "")),
        target=target_text(target) if target else "",
        locustfile=USUAL_LOCUSTFILE,
        host="" if target else f"host = {toml_text(origin)}\n",
        users=pace.users if pace.users > 1 else "1  # the application refused writes that overlapped",
        timing="\n".join(
            [RAMP, WARM_UP, LOGIN_WAIT, f'run_time = "{pace.run_time_s}s"' if pace.run_time_s else ENDS_BY_ITSELF]
        ),
        fault=_FAULT.format(at_s=pace.fault_at_s, restart_after_s=RESTART_AFTER_S) if target else "",
        limits=LIMITS[bool(target)],
    )


class Locustfile:
    """`results` has each resource after those that it needs. An unproved one is declared in a comment."""

    def __init__(self, results: Sequence[Found], skips: Sequence[tuple[str, Skip]], login: Login) -> None:
        #: All texts that the requests take from the description or the command line.
        self.copied = ""
        self._results, self._skips, self._login = results, skips, login
        self._names = _names([found.recipe.candidate for found in results])
        self._declared: dict[Candidate, Found] = {}
        self._imports = {"TEXT", "MixedLoad", "MixedLoadUser"}

    def _import_lines(self) -> str:
        exported = self._imports & _FROM_SWARMPROOF
        modules = {"swarmproof": exported, "swarmproof.workloads.mixed_load": self._imports - exported}
        return "\n".join(
            f"from {module} import {', '.join(sorted(names, key=lambda name: (not name.isupper(), name)))}"
            for module, names in modules.items()
            if names
        )

    def render(self, prefix: str, pace: Pace) -> tuple[str, dict[Candidate, int]]:
        """Return the text, and the line of each declaration."""
        login, template = self._login, load_template("api", USUAL_LOCUSTFILE)
        first_line = template.template.partition("$resources")[0].count("\n") + 1
        resources, lines = "", {}
        for found in self._results:
            candidate, call = found.recipe.candidate, self._declaration(found)
            resources += "\n" + "".join(self._remarks(found))
            lines[candidate], self._declared[candidate] = first_line + resources.count("\n"), found
            resources += textwrap.indent(call, "# ") if found.failure else call
        arguments = [self._source(prefix)] if prefix else []
        if login.headers:
            arguments.append(f"login={json.dumps({header: login.variable(header) for header in login.headers})}")
        imports = self._import_lines()  # the declarations have added to them
        lines = {candidate: line + imports.count("\n") for candidate, line in lines.items()}
        text = template.substitute(
            imports=imports,
            arguments=", ".join([*arguments, "races=True"]),
            resources=resources,
            wait=f"{pace.wait_s / 2:g}, {pace.wait_s * 3 / 2:g}",
        )
        return text + "".join(self._skipped()), lines

    def _comment(self, text: str) -> str:
        """It has two signs, so that it is still a comment after the user has uncommented a block."""
        return f"## {_escaped(self._login.shown(text))}\n"

    def _remarks(self, found: Found) -> Iterator[str]:
        advice = (
            "do not run it on data that matters" if isinstance(found.failure, Replacing) else "correct and uncomment it"
        )
        failures = {f"Not proved; {advice}": found.failure} if found.failure else {}
        for what, why in (failures | {f"Without its {name}": why for name, why in found.unused.items()}).items():
            yield self._comment(f"{what}: {why}")
            if isinstance(why, Refused):
                yield self._comment(f"  request  {why.exchange.request}")
                yield self._comment(f"  reply    {why.exchange.reply}")
        if found.doubts:
            yield _DOUBTFUL
        if found.recipe.ignored:
            yield _IGNORED

    def _skipped(self) -> Iterator[str]:
        if self._skips:
            yield "\n\n" + self._comment("Skipped, with the options of `swarmproof new api` that add them:")
        for what, skip in self._skips[:_MAX_SKIPS]:
            options = f"; {' or '.join(remedies(skip))}" if remedies(skip) else ""
            yield self._comment(f"{what}: {skip}{options}")
        if more := self._skips[_MAX_SKIPS:]:
            yield self._comment(f"and {len(more)} more")

    def _declaration(self, found: Found) -> str:
        recipe, candidate = found.recipe, found.recipe.candidate
        name, ids = self._names[candidate], recipe.ids

        def short(endpoint: Endpoint | None) -> Endpoint | None:
            is_item = endpoint and endpoint.path == candidate.item
            return dataclasses.replace(endpoint, route=endpoint.method) if endpoint and is_item else endpoint

        # Each argument with the value for which it is left out.
        given: dict[str, tuple[Any, Any]] = {
            "create": (recipe.create, None),
            "body": (recipe.body, None),
            "parent": (candidate.parent, None),
            "id": (ids if len(ids) > 1 else next(iter(ids.values()), "id"), "id"),
            "read": (short(candidate.read.endpoint), Endpoint("GET")),
            "list": (recipe.listing, None),
        }
        if not candidate.only_parent:
            is_default_name = re.search(rf"/{name}/\{{\w+\}}[^/{{]*$", candidate.item.rstrip("/"))
            given |= {
                "delete": (short(recipe.delete) or False, Endpoint("DELETE")),
                "name": (name, name if is_default_name else None),
                "update": (short(recipe.update), None),
                "fields": (recipe.fields, ()),
                "proved": (tuple(name for name in found.proof.fields if name not in found.proof.unreliable), ()),
                "ignored": (recipe.ignored, ()),
                "unchecked": ({self._login.shown(k): self._login.shown(v) for k, v in recipe.unchecked.items()}, {}),
                "unsent": ({request: self._login.shown(why) for request, why in recipe.unsent.items()}, {}),
            }
        arguments = [self._argument(key, value) for key, (value, default) in given.items() if value != default]
        method = "parent" if candidate.only_parent else "resource"
        return _call(f"{name} = api.{method}(", [self._source(candidate.item), *arguments])

    def _argument(self, name: str, value: Any) -> str:
        """A long list or dict gets a line for each item."""
        source = self._source(value)
        if len(f"    {name}={source},") > _LINE_CHARS and isinstance(value, dict | tuple):
            items = "".join(f"        {item},\n" for item in self._items(value))
            source = f"{source[0]}\n{items}    {source[-1]}"
        return f"{name}={source}"

    def _items(self, value: Any) -> list[str]:
        if isinstance(value, dict):
            return [f"{self._source(name)}: {self._source(item)}" for name, item in value.items()]
        return list(map(self._source, value))

    def _source(self, value: Any) -> str:
        if isinstance(value, dict | list | tuple):
            return ("{%s}" if isinstance(value, dict) else "[%s]") % ", ".join(self._items(value))
        if isinstance(value, Candidate | Reference):
            return self._other_resource(value)
        if dataclasses.is_dataclass(value):
            return self._constructor(value)
        if callable(value):
            self._imports.add(name := {TEXT: "TEXT", UUID: "UUID"}[value])
            return name
        self.copied += f"{value}\n"
        return _escaped(json.dumps(value, ensure_ascii=False)) if isinstance(value, str) else repr(value)

    def _other_resource(self, value: Candidate | Reference) -> str:
        """Only an unproved resource can need one that is not declared before it."""
        if (target := value.target if isinstance(value, Reference) else value) not in self._declared:
            return "None"
        if isinstance(value, Candidate):
            return self._names[target]
        member = value.member or self._declared[target].reference_path
        return f"{self._names[target]}.ref({self._source(member) if member else ''})"

    def _constructor(self, value: Any) -> str:
        first, *others = (field.name for field in dataclasses.fields(value))
        plain, arguments = type(value)(getattr(value, first)), [self._source(getattr(value, first))]
        if value == plain and isinstance(value, Endpoint | Field):
            return arguments[0]
        given = [name for name in others if getattr(value, name) != getattr(plain, name)]
        arguments += [f"{name}={self._source(getattr(value, name))}" for name in given]
        self._imports.add(type(value).__name__)
        return f"{type(value).__name__}({', '.join(arguments)})"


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


def _call(opening: str, arguments: Sequence[str]) -> str:
    """Return the call with as many arguments on each line as fit."""
    lines = [opening + arguments[0]]
    for argument in arguments[1:]:
        if len(f"{lines[-1]}, {argument})") <= _LINE_CHARS:
            lines[-1] += f", {argument}"
        else:
            lines.append(f"    {argument}")
    return ",\n".join(lines) + ")\n"


def _escaped(text: str) -> str:
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)
