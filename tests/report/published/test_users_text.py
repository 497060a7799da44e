"""The user's text stays text in every output: runs that differ only in their names read alike, apart from these."""

import contextlib
import io
import json
import re
import shlex
import shutil
from collections import Counter
from html.parser import HTMLParser
from pathlib import Path
from unittest import mock

import pytest
from hypothesis import assume, example, given, seed, settings
from hypothesis import strategies as st
from markdown_it import MarkdownIt

from swarmproof.commands.runs import compare_runs, report_runs
from swarmproof.core.message import SERVER_LOG
from swarmproof.core.redaction import redact
from swarmproof.judge import judge
from swarmproof.judge.kinds.own_words import OwnWords
from swarmproof.judge.kinds.spelling import spell_options
from swarmproof.load.tracking.task_runs import TaskSecond
from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.records.measurements.metrics import MetricRecorder
from swarmproof.records.measurements.task_times import TaskScope
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run.invocation import Way
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.advice.next_steps import completed
from swarmproof.report.junit import render_junit
from swarmproof.report.pages import html as page
from swarmproof.report.pages.locust_sections import tables_html
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.text.printer import Printer
from swarmproof.web.live_run import LiveRun
from swarmproof.web.panels import percentiles_panel, verdict_panel
from tests.support.browser import chromium
from tests.web.extensions import extension_of

S, ZERO = 10**9, 1000 * 10**9
#: What means something to us, Markdown, HTML, Rich, Plotly, Jinja, a regular expression or a shell.
MARKUP = (
    *("`", "`a`", "(--details)", " --rate 5 ", " -u ", "warm_up ", " [load]", "`claims`", "`swarmproof try`"),
    *(f"{SERVER_LOG} ", "|", "*a*", " _a_ ", "~~a~~", "[a](b)", " www.a.org ", "<b>", "</script>", "&lt;"),
    *("[/]", "[red]", ":smile:", "%{y}", "{{ a }}", r"\1", "'", '"', "; "),
)
#: Longer names are shortened on purpose.
WIDTH = 30
ODD = st.lists(st.sampled_from(MARKUP), min_size=1, max_size=4).map("".join).filter(lambda text: len(text) <= WIDTH)
PYTHON = {"way": Way.PYTHON.value}
MARKDOWN = MarkdownIt("commonmark").enable(["table", "strikethrough"])


def name_with(text: str) -> str:
    return f"Q {text:x<{WIDTH}}Z"


def run_named(path: Path, name: str, *, is_worse: bool) -> RunDirectory:
    """A run whose requests, task, metric, error, mark and label all have this name. The worse one misses a limit."""
    run = RunDirectory.create(path.parent, path.name)
    run = RunDirectory(Path(shutil.move(run.path, path)))
    recorder, metrics = LatencyRecorder(), MetricRecorder()
    for tick in range(140):
        sent_ns, is_marked = ZERO + tick * S // 10, 50 <= tick < 80
        recorder.record(f"GET {name}", sent_ns, sent_ns, sent_ns + S // (5 if is_worse and is_marked else 100), OK)
        recorder.record(f"PUT {name}", sent_ns, sent_ns, sent_ns + S // 100, FAILED if is_worse else OK)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("swarmproof.records.measurements.metrics.monotonic", lambda: 1002.0)
        metrics.series(name, "s").add(0.5)
    tasks = [TaskSecond([1, 0, 0, 0], Counter({9000: 1})).pack(name, 1002, "User", TaskScope.FUNCTION)]
    log = LatencyLog(run.latency_dir / "local.msgpack", "local")
    log.append(recorder.take() | {"metrics": metrics.take(), "tasks": tasks})
    log.close()
    times = {"requested_ns": ZERO + 5 * S, "effect_ns": ZERO + 5 * S, "healed_ns": ZERO + 8 * S}
    append_fault(run, FaultRecord(1, "mark", name, took_effect=True, **times))
    period = {"start_ns": ZERO, "end_ns": ZERO + 14 * S, "start_time": 1.8e9 + is_worse}
    errors = [{"type": "PUT", "operation": name, "error": name, "count": 140}] * is_worse
    facts = {"name": "shop", "labels": {"build": name}, "invocation": PYTHON}
    load = {"locustfile": "shop.py", "users": 2, "errors": errors, **period}
    run.write_json(RUN_JSON, {**facts, **period, "thresholds": {"max": "< 100ms"}, "load": load})
    judge(run)
    return run


class Reader(HTMLParser):
    """Collects the text of a page and its elements. Markdown may set a name as code."""

    def __init__(self, source: str) -> None:
        super().__init__()
        self.parts: list[str] = []
        self.feed(source)

    def handle_starttag(self, tag, attrs):
        self.parts.append(f"<{tag}>" * (tag != "code"))

    def handle_data(self, data):
        self.parts.append(json.dumps(json.loads(data)) if data.startswith('{"') else data)


def printed(command, *arguments, **options) -> str:
    with contextlib.redirect_stdout(io.StringIO()) as output:
        command(*arguments, Printer(), **{"html": None, "as_json": False} | options)
    return output.getvalue()


@mock.patch.object(page, "plotly_script", str)
@mock.patch.dict("os.environ", SWARMPROOF_DETAILS="0")
def outputs_of(root: Path, name: str) -> dict[str, str]:
    """Return what a reader sees of a run, a comparison and a trend, with NAME for the name and without spaces."""
    shutil.rmtree(root, ignore_errors=True)
    base, run = (run_named(root / folder, name, is_worse=folder == "b") for folder in "ab")
    both, limits = [base.path, run.path], ["p90 > +10%", "p50{*} > +10%"]
    found = {
        "run": printed(report_runs, [run.path], markdown=root / "run.md"),
        "compare": printed(
            compare_runs, *both, html=root / "compare.html", markdown=root / "compare.md", limits=limits
        ),
        "trend": printed(report_runs, both, html=root / "trend.html", markdown=root / "trend.md"),
    }
    contents = read_contents(run)
    assert not contents.damage
    assert name in "".join(summary_of(contents).next_steps)
    live = LiveRun(extension_of(run, "stopped", start_ns=ZERO, store=contents.latency))
    pages = {path.name: path.read_text() for path in (*root.glob("*.html"), run.file("report.html"))}
    pages |= {path.name: MARKDOWN.render(path.read_text()) for path in root.glob("*.md")}
    pages |= {"live": tables_html([*verdict_panel(live), *percentiles_panel(live)]), "junit": render_junit(contents)}
    found |= {output: "".join(Reader(source).parts) for output, source in pages.items()}
    # In a command, or in the data of a chart, it is quoted.
    forms = [re.sub(r"\s", "", form) for form in (name, shlex.quote(name)[1:-1], json.dumps(name)[1:-1])]
    pattern = re.compile("|".join(map(re.escape, forms)))
    return {output: pattern.sub("NAME", re.sub(r"\s", "", text)) for output, text in found.items()}


@pytest.fixture(scope="module")
def usual(tmp_path_factory: pytest.TempPathFactory):
    root = tmp_path_factory.mktemp("names") / "runs"
    return root, outputs_of(root, name_with(""))


@pytest.mark.further
@seed(1)
@settings(max_examples=6)
@given(ODD)
@example("` --rate 5 (--details) _a_ `")
@example(f"{SERVER_LOG} warm_up ")
@example("[/]|*a*<b>&lt;[a](b):smile:")
@example("_a_ ")
def test_odd_names_change_nothing_else_in_any_output(usual, text):
    (root, expected), name = usual, name_with(text)
    assume(redact(name) == name)
    for output, found in outputs_of(root, name).items():
        assert "NAME" in found, output
        for place in range(0, len(found) + 1, 200):  # pytest takes minutes to compare whole pages
            assert found[place : place + 200] == expected[output][place : place + 200], output


@pytest.mark.parametrize("text", MARKUP)
def test_advice_is_completed_around_a_name(tmp_path, text):
    def advice(name: str) -> str:
        contents = read_contents(RunDirectory(tmp_path))
        contents.facts = {"load": {"errors": [{"type": "GET", "operation": name}]}, "invocation": PYTHON}
        return completed([f"for GET {name}, use --workers 2 or `swarmproof check` (--details)"], contents, "(below)")[0]

    found = advice(name_with(text))
    assert found.replace(name_with(text), "a") == advice("a")
    assert re.search(r"workers=2 or `swarmproof check .+` \(below\)$", found)


def test_a_name_that_is_part_of_our_words_does_not_hide_them():
    own, info = OwnWords(["the", "log", "-", "rate"]), RunInfo.from_json({"invocation": PYTHON})
    assert own.replace(SERVER_LOG, "app.log", f"see {SERVER_LOG}") == "see app.log"
    assert spell_options("use --rate 3", info, own) == "use rate=3"


@pytest.mark.further
def test_plotly_shows_a_name_as_it_is(tmp_path):
    name = "<b>%{y}</b> &lt; `a`"
    path = page.write_html(run_named(tmp_path / "run", name, is_worse=True))
    with chromium(tmp_path / "profile") as browser:
        tab = browser.page()
        tab.goto(path.as_uri())
        assert f"mark {name}" in tab.locator("#timeline .annotation-text").all_text_contents()
        tooltip = tab.evaluate(
            """async name => {
              const chart = document.body.appendChild(document.createElement("div"));
              await Plotly.newPlot(chart, [{x: [1], y: [2], hovertemplate: `${plain(name)}<extra></extra>`}]);
              Plotly.Fx.hover(chart, [{curveNumber: 0, pointNumber: 0}]);
              return chart.querySelector(".hovertext").textContent;
            }""",
            name,
        )
        assert (tooltip, browser.complaints) == (name, [])
