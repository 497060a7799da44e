"""Released names that the templates replaced."""

from collections.abc import Iterable, Sequence

from markupsafe import Markup

from swarmproof.report.contents import Contents
from swarmproof.report.pages.page import TEMPLATES, render

STYLE = render("page.css")
SCRIPT = render("charts.js")
STATIC_PAGE = (
    render("base.html").replace(STYLE, "$style").replace("<title>", "<title>$title").replace("<main>", "<main>$body")
)
PAGE = STATIC_PAGE.replace(
    "</main>", '</main><script type="application/json" id="data">$data</script>$plotly<script>$script</script>'
)


def stacked_table(columns: Sequence[str], rows: Iterable[Sequence[str]], classes: str = "") -> str:
    """The cells of `rows` are HTML."""
    stacked = vars(TEMPLATES.get_template("macros.html").module)["stacked"]
    return str(stacked(columns, [map(Markup, row) for row in rows], classes))


def verdict_sentence(contents: Contents) -> str:
    """The answer in one sentence, for somebody who reads nothing else."""
    result = contents.result
    match result.exit_code:
        case 0:
            return f"No violations found{',' if result.has_reservations else ':'} {result.reason}."
        case 1:
            sentence = "" if contents.example.ledger else contents.example.sentence  # a ledger's counts say more
            return f"A violation was found: {sentence or result.reason}."
        case 2:
            return f"Evidence is missing: {result.reason}."
        case 3:
            return f"The test itself failed: {result.reason}."
        case 4:
            return f"No violations found, but {result.reason}."
    return "This run has no verdict." if not contents.notes else f"This run has no verdict: {contents.notes[0]}."
