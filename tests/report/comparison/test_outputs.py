"""The console, the page, JSON and Markdown of a comparison or a trend have the same figures."""

import html
import json
import re

import pytest
from typer.testing import CliRunner

from swarmproof.commands.cli import app
from swarmproof.report.numbers import count, duration
from tests.report.comparison.builds import SHOP, build
from tests.report.comparison.paired_runs import GATE, Pair
from tests.support.browser import chromium

FIGURE = re.compile(r"\d+(?:\.\d+)?(?: (?:[mu]?s|x)\b|%)")


def words(text):
    """Return a page, Markdown or a console as plain words."""
    text = re.sub(r"(?s)<(style|script|svg|title)\b.*?</\1>", "", text)
    text = re.sub(r"</?code>", "", text)
    return " ".join(html.unescape(re.sub(r"</?[a-z!][^>]*>|\|", " ", text)).split())


def outputs(folder, command, runs, *options):
    """Return the exit code, the JSON, and the words of the console, the page and Markdown."""
    arguments = [command, *(str(run.run.path) for run in runs), *options]
    files = folder / "page.html", folder / "summary.md"
    done = CliRunner().invoke(app, [*arguments, f"--html={files[0]}", f"--markdown={files[1]}"], catch_exceptions=False)
    data = json.loads(CliRunner().invoke(app, [*arguments, "--json"]).stdout)
    assert max(len(line) for line in done.stdout.splitlines()[:-1]) <= 120
    return done.exit_code, data, words(done.stdout), *(words(file.read_text("utf-8")) for file in files)


def assert_one_opening(data, console, page, markdown):
    found = data["what_changed"]
    lines = [f"{line['label']} {line['text']}" for line in found["lines"]]
    assert console.startswith(" ".join(lines))
    assert f"{found['headline']} {' '.join(lines)}".lower() in page.lower()
    assert found["headline"] in markdown
    assert all(line in markdown for line in lines if not line.startswith("verdict"))
    worst = found["figures"][0]
    assert FIGURE.findall(lines[0])[:3] == [duration(worst["a"]), duration(worst["b"]), f"{worst['ratio']:.2f} x"]
    assert set(FIGURE.findall(console)) <= set(FIGURE.findall(page))
    assert "SECRET" not in markdown
    assert all("UTC" in text for text in (console, page, markdown))


def regressed(root):
    after = SHOP | {"GET /cart": 60, "GET /new": 5}
    return build(root, 1, SHOP | {"GET /old": 5}, lost=0), build(root, 2, after, fails="GET /", lost=649)


def test_a_comparison_has_the_same_figures_everywhere(tmp_path):
    code, data, *texts = outputs(tmp_path, "compare", regressed(tmp_path), "--fail-if=p50{GET /cart} > +25%")
    assert code == 4
    assert_one_opening(data, *texts)
    for text in texts:
        for pair in data["operations"]:
            assert f"{pair['operation']} count {' '.join(map(count, pair['count']))}" in text
            for one in pair["percentiles"][:2]:
                assert f"{one['name']} {duration(one['a_us'])} {duration(one['b_us'])} {one['ratio']:.2f} x" in text
        assert all(" ".join(row) in text for row in data["ledgers"])
        assert "p99.9" not in text.partition("too few samples to tell:")[0]


@pytest.mark.parametrize(
    ("slower", "seconds", "code", "word"), [(2, 30, 4, "FAILED"), (1, 8, 2, "INCONCLUSIVE"), (0.5, 30, 0, "PASSED")]
)
def test_the_page_of_paired_runs_has_the_gate_and_the_advice(tmp_path, slower, seconds, code, word):
    pair = Pair(tmp_path, 1, {"GET /a": 20}, slower={"GET /a": slower})
    for run in pair.runs:
        run.write_json("verdict.json", {"verdict": "valid", "checks": []})
    found, data, console, page, markdown = outputs(tmp_path, "compare", pair.finish(seconds), f"--fail-if={GATE}")
    assert (found, data["what_changed"]["headline"].partition(":")[0]) == (code, word)
    assert word in page.partition(GATE)[0]
    assert "VALID" not in page.partition(GATE)[0]
    assert data["fail_if"][0]["text"] in page
    assert GATE in markdown
    assert ("next" in data) == (code == 2)
    assert all(f"next {step}" in text for step in data.get("next", ()) for text in (console, page, markdown))
    assert set(FIGURE.findall(console)) <= set(FIGURE.findall(page))


def test_a_trend_has_the_same_figures_everywhere(tmp_path):
    runs = [*regressed(tmp_path), build(tmp_path, 0, lost=0)]
    _, data, *texts = outputs(tmp_path, "report", runs)
    assert_one_opening(data, *texts)
    for name in data["names"]:
        row = " ".join([name["name"], *(duration(us) if us else "–" for us in name["times_us"]["p50"])])
        assert all(row in text for text in texts)


@pytest.mark.extended(keep=["laptop"])
@pytest.mark.further
@pytest.mark.parametrize("size", [(1280, 720), (390, 844)], ids=["laptop", "phone"])
def test_the_first_screen_names_the_regression_the_loss_and_the_limit(tmp_path, size):
    outputs(tmp_path, "compare", regressed(tmp_path), "--fail-if=p50{GET /cart} > +25%")
    with chromium(tmp_path) as browser:
        page = browser.page()
        page.set_viewport_size({"width": size[0], "height": size[1]})
        page.goto((tmp_path / "page.html").as_uri())
        for label in ("slower", "lost", "fail-if"):
            assert page.locator("#what-changed b", has_text=label).first.bounding_box()["y"] < size[1] - 20
        assert page.evaluate("document.documentElement.scrollWidth") <= size[0]
        assert browser.complaints == []
