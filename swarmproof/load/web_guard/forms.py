"""Limits `/swarm` and `/user` to the fields that their forms show, and the harmless options of `script_options`.

Locust itself lets `/swarm` set any parsed option, such as a file to write, and `/user` any attribute of a user class.
"""

import json
import logging
import re
from collections.abc import Callable, Iterable, Mapping
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import unquote

from flask import Response, g, jsonify, make_response, request
from werkzeug.datastructures import ImmutableMultiDict

from swarmproof.load.locust_adapter.environment.parts import app_of
from swarmproof.load.locust_adapter.web.application import wrap_view
from swarmproof.load.web_guard.origins import is_from_page
from swarmproof.load.web_guard.script_options import FormRefused, ScriptOptions

if TYPE_CHECKING:
    from locust.web import WebUI

logger = logging.getLogger(__name__)

_START_FIELDS: Final = ("user_count", "spawn_rate", "host", "run_time", "profile")
_PICKER_FIELDS: Final = ("user_classes", "shape_class")
#: With this parameter in a PostgreSQL address, libpq writes to the file that it names.
_FILE_PARAMETER: Final = "sslkeylogfile"
_MAX_QUOTED_CHARS: Final = 100


def restrict(web_ui: WebUI) -> None:
    """Check both routes before any other hook of the application, except the login, sees their fields."""
    app, options = app_of(web_ui), ScriptOptions(web_ui.environment)
    locust_swarm = app.view_functions["locust.swarm"]

    @_with_refusals
    def check() -> None:
        if request.method == "POST" and request.endpoint == "locust.swarm":
            _check_start(web_ui, options.names)
        elif request.method == "POST" and request.endpoint == "locust.update_user":
            _check_user(web_ui)

    @_with_refusals
    def swarm() -> Response:
        changes = options.changes(g.script_fields)
        response = make_response(locust_swarm())
        reply = response.get_json(silent=True) or {}
        # Locust has only scheduled the start, so the options are set in time, and not at all after a refusal.
        if reply.get("success") and (unused := options.apply(changes)):
            note = f"without effect unless given on the command line: {', '.join(unused)}"
            logger.warning("options of /swarm %s", note)
            return jsonify(reply | {"message": f"{reply['message']}; {note}", "without_effect": unused})
        return response

    app.before_request_funcs.setdefault(None, []).insert(0, check)
    wrap_view(app, "locust.swarm", lambda _: web_ui.auth_required_if_enabled(swarm))
    app.after_request(_set_refusal_status)


def _with_refusals(handler: Callable[[], Response | None]) -> Callable[[], Response | None]:
    """An error handler of the application would not do: Locust's has precedence, and answers with 500."""

    def handle() -> Response | None:
        try:
            return handler()
        except FormRefused as error:
            return make_response({"success": False, "message": str(error)}, 400)

    return handle


def _set_refusal_status(response: Response) -> Response:
    """A refused start has status 400, except for Locust's form, which shows the message of a 200 only."""
    if request.endpoint == "locust.swarm" and response.status_code in (200, 400):
        reply = response.get_json(silent=True)
        if isinstance(reply, dict) and reply.get("success") is False:
            response.status_code = 200 if is_from_page(request) else 400
    return response


def _check_start(web_ui: WebUI, script_options: frozenset[str]) -> None:
    shown = web_ui.template_args
    defaults = {name: option["default_value"] for name, option in shown.get("extra_options", {}).items()}
    picker = _PICKER_FIELDS if web_ui.userclass_picker_is_active else ()
    names = _by_spelling((*_START_FIELDS, *picker, *defaults, *script_options))
    _refuse_unknown(request.form, names, "the start form; give other options on the command line")
    fields = [(names[spelling], value) for spelling, value in request.form.items(multi=True)]
    _refuse_files(fields, defaults | {"host": shown.get("host")})
    g.script_fields = {name: texts for name, texts in request.form.lists() if name in script_options}
    request.form = ImmutableMultiDict([(name, text) for name, text in fields if name not in script_options])


def _check_user(web_ui: WebUI) -> None:
    try:
        settings = json.loads(request.data)
    except ValueError, RecursionError:
        settings = None
    if not isinstance(settings, dict):
        raise FormRefused("the request is not a JSON object")
    name = settings.get("user_class_name")
    classes = web_ui.environment.available_user_classes or {}
    if not isinstance(name, str) or name not in classes:
        raise FormRefused("user_class_name must name a user class of the locustfile")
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
            raise FormRefused(f"{name[:_MAX_QUOTED_CHARS]!r} is not a field of {form}")


def _refuse_files(fields: Iterable[tuple[str, Any]], shown: Mapping[str, Any]) -> None:
    for name, value in fields:
        if _FILE_PARAMETER in unquote(re.sub(r"\s", "", str(value))).lower() and value != shown.get(name):
            raise FormRefused(f"{_FILE_PARAMETER} names a file to write; give this address on the command line")
