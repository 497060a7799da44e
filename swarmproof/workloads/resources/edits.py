"""Builds the updates of one object, for the proof, the races and the mixed load alike."""

from collections.abc import Iterable, Mapping
from typing import Any

from swarmproof.core.json_members import leaves
from swarmproof.workloads.resources import media
from swarmproof.workloads.resources.documents import MISSING, members, value_at, with_value
from swarmproof.workloads.resources.endpoint import Endpoint, Request
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.templates import fill


class Edits:
    """`values` has the object's placeholders, `created` is the body of its create, and `shown` its latest read."""

    def __init__(self, values: Mapping[str, Any], created: Any, shown: Any = None) -> None:
        self.values, self.created, self.shown = values, created, shown
        #: The values that later updates repeat, if they have to send those fields.
        self.current: dict[Field, Any] = {}
        self._generated: dict[str, Any] = {}

    def include(self, fields: Iterable[Field]) -> None:
        """Repeat what the create has sent for these fields."""
        sent = {field: value_at(self.created, field.name) for field in fields}
        self.current |= {field: value for field, value in sent.items() if value is not MISSING}

    def request(self, update: Endpoint, changes: Mapping[Field, Any]) -> Request:
        """Return an update that changes only these fields."""
        body = self._base(update)
        for field, value in {**self.current, **changes}.items():
            if field in changes or update.is_whole or value_at(body, field.in_update) is not MISSING:
                body = with_value(body, field.in_update, value)
        return update.request(self.values, media.to_json_patch(body, self._exists) if update.is_json_patch else body)

    def _base(self, update: Endpoint) -> Any:
        if update.body is None:
            return self.created if update.is_whole else {}
        body = fill(update.body, self.values)
        for path in (path for path, part in leaves(update.body) if callable(part)):  # a new name could move the object
            first = value_at(self.created, path)
            kept = self._generated.setdefault(path, value_at(body, path) if first is MISSING else first)
            body = with_value(body, path, kept)
        return body

    def _exists(self, sent: str) -> bool:
        return any(f".{path}".endswith(f".{sent}") for path, _ in members(self.shown))
