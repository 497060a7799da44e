"""Locust's own HTML report (`--html FILE`, and the download of the web UI) with our percentiles, faults and verdict.

Locust renders it from a template of its own and asks no extension, so the function that renders is wrapped: what it
returns gets our sections behind its own. Should a later Locust render in another way, the report is Locust's alone.
"""

import logging
from collections.abc import Callable
from typing import Any, Final

import locust.html

from swarmproof.core.redaction import redact_data
from swarmproof.load.locust_adapter.patches import Function, around, unwrap

logger = logging.getLogger(__name__)

REPORT: Final = "report.html"
#: Where Locust's page ends; its script fills it.
_ANCHOR: Final = '<div id="root"></div>'


def extend_html_report(sections: Callable[[str], str]) -> None:
    """From now on `sections(theme)`, HTML, stands in every report that this process renders. May be called again."""
    unwrap(locust.html, "render_template_from")

    @around(locust.html, "render_template_from")
    def render(original: Function, file: str, *args: Any, **kwargs: Any) -> str:
        if file == REPORT and "host" in (shown := kwargs.get("template_args", {})):
            shown |= redact_data({"host": shown["host"]})
        page: str = original(file, *args, **kwargs)
        if file != REPORT:
            return page
        try:
            return page.replace(_ANCHOR, _ANCHOR + sections(str(kwargs.get("theme", "light"))), 1)
        except Exception:  # Locust's report must not be lost for ours
            logger.exception("percentiles and faults are missing from the HTML report")
            return page
