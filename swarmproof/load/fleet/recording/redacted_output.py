"""Passes Locust's own output through `core.redaction`: log, console, failures, exceptions and the start form."""

from typing import Any

from flask import Response, jsonify, request
from locust import events
from werkzeug.datastructures import ImmutableMultiDict

from swarmproof.core.redaction import HIDDEN, redact, redact_data, remember, remember_process, remember_secret
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.output import edit_template_arguments, filter_errors
from swarmproof.load.locust_adapter.parsers import secret_names
from swarmproof.load.locust_adapter.runtime.logs import redact_streams

#: The newest parser: it knows which options the locustfile declares with `is_secret=True`.
_parser: Any = None


def redact_locust_output() -> None:
    """Start redacting Locust's output. Call it once, before Locust fires `init`."""
    remember_process()
    filter_errors(redact)
    events.init_command_line_parser.add_listener(_keep_parser)
    # Before the locustfile's listeners, which may print.
    prepend_listener(events.init, _on_init)
    prepend_listener(events.test_start, _remember_options)


def _keep_parser(parser: Any, **_: Any) -> None:
    global _parser
    _parser = parser


def _on_init(environment: Any, **_: Any) -> None:
    _remember_options(environment)
    redact_streams("stdout", "stderr")
    if environment.web_ui:
        StartForm(environment.web_ui)


def _remember_options(environment: Any, **_: Any) -> None:
    """Remember the secrets in options and hosts, which may come from a file, the web form or the master."""
    options = getattr(environment.parsed_options, "__dict__", {})
    remember(options)
    remember({"hosts": [environment.host, *(user.host for user in environment.user_classes)]})
    for name in secret_names(_parser) if _parser else ():
        remember_secret(str(options.get(name) or ""))


class StartForm:
    """The form shows `***` for a secret. A field that comes back unchanged gets its real value again."""

    def __init__(self, web_ui: Any) -> None:
        #: (field, as shown) -> its real values
        self._real: dict[tuple[str, str], list[str]] = {}
        edit_template_arguments(web_ui, self._update)
        web_ui.app.before_request(self._restore)
        web_ui.app.after_request(self._redact_reply)

    def _update(self, shown: dict[str, Any]) -> None:
        shown["host"] = self._hide("host", shown["host"])
        for name, option in shown["extra_options"].items():
            if not option["choices"]:
                option["default_value"] = self._hide(name, option["default_value"], whole=option["is_secret"])
        for name, user in (shown["users"] or {}).items():
            user["host"] = self._hide(f"{name}.host", user["host"])

    def _hide(self, field: str, value: Any, *, whole: bool = False) -> Any:
        shown = HIDDEN if whole and value else redact_data({field: value}).popitem()[1]
        if shown != value:
            self._real[field, ",".join(_texts(shown))] = _texts(value)
        return shown

    def _restore(self) -> None:
        if request.endpoint == "locust.swarm":
            fields = {name: self._real.get((name, ",".join(sent)), sent) for name, sent in request.form.lists()}
            request.form = ImmutableMultiDict(fields)
        elif request.endpoint == "locust.update_user" and isinstance(user := request.get_json(silent=True), dict):
            real = self._real.get((f"{user.get('user_class_name')}.host", str(user.get("host"))))
            if real:
                request.data = jsonify({**user, "host": real[0]}).get_data()

    def _redact_reply(self, response: Response) -> Response:
        if request.endpoint == "locust.swarm" and isinstance(reply := response.get_json(silent=True), dict):
            self._hide("host", reply.get("host"))  # the page puts it into the next form
            response.set_data(jsonify(redact_data(reply)).get_data())
        return response


def _texts(value: Any) -> list[str]:
    return [str(item) for item in value] if isinstance(value, list | tuple) else [str(value)]
