"""The console, the page, Markdown and JSON of one run have the same figures."""

import html
import json
import re

import pytest

from swarmproof.commands.runs import report_runs
from swarmproof.core.details import DETAILS_VARIABLE, FURTHER_DOWN
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.changes.cells import grid_of
from swarmproof.report.markdown import run_markdown
from swarmproof.report.numbers import count, duration, rate
from swarmproof.report.pages.percentiles import first_percentiles
from swarmproof.report.reading import read_contents
from swarmproof.report.summary import summary_of
from swarmproof.report.text.console import report_lines
from swarmproof.report.text.printer import Printer
from swarmproof.report.topics.recovery import recovery_text
from swarmproof.report.wording import fault_summary
from tests.report.made import render_html
from tests.stored.releases import WITH_FIGURES

#: A number with its groups of thousands and its unit. The digits of a name such as p99 are none.
FIGURE = re.compile(r"(?<![\w.])\d+(?: \d{3}\b(?! [um]s))*(?:\.\d+)?(?: (?:us|ms|s)\b|%)?")
RUNS = {"main": "0.7.0", "staging": "0.7.0", "ramp": "0.7.0", "killed": "0.5.0", "forms": "0.3.0", "values": "0.2.0"}


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    def contents_of(name):
        folder = tmp_path_factory.mktemp(name)
        next(release for release in WITH_FIGURES if release.version == RUNS[name]).unpack(folder)
        return read_contents(RunDirectory(folder / name))

    return contents_of


@pytest.fixture(scope="module")
def main(stored):
    return stored("main")


def text_of(markup):
    shown = re.sub(r"<(script|style)\b.*?</\1>", "", markup, flags=re.DOTALL)
    return html.unescape(re.sub(r"<[^>]+>", "|", shown))


def table_rows(page):
    rows = re.findall(r"<tr\b.*?</tr>", page, re.DOTALL)
    return [[text_of(cell).strip("| \n") for cell in re.findall(r"<td\b.*?</td>", row, re.DOTALL)] for row in rows]


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("name", RUNS)
def test_the_page_has_every_figure_of_the_console_and_of_markdown(stored, name, monkeypatch):
    contents = stored(name)
    page = text_of(render_html(contents))
    figures, lines = set(FIGURE.findall(page)), []
    for has_details in ("0", "1"):
        monkeypatch.setenv(DETAILS_VARIABLE, has_details)
        lines += [text for _, text in report_lines(contents) if str(contents.run.path) not in text]
    lines += [line for line in text_of(run_markdown(contents)).splitlines() if not line.startswith(("note", "details"))]
    assert [line for line in lines if not figures.issuperset(FIGURE.findall(line))] == []
    for _, remark in summary_of(contents, FURTHER_DOWN).remarks:
        assert remark in page


def test_all_four_outputs_have_the_same_total_and_election(main, capsys, monkeypatch):
    monkeypatch.setenv(DETAILS_VARIABLE, "1")
    report_runs([main.run.path], Printer(), html=None, as_json=True)
    (run,) = json.loads(capsys.readouterr().out)["runs"]
    during = run["elections"][0]["rows"][-1]["during"]
    total = [count(run["count"]), rate(run["rate"]), *(duration(run[f"{name}_us"]) for name in ("p50", "p99", "p999"))]
    election = [count(during["count"]), *(duration(during[f"{name}_us"]) for name in ("p50", "p90", "max"))]
    page = render_html(main)
    first_screen = page[page.index('id="percentiles"') : page.index('id="overview"')]
    outputs = {
        "console": [text for _, text in report_lines(main)],
        "markdown": text_of(run_markdown(main)).splitlines(),
        "page": ["|".join(row) for row in table_rows(first_screen)],
    }
    for figures in (total, election):
        row = re.compile(r"(?<![\d.])" + r"\b.*(?<![\d.])".join(map(re.escape, figures)))
        assert [name for name, lines in outputs.items() if not any(map(row.search, lines))] == []


def test_the_protocols_of_the_main_job_add_up_their_names(main):
    table, store = first_percentiles(main, grid_of(main.changes)), main.latency
    election, *rows = (dict(zip(table.columns, row, strict=True)) for row in table.rows)
    assert (election["protocol"], election["count"], election["max"]) == ("election at 5.3 s", "27", "443 ms")
    assert {row["protocol"]: row["count"] for row in rows} == {
        "envelope": "2 051", "f00d": "783", "kv": "2 151", "rpc": "1 025", "websocket": "2 056"
    }  # fmt: skip
    (kv,) = (row for row in rows if row["protocol"] == "kv")
    of_class = main.breakdown.classes["MixedRaftKv"].summary
    assert (kv["p50"], kv["p99"], kv["rate/s"]) == (duration(of_class.p50_us), duration(of_class.p99_us), "179.2")
    assert kv["max"] == duration(store.summary().max_us)


def test_a_victim_is_ready_again_at_one_time(stored):
    contents = stored("killed")
    (fault,) = contents.faults
    fault.effect_ns = fault.requested_ns + 40_000_000
    (in_summary,) = re.findall(r"ready again after ([\d.]+ s)", recovery_text(contents))
    assert f"ready after {in_summary}" in fault_summary(contents, fault)
