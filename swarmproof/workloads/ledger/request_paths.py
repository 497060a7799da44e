"""Compares the paths of requests with templates such as "/notes/{id}"."""

import functools
import re
from typing import Final

PLACEHOLDER: Final = re.compile(r"\{([^{}/]+)\}")
_ID_SEGMENT: Final = re.compile(r"(?<![^/])(?!v\d/)[^/\d]*\d[^/]*")


def path_pattern(template: str) -> str:
    parts = PLACEHOLDER.split(template.rstrip("/"))
    return "".join("([^/]+)" if place % 2 else re.escape(part) for place, part in enumerate(parts))


def shape_of(path: str) -> str:
    """Return the path with `{id}` for each segment that has a digit, except a version such as v1."""
    return _ID_SEGMENT.sub("{id}", path)


def matches(templates: tuple[str, ...], request: str) -> bool:
    """Return whether a request fits a template such as "POST /notes/{id}/archive", after any prefix of its path."""
    return bool(templates and _requests(templates).fullmatch(request))


@functools.cache
def _requests(templates: tuple[str, ...]) -> re.Pattern[str]:
    parts = (template.partition(" ") for template in templates)
    return re.compile(
        "|".join(f"{re.escape(method)} (?:/.*)?{path_pattern(path)}/?" for method, _, path in parts if path)
    )
