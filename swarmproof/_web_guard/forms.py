"""Limits `/swarm` and `/user` to the fields that their forms show.

Locust itself lets `/swarm` set any parsed option, such as a file to write, and `/user` any attribute of a user class.
"""

import json
import re
from collections.abc import Iterable, Mapping
from typing import Any, Final
from urllib.parse import unquote

from flask import Response, jsonify, request
from werkzeug.datastructures import ImmutableMultiDict

_START_FIELDS: Final = ("user_count", "spawn_rate", "host", "run_time", "profile")
_PICKER_FIELDS: Final = ("user_classes", "shape_class")
#: With this parameter in a PostgreSQL address, libpq writes to the file that it names.
_FILE_PARAMETER: Final = "sslkeylogfile"
_MAX_QUOTED_CHARS: Final = 100


class _Refused(Exception):
    """One sentence."""


def restrict(web_ui: Any) -> None:
    """Check both routes before any other hook of the application sees their fields."""

    def check() -> tuple[Response, int] | None:
        if request.method != "POST":
            return None
        try:
            if request.endpoint == "locust.swarm":
                _check_start(web_ui)
            elif request.endpoint == "locust.update_user":
                _check_user(web_ui)
        except _Refused as error:
            # Locust refuses a start with status 200, and its form shows no other message.
            return jsonify(
                {"success": False, "message": str(error)}
            ), 200 if request.endpoint == "locust.swarm" else 400
        return None

    web_ui.app.before_request_funcs.setdefault(None, []).insert(0, check)


def _check_start(web_ui: Any) -> None:
    shown = web_ui.template_args
    defaults = {name: option["default_value"] for name, option in shown.get("extra_options", {}).items()}
    picker = _PICKER_FIELDS if web_ui.userclass_picker_is_active else ()
    names = _by_spelling((*_START_FIELDS, *picker, *defaults))
    _refuse_unknown(request.form, names, "the start form; give other options on the command line")
    fields = [(names[spelling], value) for spelling, value in request.form.items(multi=True)]
    _refuse_files(fields, defaults | {"host": shown.get("host")})
    request.form = ImmutableMultiDict(fields)


def _check_user(web_ui: Any) -> None:
    try:
        settings = json.loads(request.data)
    except (ValueError, RecursionError):
        settings = None
    if not isinstance(settings, dict):
        raise _Refused("the request is not a JSON object")
    name = settings.get("user_class_name")
    classes = web_ui.environment.available_user_classes or {}
    if not isinstance(name, str) or name not in classes:
        raise _Refused("user_class_name must name a user class of the locustfile")
    names = _by_spelling(("user_class_name", "tasks", *classes[name].json()))
    _refuse_unknown(settings, names, "the settings of this user class")
    _refuse_files(settings.items(), (web_ui.template_args.get("users") or {}).get(name, {}))


def _by_spelling(names: Iterable[str]) -> dict[str, str]:
    """Each name under itself, and under the spelling that Locust's page sends.

    The page converts names to camel case and back, which turns `f00d_timeout` into `f_00d_timeout`.
    """
    spellings: dict[str, str] = {}
    for name in names:
        sent = re.sub("_([a-z0-9])", lambda match: match[1].upper(), name)
        if sent[:1].islower():
            sent = re.sub("([a-z0-9])([A-Z0-9])", r"\1_\2", sent).lower()
        spellings.setdefault(sent, name)
        spellings[name] = name
    return spellings


def _refuse_unknown(sent: Iterable[str], known: Mapping[str, str], form: str) -> None:
    for name in sent:
        if name not in known:
            raise _Refused(f"{name[:_MAX_QUOTED_CHARS]!r} is not a field of {form}")


def _refuse_files(fields: Iterable[tuple[str, Any]], shown: Mapping[str, Any]) -> None:
    for name, value in fields:
        if _FILE_PARAMETER in unquote(re.sub(r"\s", "", str(value))).lower() and value != shown.get(name):
            raise _Refused(f"{_FILE_PARAMETER} names a file to write; give this address on the command line")
