"""Keeps Locust from building parsers for the start form under load.

Each view of the start page builds two, and searches them in a time that is cubic in the number of options.
"""

from collections.abc import Callable
from typing import Any, Final

from locust import argument_parser

from swarmproof.load.locust_adapter.parsers import actions_of
from swarmproof.load.locust_adapter.patches import Function, around, unwrap
from swarmproof.load.locust_adapter.runtime.optimizations import Optimization


def _has_known_form_fields() -> bool:
    fields = set(argument_parser.UIExtraArgOptions._fields)
    return all(option.keys() == fields for option in form_options().values())


_FORM: Final = Optimization("cached start form", ("locust",), _has_known_form_fields)


def reuse_form_options(is_testing: Callable[[], bool]) -> None:
    """Parse the form's options only between tests. A script may compute new defaults or choices for each form."""
    if not _FORM.applies():
        return
    latest = form_options()
    unwrap(argument_parser, "ui_extra_args_dict")

    @around(argument_parser, "ui_extra_args_dict")
    def reuse(original: Function, args: list[str] | None = None) -> Any:
        nonlocal latest
        if args is not None:
            return original(args)
        if not is_testing():
            latest = form_options()
        return {name: dict(option) for name, option in latest.items()}


def form_options() -> dict[str, dict[str, Any]]:
    """Return what Locust's `ui_extra_args_dict` does, in linear time."""
    parser, built_in = argument_parser.get_parser(), argument_parser.default_args_dict()
    actions, options = parser.args_included_in_web_ui, {}
    for name, value in vars(parser.parse_args()).items():
        if name not in built_in and (action := actions.get(name)):
            options[name] = {"default_value": value, "help_text": action.help, "choices": action.choices}
    for flag in ("is_secret", "is_required", "is_multiple"):
        marked = {action.dest for action in actions_of(parser) if getattr(action, flag, False)}
        for name, option in options.items():
            option[flag] = name in marked
    return options
