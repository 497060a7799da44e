"""What a person reads after a run: the console summary, HTML, JUnit and comparisons. Presentation belongs here.

>>> from swarmproof.report import print_report, write_html, write_junit
>>> print_report(run); write_html(run); write_junit(run)

Everything is rendered from the run directory alone, also a half-finished one: what is missing is said in a sentence.
"""

lazy from swarmproof.report.junit import write_junit
lazy from swarmproof.report.pages.html import write_html
lazy from swarmproof.report.text.console import print_report, render_report

__all__ = ["print_report", "render_report", "write_html", "write_junit"]
