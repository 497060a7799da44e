"""The latest test's report in the web UI, and the page that stands in for it until it is written."""

from http import HTTPStatus
from typing import Final

from flask import Response, send_file
from markupsafe import Markup

from swarmproof.records.run_directory import LOST_WRITES_CSV, REPORT_HTML
from swarmproof.web.live_run import LiveRun
from swarmproof.web.live_verdict import standing
from swarmproof.web.tabs import VERDICT

_RELOAD_AFTER_S: Final = 2
#: Locust's charts exist only in the browser, and would be lost if the report replaced its page.
_LINK: Final = Markup(
    '<p id="swarmproof-report"><a href="./swarmproof/report" target="_blank">Open the run report</a></p>'
)
_NOT_YET: Final = Markup("""<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>swarmproof: no report yet</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="./asset/page.css">
</head>
<body>
<header><h1>swarmproof</h1><nav><a href="../">Locust</a> <a href="../swarmproof">Live page</a></nav></header>
<main><section>
<h2>There is no report yet</h2>
<p>{reason}. This page shows the report once a test has been checked.</p>
<p><a href="../stats/report">Locust's report</a> has the figures so far.</p>
</section></main>
</body>
</html>
""")


def report_link(live: LiveRun, tab: str) -> Markup:
    """Return the link that comes before the tables of this tab, if any."""
    return _LINK if tab == VERDICT and live.run else Markup()


def report_response(live: LiveRun) -> Response:
    """Return the report, or with status 202 a page that says why there is none, and reloads itself."""
    if live.run and (path := live.run.file(REPORT_HTML)).exists():
        # As a file it needs no icon; from a server a browser would ask for one that is not there.
        page = path.read_bytes().replace(b"<head>", b'<head><link rel="icon" href="data:,">', 1)
        return Response(page, mimetype="text/html")
    reason = _why_missing(live)
    text = _NOT_YET.format(reason=reason[:1].upper() + reason[1:])
    return Response(text, HTTPStatus.ACCEPTED, {"Refresh": str(_RELOAD_AFTER_S)}, mimetype="text/html")


def lost_writes_response(live: LiveRun) -> Response:
    """Return the file that the report links to."""
    if live.run and (path := live.run.file(LOST_WRITES_CSV)).exists():
        return send_file(path.resolve(), "text/csv", as_attachment=True)
    return Response("This test has no list of lost writes.", HTTPStatus.NOT_FOUND, mimetype="text/plain")


def _why_missing(live: LiveRun) -> str:
    if live.is_loading and live.run:
        return "the test is still running"
    now = standing(live)
    return "the test has its verdict, but its report is not written yet" if now.is_final else now.summary
