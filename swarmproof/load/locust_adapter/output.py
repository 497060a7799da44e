"""Filters for what Locust shows: failures, exceptions and the values in its start form."""

from collections.abc import Callable
from typing import Any

from locust.runners import Runner
from locust.stats import StatsError


def filter_errors(clean: Callable[[str], str]) -> None:
    """Pass failure messages and tracebacks through `clean`. Request names are left alone."""
    parse_error, to_name, log_exception = StatsError.parse_error, StatsError.to_name, Runner.log_exception

    def clean_name(self: StatsError) -> str:
        start = f"{self.method} {self.name}: "
        return start + clean(to_name(self).removeprefix(start))

    def log_clean(self: Runner, node_id: str, msg: str, formatted_tb: str) -> None:
        log_exception(self, node_id, clean(msg), clean(formatted_tb))

    StatsError.parse_error = staticmethod(lambda error: clean(parse_error(error)))  # type: ignore[method-assign]
    StatsError.to_name = clean_name  # type: ignore[method-assign]
    Runner.log_exception = log_clean  # type: ignore[method-assign]


def edit_template_arguments(web_ui: Any, edit: Callable[[dict[str, Any]], None]) -> None:
    """Let `edit` change them in place whenever Locust has rebuilt them."""
    update = web_ui.update_template_args

    def update_and_edit() -> None:
        update()
        edit(web_ui.template_args)

    web_ui.update_template_args = update_and_edit
