"""What a person reads after a run: the console summary, HTML, JUnit and comparisons. Presentation belongs here.

>>> from swarmproof.report import print_report, write_html, write_junit
>>> print_report(run); write_html(run); write_junit(run)

Everything is rendered from the run directory alone, also a half-finished one: what is missing is said in a sentence.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from swarmproof.report.junit import write_junit
    from swarmproof.report.pages.html import write_html
    from swarmproof.report.text.console import print_report, render_report

__all__ = ["print_report", "render_report", "write_html", "write_junit"]


def __getattr__(name: str) -> Any:
    """Loaded when asked for: a load generator needs the words of the reports and not their pages."""
    from importlib import import_module

    module = {"write_html": "pages.html", "write_junit": "junit"}.get(name, "text.console")
    if name not in __all__:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(f"{__name__}.{module}"), name)
