"""The errors of requests that are counted under another name."""

from typing import Any

from locust.stats import StatsError


def renamed_error(error: Any, name: Any, row_name: Any) -> Any:
    """Replace `name` with `row_name` in an error's text. Otherwise each URL would get its own failure row."""
    if name == row_name or "/" not in str(name):
        return error
    text = StatsError.parse_error(error)
    return text.replace(str(name), row_name) if str(name) in text else error
