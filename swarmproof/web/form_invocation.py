"""The changes in the start form, spelled as options for `invocation` of run.json."""

import argparse
from typing import TYPE_CHECKING, Any

from swarmproof.core.redaction import HIDDEN, redact_data
from swarmproof.load.options.own import is_own
from swarmproof.load.startup.plan_options import spelled
from swarmproof.records.run.invocation import FormOption, Invocation
from swarmproof.web.form_fields import form_actions
from swarmproof.web.form_values import changed_fields

if TYPE_CHECKING:
    from locust.web import WebUI


def invocation_of(web_ui: WebUI) -> Invocation:
    """Return what was changed in the form when the current test was started."""
    changed, actions, shown = changed_fields(web_ui), form_actions(), web_ui.template_args["extra_options"]
    return Invocation(
        is_web=True,
        form_host=redact_data({"host": "".join(changed.pop("host", ()))})["host"],
        form_options=[_form_option(actions[name], texts) for name, texts in changed.items() if name in shown],
    )


def _form_option(action: Any, texts: list[str]) -> FormOption:
    flags = sorted(map(str, action.option_strings), key=lambda flag: (flag.startswith("--no-"), -len(flag)))
    flag, is_list = flags[0], action.nargs not in (None, 0, "?")
    if action.nargs == 0:
        is_on = texts == ["true"]
        if isinstance(action, argparse.BooleanOptionalAction):
            words = [flag if is_on else f"--no-{flag[2:]}"]
        else:
            is_on = is_on == action.const
            words = [flag] * is_on
        values = [str(is_on).lower()]
    else:
        if is_list or isinstance(action.default, list):  # Locust divides the text of such a field at its commas
            texts = [item for text in texts for item in text.split(",")]
        is_secret = getattr(action, "is_secret", False)
        values = [HIDDEN if is_secret and text else redact_data([flag, text])[1] for text in texts]
        if action.type is bool:  # it reads any text but the empty one as true
            words = [flag, "true" * (texts == ["true"])]
        else:
            words = spelled(flag, values) if is_list else [word for one in values for word in spelled(flag, [one])]
    return FormOption(flags=flags, values=values, is_switch=action.nargs == 0, words=words, is_own=is_own(action))
