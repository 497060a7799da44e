"""Filters for what Locust shows: failures, exceptions and the values in its start form."""

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from itertools import islice
from typing import Any, Final

from locust.runners import Runner
from locust.stats import StatsError

from swarmproof.core.yielding import give_way, yielding_to
from swarmproof.load.locust_adapter.patches import Function, around, replace, wrap

#: Locust's page shows so many failures.
_SHOWN_ERRORS: Final = 500
_cleaned: Final = ContextVar[dict[str, str] | None]("cleaned", default=None)


def filter_errors(clean: Callable[[str], str]) -> None:
    """Pass failure messages and tracebacks through `clean`. Request names are left alone."""

    def cleaning(parse_error: Function) -> Function:
        def parse_and_clean(error: object) -> str:
            give_way()  # a report cleans every message
            text = parse_error(error)
            if (cleaned := _cleaned.get()) is None:
                return clean(text)
            return cleaned.get(text) or cleaned.setdefault(text, clean(text))

        return parse_and_clean

    wrap(StatsError, "parse_error", cleaning)

    @around(StatsError, "to_name")
    def clean_name(to_name: Function, self: StatsError) -> str:
        start = f"{self.method} {self.name}: "
        return start + clean(to_name(self).removeprefix(start))

    @around(Runner, "log_exception")
    def log_clean(log_exception: Function, self: Runner, node_id: str, msg: str, formatted_tb: str) -> None:
        log_exception(self, node_id, clean(msg), clean(formatted_tb))


@contextlib.contextmanager
def errors_cleaned_first(runner: Runner) -> Iterator[None]:
    """The context for Locust's view of the statistics, which passes over the live failures and so must not give way."""
    token = _cleaned.set({})
    try:
        for error in list(islice(runner.errors.values(), _SHOWN_ERRORS)):
            error.serialize()
        with yielding_to(lambda: None):
            yield
    finally:
        _cleaned.reset(token)


def edit_template_arguments(web_ui: Any, edit: Callable[[dict[str, Any]], None]) -> None:
    """Let `edit` change them in place whenever Locust has rebuilt them."""
    update = web_ui.update_template_args

    def update_and_edit() -> None:
        update()
        edit(web_ui.template_args)

    replace(web_ui, "update_template_args", update_and_edit)
