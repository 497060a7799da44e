"""The values in the start form: those of the last test, with `***` for secrets.

Locust fills its form from the command line whenever the page is loaded. The posted fields are kept here, and not read
from the parsed options, because scripts and load shapes rewrite those.
"""

import contextlib
from typing import TYPE_CHECKING, Any, Final

from flask import Response, g, jsonify, request
from werkzeug.datastructures import ImmutableMultiDict

from swarmproof.core.redaction import HIDDEN, redact_data, redact_known
from swarmproof.load.locust_adapter.environment.parts import app_of
from swarmproof.load.locust_adapter.output import edit_template_arguments

if TYPE_CHECKING:
    from locust.web import WebUI

_EXTENSION: Final = "swarmproof.start_form"


class StartForm:
    """Edits the options that Locust gives to its page. A secret that comes back unchanged gets its real value again."""

    def __init__(self, web_ui: WebUI) -> None:
        #: The last accepted texts of each field.
        self.posted: dict[str, list[str]] = {}
        #: (field, as shown) -> its real values
        self._real: dict[tuple[str, str], list[str]] = {}
        #: The options before the first test, when no form has changed them yet.
        self._initial: dict[str, Any] | None = None
        self._environment = web_ui.environment
        app_of(web_ui).extensions[_EXTENSION] = self
        edit_template_arguments(web_ui, self._update)
        app_of(web_ui).before_request(self._restore)
        app_of(web_ui).after_request(self._note_reply)

    def has_lost_secret(self, field: str, text: str) -> bool:
        """Whether the text around a `***` was edited, so that the secret could not be put back."""
        hidden = [real for (name, _), real in self._real.items() if name == field]
        return HIDDEN in text and bool(hidden) and not any(text in real for real in hidden)

    def changed(self) -> dict[str, list[str]]:
        """Return the posted options, and the host, that differ from what the command started with."""
        initial = self._initial or {}
        posted = {name: texts for name, texts in self.posted.items() if name in initial}
        return {name: texts for name, texts in posted.items() if not means(",".join(texts), initial[name])}

    def _update(self, shown: dict[str, Any]) -> None:
        shown["host"] = self._hide("host", shown["host"])
        for name, option in shown["extra_options"].items():
            value, texts = option["default_value"], self.posted.get(name, [])
            option["is_changed"] = bool(texts) and not means(",".join(texts), value)
            if option["is_changed"]:
                value = not value if isinstance(value, bool) else texts if option["is_multiple"] else ",".join(texts)
            option["default_value"] = value if option["choices"] else self._hide(name, value, whole=option["is_secret"])
            option["help_text"] = option["help_text"] and redact_known(option["help_text"])
        for name, user in (shown["users"] or {}).items():
            user["host"] = self._hide(f"{name}.host", user["host"])

    def _hide(self, field: str, value: Any, *, whole: bool = False) -> Any:
        shown = HIDDEN if whole and value else redact_data({field: value}).popitem()[1]
        if shown != value:
            self._real[field, ",".join(texts_of(shown))] = texts_of(value)
        return shown

    def _restore(self) -> None:
        if request.endpoint == "locust.swarm":
            if self._initial is None:
                options = getattr(self._environment.parsed_options, "__dict__", {})
                self._initial = {**options, "host": self._environment.host}
            fields = {name: self._real.get((name, ",".join(sent)), sent) for name, sent in request.form.lists()}
            request.form = ImmutableMultiDict(fields)
            g.is_form_restored = True
        elif request.endpoint == "locust.update_user" and isinstance(user := request.get_json(silent=True), dict):
            real = self._real.get((f"{user.get('user_class_name')}.host", str(user.get("host"))))
            if real:
                request.data = jsonify({**user, "host": real[0]}).get_data()

    def _note_reply(self, response: Response) -> Response:
        if request.endpoint == "locust.swarm" and isinstance(reply := response.get_json(silent=True), dict):
            if reply.get("success") and g.get("is_form_restored"):  # the repeat of a double click still has `***`
                self.posted.update(request.form.lists())
            self._hide("host", reply.get("host"))  # the page puts it into the next form
            response.set_data(jsonify(redact_data(reply)).get_data())
        return response


def changed_fields(web_ui: WebUI) -> dict[str, list[str]]:
    """Return `StartForm.changed` of a web UI."""
    form: StartForm | None = app_of(web_ui).extensions.get(_EXTENSION)
    return form.changed() if form else {}


def texts_of(value: Any) -> list[str]:
    """Return the value of an option as a form sends it."""
    items = value if isinstance(value, list | tuple) else ["" if value is None else value]
    return [str(item).removesuffix(".0") if isinstance(item, float) else str(item) for item in items]


def means(text: str, value: Any) -> bool:
    """Whether the text of a field stands for this value of its option."""
    if isinstance(value, bool):
        return (text == "true") == value
    if isinstance(value, int | float):
        with contextlib.suppress(ValueError):
            return text == str(value) or float(text) == value
    return text.strip() == ",".join(texts_of(value)).strip()
