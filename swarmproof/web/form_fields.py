"""Describes the start form: the fields of `load.options.table` and of the script, by group. page.form.js draws it."""

import argparse
import functools
import re
from typing import Any, Final

from locust.argument_parser import get_parser
from locust.env import Environment

from swarmproof.load.locust_adapter.environment.parts import available_classes, options_of, web_ui_of
from swarmproof.load.options.option import FormGroup
from swarmproof.load.options.own import is_own_name, is_planned
from swarmproof.load.options.profiles import load_options
from swarmproof.load.options.table import FORM_FIELDS, form_field
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import LoadOptions, declared_class, resolve
from swarmproof.records.loads.wording import describe_classes
from swarmproof.web.form_values import texts_of

FIRST: Final = FormGroup.FIRST.value
SCRIPT: Final = "script"
_ORDER: Final = {name: (field.rank, row) for row, (name, field) in enumerate(FORM_FIELDS.items())}
_LAST: Final = (0, len(_ORDER))

#: These apply only to classes without a `Load`.
_OF_COMMON_CLASSES: Final = ("rate", "iterations")

#: The field shows the value, and a script's default may be a secret.
_OWN_DEFAULT: Final = re.compile(r" \(default: (?!.*\(default: ).*\)$")
_SCRIPT_DEFAULT: Final = re.compile(r" *[(\[][^()\[\]]*%\(default\)[a-z][)\]]")


def describe_form(environment: Environment) -> dict[str, Any]:
    """Return the fields by group, and under `load` those of Locust's own fields that repeat the last test."""
    web_ui, options = web_ui_of(environment), options_of(environment)
    web_ui.update_template_args()
    shown = web_ui.template_args["extra_options"]
    groups: dict[str, list[dict[str, Any]]] = {title: [] for title in (*map(str, FormGroup), SCRIPT)}
    profile = declared_profile(environment)
    has_only_loads = bool(profile) and not profile.common
    for name in sorted(shown, key=lambda name: _ORDER.get(_own(options, name), _LAST)):
        if has_only_loads and _own(options, name) in _OF_COMMON_CLASSES and not shown[name]["default_value"]:
            continue
        group = FIRST if shown[name]["is_required"] else _place(options, name)[0]
        groups[group].append(_field(options, name, shown[name]))
    return {
        FIRST: groups.pop(FIRST),
        SCRIPT: groups.pop(SCRIPT),
        "more": [{"title": title, "fields": fields} for title, fields in groups.items() if fields],
        "load": _last_load(environment),
        "is_host_unused": is_host_unused(environment),
        "classes": list(describe_classes(profile, "the users and rate below").items()) if profile.class_groups else [],
        "has_only_loads": has_only_loads,
    }


def declared_profile(environment: Environment) -> LoadProfile:
    """Return the `Load`s of the classes that the form can start, without the form's own values."""
    available, has_picker = available_classes(environment), web_ui_of(environment).userclass_picker_is_active
    options = LoadOptions(overrides=load_options(environment).overrides, other_classes=available)
    try:
        return resolve(
            list(map(declared_class, available.values() if has_picker else environment.user_classes)), options
        )
    except LoadError:  # pressing Start reports it
        return LoadProfile()


def is_host_unused(environment: Environment) -> bool:
    """Whether the supervisor has given each user class a server of its own."""
    has_own_hosts = all(getattr(user, "host_option", "") for user in environment.user_classes)
    return has_own_hosts and is_planned(environment.parsed_options)


def label_of(options: Any, name: str) -> str:
    return _place(options, name)[1]


def why_invalid(options: Any, name: str, text: str) -> str:
    """Return why a shown option cannot have this text, or "". Locust only converts it to the type of the last value."""
    kind, action = type(getattr(options, name, None)), form_actions().get(name)
    if kind in (int, float):
        try:
            kind(text)
        except ValueError:
            return "enter a whole number" if kind is int else "enter a number"
    if action is None or not _own(options, name):  # a script's `type` may have side effects, such as opening a file
        return ""
    if action.choices and text not in action.choices:
        return f"choose from {', '.join(filter(None, action.choices))}"
    try:
        (action.type or str)(text)
    except (argparse.ArgumentTypeError, ValueError) as error:
        return str(error)
    return ""


@functools.cache
def form_actions() -> dict[str, Any]:
    """Return the parser's actions by name. The first call is slow, and so belongs before the load."""
    return dict(get_parser().args_included_in_web_ui)


def _own(options: Any, name: str) -> str:
    """Return the usual name of one of our options, or "" for an option of the script."""
    return name.removeprefix("swarmproof_") if is_own_name(options, name) else ""


def _place(options: Any, name: str) -> tuple[str, str]:
    own = _own(options, name)
    if field := FORM_FIELDS.get(own):
        return field.group.value, field.label
    return FormGroup.OTHER.value if own else SCRIPT, _capitalized(name.replace("_", " "))


def _field(options: Any, name: str, option: dict[str, Any]) -> dict[str, Any]:
    own, value, action = _own(options, name), option["default_value"], form_actions().get(name)
    text = "" if option["help_text"] in (None, argparse.SUPPRESS) else option["help_text"]
    text = (_OWN_DEFAULT if own else _SCRIPT_DEFAULT).sub("", text).replace("%%", "%")
    return {
        "name": name,
        "label": label_of(options, name),
        "flag": max(action.option_strings if action else (), key=len, default=""),
        "help": form_field(own).help or _capitalized(text),
        "value": value if value is None or isinstance(value, bool) else texts_of(value),
        "choices": texts_of(list(option["choices"] or ())),
        "is_editable": not own,
        **{key: option[key] for key in ("is_secret", "is_required", "is_multiple", "is_changed")},
    }


def _last_load(environment: Environment) -> dict[str, list[str]]:
    options, shape = options_of(environment), environment.shape_class
    load = {
        "user_count": options.num_users or 1,
        "spawn_rate": options.spawn_rate or 1,
        "run_time": _timespan(int(options.run_time or 0)),
    }
    if web_ui_of(environment).userclass_picker_is_active:
        load["user_classes"] = list(environment.user_classes_by_name)
        load["shape_class"] = type(shape).__name__ if shape else "Default"
    return {name: texts_of(value) for name, value in load.items()}


def _timespan(seconds: int) -> str:
    parts = {"h": seconds // 3600, "m": seconds // 60 % 60, "s": seconds % 60}
    return "".join(f"{number}{unit}" for unit, number in parts.items() if number)


def _capitalized(text: str) -> str:
    return text[:1].upper() + text[1:]
