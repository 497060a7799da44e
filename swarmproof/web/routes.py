"""The live page's routes, under Locust's base path and behind its login.

`swarmproof.load.web_guard` has checked the origin and host of each request before it gets here.
"""

import functools
import io
import logging
import time
from collections.abc import Callable
from importlib import import_module, resources
from typing import Any, Final

from flask import Blueprint, Response, has_request_context, jsonify, request
from locust.env import Environment
from locust.html import DEFAULT_BUILD_PATH
from locust.runners import Runner
from locust.util.timespan import parse_timespan

from swarmproof.core.yielding import give_way
from swarmproof.load.control.environment_state import CommanderView
from swarmproof.load.locust_adapter.default_options import reuse_form_options
from swarmproof.load.locust_adapter.environment.parts import app_of, runner_of, web_ui_of
from swarmproof.load.locust_adapter.html_report import compile_report_once, extend_html_report
from swarmproof.load.locust_adapter.listeners import prepend_listener
from swarmproof.load.locust_adapter.output import edit_template_arguments, errors_cleaned_first
from swarmproof.load.locust_adapter.web.application import wrap_view
from swarmproof.load.options.own import is_planned
from swarmproof.load.web_guard.login import is_let_in
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.examples.logs import read_example_logs
from swarmproof.records.plain_text import write_csv
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import LOST_WRITES_CSV
from swarmproof.report.pages.locust_sections import locust_sections, tables_html
from swarmproof.report.templating import TEMPLATES, render
from swarmproof.report.topics.examples import examples_view, within_reach
from swarmproof.report.topics.services import fault_logs
from swarmproof.targets.runtime.control import ControlError
from swarmproof.web.actions import BadRequest, carry_out
from swarmproof.web.counts import of_one_moment, page_counts, with_current_state
from swarmproof.web.double_clicks import DoubleClicks
from swarmproof.web.form_fields import describe_form, form_actions
from swarmproof.web.form_values import StartForm
from swarmproof.web.live_run import LiveRun
from swarmproof.web.live_verdict import NO_RUN, standing
from swarmproof.web.monitoring.page_work import in_slices
from swarmproof.web.panels import PANELS, chart_faults, verdict_panel
from swarmproof.web.report_page import lost_writes_response, report_link, report_response
from swarmproof.web.start_form import SwarmGate
from swarmproof.web.tabs import COLUMNS, PERCENTILES, TABLES, TABS, extended_stats, percentile_rows
from swarmproof.web.view import view

logger = logging.getLogger("swarmproof.fleet")

#: No page of another site can set it without a preflight, and preflights do not carry our origin.
OWN_HEADER: Final = "X-Swarmproof"

ASSETS: Final = {
    "page.css": "text/css",
    "page.locust.css": "text/css",
    "page.js": "text/javascript",
    "page.actions.js": "text/javascript",
    "page.charts.js": "text/javascript",
    "page.clicks.js": "text/javascript",
    "page.counts.js": "text/javascript",
    "page.dom.js": "text/javascript",
    "page.elements.js": "text/javascript",
    "page.examples.js": "text/javascript",
    "page.form.js": "text/javascript",
    "page.hops.js": "text/javascript",
    "page.link.js": "text/javascript",
    "page.services.js": "text/javascript",
    "page.tabs.js": "text/javascript",
}
#: These are among the report's templates, since the reports have them too.
_REPORT_ASSETS: Final = {"hops.css": "text/css", "locust_tables.css": "text/css", "locust_tables.js": "text/javascript"}

#: Nothing from elsewhere, and no inline script: what a server answered may stand in the page as text only.
_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'self'"
)

#: Added to Locust's page. The scripts are not deferred, so that they run before Locust's.
_BAR: Final = (
    '<link rel="stylesheet" href="./swarmproof/asset/page.locust.css">'
    '<div id="swarmproof-bar"><a href="./swarmproof" id="swarmproof-link">Live page</a><span></span></div>'
    '<script src="./swarmproof/asset/page.link.js"></script>'
    '<script src="./swarmproof/asset/page.counts.js"></script>'
)
#: A custom UI keeps its form and its tabs.
_FORM_AND_TABS: Final = (
    '<link rel="stylesheet" href="./swarmproof/asset/locust_tables.css">'
    '<script src="./swarmproof/asset/locust_tables.js"></script>'
    '<script src="./swarmproof/asset/page.clicks.js"></script>'
    '<script src="./swarmproof/asset/page.dom.js"></script>'
    '<script src="./swarmproof/asset/page.tabs.js"></script>'
    '<script src="./swarmproof/asset/page.form.js"></script>'
)

_STATISTICS: Final = "locust.request_stats"
#: Locust's views that can be interrupted, because they pass over copies of its tables.
_REPORTS: Final = ("locust.stats_report", "locust.request_stats_csv", "locust.failures_stats_csv")


def attach(commander: CommanderView) -> None:
    """Add everything to the web UI of a master or local runner."""
    environment, live = commander.environment, LiveRun(commander)
    web_ui = web_ui_of(environment)
    options = environment.parsed_options
    base = (getattr(options, "web_base_path", "") or "").rstrip("/")
    web_ui.template_args |= {
        "extended_tabs": TABS,
        "extended_tables": TABLES,
        "extended_csv_files": [
            {"href": "./swarmproof/percentiles.csv", "title": "Download percentiles CSV (microseconds)"},
            {"href": "./swarmproof/report", "title": "Open the run report"},
        ],
    }
    app_of(web_ui).register_blueprint(_blueprint(environment, live, base))

    wrap_view(app_of(web_ui), _STATISTICS, of_one_moment(live))
    _prepare_for_load(app_of(web_ui), runner_of(environment))
    reuse_form_options(lambda: live.is_starting or live.is_loading)
    edit_template_arguments(web_ui, lambda shown: shown.update(state=live.page_state))
    DoubleClicks(live).install(web_ui)  # before the gate, which would take a second Start for an edit
    SwarmGate(environment, live, StartForm(web_ui)).install()

    if is_planned(options):  # imported at the first press of a fault button, they would stall the load like an outage
        import_module("swarmproof.faults.catalogue").CATALOGUE.usable()

    def report_sections(theme: str) -> str:
        if not has_request_context():  # `--html` is written as Locust exits
            return commander.html_sections(theme)
        return locust_sections(live.store.measured(), live.run, theme, verdict_panel(live))

    extend_html_report(report_sections)

    def note_stop_button(**_: Any) -> None:
        if has_request_context():  # the run time and thresholds stop a test from greenlets of their own
            commander.stopped_by_hand = True

    prepend_listener(environment.events.test_stopping, note_stop_button)  # before the extension looks for the cause

    @app_of(web_ui).after_request
    def extend(response: Response) -> Response:
        if request.endpoint not in (_STATISTICS, "locust.index") or not is_let_in(web_ui):
            return response  # a script's own refusal may be JSON or a page too
        if request.endpoint == _STATISTICS and response.is_json:
            return _with_tabs(response, live)
        if request.endpoint == "locust.index" and response.status_code == 200:
            scripts = _FORM_AND_TABS if app_of(web_ui).template_folder == DEFAULT_BUILD_PATH else ""
            response.set_data(response.get_data(as_text=True).replace("</body>", f"{_BAR}{scripts}</body>"))
            return _fresh(response)  # the browser's Back button would show an earlier state
        return response


def _prepare_for_load(app: Any, runner: Runner) -> None:
    """Do now what the first requests would do, and let our parts of Locust's reports run in slices."""
    form_actions()
    for name in ("locust.html", "locust_tables.html", *_REPORT_ASSETS):
        TEMPLATES.get_template(name)
    compile_report_once()
    app.json.compact = True  # Locust's debug mode would indent, for which Python has no fast encoder
    wrap_view(app, _STATISTICS, errors_cleaned_first(runner))
    for endpoint in (*_REPORTS, _STATISTICS):
        wrap_view(app, endpoint, in_slices())


@in_slices()
def _with_tabs(statistics: Response, live: LiveRun) -> Response:
    """Return a new reply, since Locust caches its own. The state is read last, when nothing can outdate it."""
    tabs = extended_stats(live)
    figures = statistics.get_json()
    give_way()
    return jsonify(with_current_state(figures, live) | {"extended_stats": tabs})


def _blueprint(environment: Environment, live: LiveRun, base: str) -> Blueprint:
    blueprint = Blueprint("swarmproof", __name__, url_prefix=base or None)

    def route(path: str, method: str = "GET") -> Callable[[Callable[..., Response]], None]:
        def add(handler: Callable[..., Response]) -> None:
            respond = functools.partial(_respond, in_slices()(handler) if method == "GET" else handler)
            guarded = web_ui_of(environment).auth_required_if_enabled(respond)
            blueprint.add_url_rule(path, handler.__name__, guarded, methods=[method], provide_automatic_options=False)

        return add

    @route("/swarmproof")
    def page() -> Response:
        return _asset("page.html", "text/html")

    @route("/swarmproof/asset/<name>")
    def asset(name: str) -> Response:
        if name in _REPORT_ASSETS:
            return _fresh(Response(render(name), mimetype=_REPORT_ASSETS[name]))
        if name not in ASSETS:
            raise BadRequest("there is no such file", 404)
        return _asset(name, ASSETS[name])

    @route("/swarmproof/live")
    def live_data() -> Response:
        before = _stage(live)
        shown = view(live, time.monotonic_ns())
        if _stage(live) != before:  # the test went on between the slices
            shown = view(live, time.monotonic_ns())
        return _fresh(jsonify(shown))

    @route("/swarmproof/form")
    def form() -> Response:
        return _fresh(jsonify(describe_form(environment)))

    @route("/swarmproof/planned-faults")
    def planned_faults() -> Response:
        text = request.args.get("run_time", "")
        try:
            run_time_s = parse_timespan(text) if text else None
        except ValueError:  # the user is still typing, and a start would be refused
            return _fresh(jsonify({"faults": None}))
        return _fresh(jsonify({"faults": live.planned_faults(run_time_s)}))

    @route("/swarmproof/tabs/<key>")
    def tab(key: str) -> Response:
        if key not in PANELS:
            raise BadRequest("there is no such tab", 404)
        return _fresh(jsonify({"html": report_link(live, key) + tables_html(PANELS[key](live))}))

    @route("/swarmproof/chart-faults")
    def faults_of_charts() -> Response:
        return _fresh(jsonify(chart_faults(live)))

    @route("/swarmproof/examples")
    def examples() -> Response:
        if live.run is None:
            raise BadRequest("no test has started", 404)
        reach = FaultReach(RunInfo.from_json(live.facts()), live.store)
        shown = within_reach(live.examples(), read_example_logs(live.run), reach, live.faults())
        return _fresh(jsonify(examples_view(live.run, *shown, live.start_ns)))

    @route("/swarmproof/hops")
    def hops() -> Response:
        return _fresh(jsonify(live.hop_map()))

    @route("/swarmproof/logs/<int:fault_id>")
    def logs(fault_id: int) -> Response:
        fault = next((fault for fault in live.faults() if fault.id == fault_id), None)
        if fault is None or live.run is None:
            raise BadRequest("this test has no such fault", 404)
        try:
            return _fresh(jsonify({"logs": fault_logs(live.run, fault, live.start_ns)}))
        except ValueError as error:
            raise BadRequest(str(error), 500) from error

    @route("/swarmproof/standing")
    def standing_data() -> Response:
        now = standing(live)
        verdict = "" if now.verdict == NO_RUN else now.verdict
        state = {"reason": live.phase() or now.summary, "is_loading": live.is_loading, **page_counts(live)}
        return _fresh(jsonify({"verdict": verdict, "final": now.is_final, "class": now.colour, **state}))

    @route("/swarmproof/report")
    def report() -> Response:
        return _fresh(report_response(live))

    @route(f"/swarmproof/{LOST_WRITES_CSV}")
    def lost_writes() -> Response:
        return _fresh(lost_writes_response(live))

    @route("/swarmproof/percentiles.csv")
    def percentiles() -> Response:
        text = io.StringIO()
        columns = COLUMNS[PERCENTILES]
        write_csv(text, ([row.get(key) for key in columns] for row in (columns, *percentile_rows(live))))
        response = Response(text.getvalue(), mimetype="text/csv")
        response.headers["Content-Disposition"] = "attachment; filename=percentiles.csv"
        return _fresh(response)

    @route("/swarmproof/act", "POST")
    def act() -> Response:
        if OWN_HEADER not in request.headers:
            raise BadRequest(f"only the live page may send this request (the header {OWN_HEADER} is missing)", 403)
        body = request.get_json(silent=True)
        if not isinstance(body, dict):
            raise BadRequest("the request is not a JSON object")
        return _fresh(jsonify({"said": carry_out(live, body)}))

    return blueprint


def _stage(live: LiveRun) -> object:
    return live.run, live.is_loading, live.is_judging, bool(live.verdict())


def _respond(handler: Callable[..., Response], **arguments: str) -> Response:
    """Turn errors into responses before Locust's login guard, which would show them as its own, can catch them."""
    try:
        return handler(**arguments)
    except BadRequest as error:
        return _error_response(str(error), error.status)
    except ControlError as error:
        return _error_response(str(error), 409)
    except Exception as error:
        logger.exception("internal error in the page /swarmproof")
        return _error_response(f"internal error ({type(error).__name__}); see the log", 500)


def _asset(name: str, kind: str) -> Response:
    response = Response(resources.files("swarmproof.web").joinpath(name).read_bytes(), mimetype=kind)
    response.headers["Content-Security-Policy"] = _POLICY
    return _fresh(response)


def _error_response(text: str, status: int) -> Response:
    """A refusal: for the page as JSON, for a person who typed the address as a line of text."""
    if request.path.endswith(("/live", "/act")):
        response = jsonify({"error": text})
    else:
        response = Response(text + "\n", mimetype="text/plain")
    response.status_code = status
    return _fresh(response)


def _fresh(response: Response) -> Response:
    response.headers["Cache-Control"] = "no-store"
    response.headers["X-Content-Type-Options"] = "nosniff"
    return response
