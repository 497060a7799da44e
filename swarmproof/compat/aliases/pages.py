"""Released names of `report.pages.page` that the templates replaced."""

from collections.abc import Iterable, Sequence

from markupsafe import Markup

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
