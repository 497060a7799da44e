"""The hint at a further page, which ledgers no longer use."""

from typing import Any, Final

_NEXT_FIELDS: Final = {"next", "nextpage", "nextpagetoken", "nextpageurl", "nextcursor", "hasmore", "hasnextpage"}


def next_page_hint(response: Any) -> str:
    """What, in the last response that a reader fetched, announces a further page."""
    if response is None:
        return ""
    if "next" in response.links:
        return 'a Link header with rel="next"'
    try:
        body = response.json()
    except (ValueError, RuntimeError, OSError):  # not JSON, or streamed
        return ""
    if not isinstance(body, dict) or not any(isinstance(part, list) and part for part in body.values()):
        return ""
    parts = (part for part in (body, *body.values()) if isinstance(part, dict))
    fields = {name.replace("_", "").lower(): (name, value) for part in parts for name, value in part.items()}
    hints = [fields[name] for name in sorted(_NEXT_FIELDS & fields.keys())]
    return f"the field {hints[0][0]!r}" if hints and all(value for _, value in hints) else ""
