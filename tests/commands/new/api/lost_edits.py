"""An application that loses edits, and the verdict on it."""

import json

from tests.commands.new.api.application import description
from tests.commands.new.api.generated import FOLDERS


def lose_edits(app, how) -> None:
    def intercept(method, path, sent):
        if method == "PATCH" and how == "ignored":
            sent.pop("body", None)
        elif method == "PATCH":
            sent.setdefault("body", "")

    app.description, app.intercept = description(FOLDERS), intercept


def verdict_in(folder):
    (path,) = folder.rglob("verdict.json")
    return json.loads(path.read_text())
