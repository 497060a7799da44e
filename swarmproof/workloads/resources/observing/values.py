"""The values of a resource's fields in the script's requests and responses."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from swarmproof.records.histories.entry_values import MAX_FIELDS
from swarmproof.records.histories.resource_notes import UNWRAPPED
from swarmproof.workloads.ledger.tokens import is_token
from swarmproof.workloads.resources.documents import MISSING, members, texts_in, unwrapped, value_at
from swarmproof.workloads.resources.endpoint import Endpoint
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.media import as_text

#: Text that is stored as it is sent; and text that may not be, even if the response repeats it.
_PLAIN: Final = re.compile(r"[a-z0-9](?:[a-z0-9_-]| (?! )){0,39}(?<! )")
_REFORMATTED: Final = re.compile(r"\d+[-:./]\d|\s|.*\s$", re.DOTALL)


def sent_values(fields: Sequence[Field], body: Any, *, is_update: bool) -> dict[str, Any]:
    """Return them by field. A form has the declared values as text."""
    values = {}
    for field in fields:
        if (sent := value_at(body, field.in_update if is_update else field.name)) is not MISSING:
            values[field.name] = next((value for value in field.values if as_text(value) == sent), sent)
    return values


def shown_values(fields: Sequence[Field], document: Any) -> dict[str, Any]:
    """Return, by place, all that may be a field in a read.

    The proof learns the places later or in another process, so the judge picks them from these.
    """
    shown = dict(members(document))
    named = {path: value for path, value in shown.items() if any(field.may_be_at(path) for field in fields)}
    texts = {path: value for path, value in shown.items() if is_token(value)}
    for path, value in members({path: value for path, value in named.items() if path not in texts}):
        if isinstance(value, str) and path not in texts and texts_in(value):
            named |= {path: value, path + UNWRAPPED: unwrapped(value)}
    return next((found for found in (named | texts, named) if len(found) <= MAX_FIELDS), {})


def changed_fields(fields: Sequence[Field], before: Any, after: Any) -> list[str]:
    return [field.name for field in fields if _named(field, before) != _named(field, after)]


def unsure_fields(
    fields: Sequence[Field], values: Mapping[str, Any], reply: Any, endpoint: Endpoint | None
) -> list[str]:
    """Return those whose value a read may show in another form.

    Unique texts and declared values are proved to be stored as they are: a reply with another one excuses no loss.
    """
    unsure = []
    for field in (field for field in fields if field.name in values):
        if not (is_token(sent := values[field.name]) or sent in field.values):
            echoed = _named(field, reply)
            if not _is_kept(sent, echoed) or (echoed is MISSING and endpoint and endpoint.is_form):
                unsure.append(field.name)
    return unsure


def _named(field: Field, document: Any) -> Any:
    """Return the member at the field's own path, or else the outermost one with its name."""
    named = {path: value for path, value in members(document) if field.may_be_at(path)}
    return named.get(min(named, key=lambda path: (path != field.name, path.count(".")), default=""), MISSING)


def _is_kept(sent: Any, echoed: Any) -> bool:
    """Return whether a read can be expected to show the value as it was sent."""
    if echoed is not MISSING and echoed != sent:
        return False
    if isinstance(sent, str):
        return not _REFORMATTED.match(sent) and (echoed is not MISSING or bool(_PLAIN.fullmatch(sent)))
    if isinstance(sent, dict) and echoed is not MISSING:
        return all(_is_kept(part, part) for part in sent.values())
    if isinstance(sent, list) and echoed is not MISSING:  # a read may show a longer one in another order
        return len(sent) < 2 and all(_is_kept(part, part) for part in sent)
    return isinstance(sent, int) or (sent is None and echoed is None)
