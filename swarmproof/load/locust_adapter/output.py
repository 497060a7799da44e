"""Filters for what Locust shows: failures, exceptions and the values in its start form."""

from collections.abc import Callable
from typing import Any

from locust.runners import Runner
from locust.stats import StatsError

from swarmproof.core.yielding import give_way
from swarmproof.load.locust_adapter.patches import Function, around, wrap


def filter_errors(clean: Callable[[str], str]) -> None:
    """Pass failure messages and tracebacks through `clean`. Request names are left alone."""

    def cleaning(parse_error: Function) -> Function:
        def parse_and_clean(error: object) -> str:
            give_way()  # a report cleans every message
            return clean(parse_error(error))

        return parse_and_clean

    wrap(StatsError, "parse_error", cleaning)

    @around(StatsError, "to_name")
    def clean_name(to_name: Function, self: StatsError) -> str:
        start = f"{self.method} {self.name}: "
        return start + clean(to_name(self).removeprefix(start))

    @around(Runner, "log_exception")
    def log_clean(log_exception: Function, self: Runner, node_id: str, msg: str, formatted_tb: str) -> None:
        log_exception(self, node_id, clean(msg), clean(formatted_tb))


def edit_template_arguments(web_ui: Any, edit: Callable[[dict[str, Any]], None]) -> None:
    """Let `edit` change them in place whenever Locust has rebuilt them."""
    update = web_ui.update_template_args

    def update_and_edit() -> None:
        update()
        edit(web_ui.template_args)

    web_ui.update_template_args = update_and_edit
