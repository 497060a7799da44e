"""The pages of a run, a comparison, a trend and a search in Chromium: on a laptop, on a phone and on paper."""

import re
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest
from playwright.sync_api import Page, expect

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.outputs.pages import comparison_page, trend_page
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.result.of_trend import result_of_trend
from swarmproof.report.reading import read_contents
from swarmproof.report.templating import TEMPLATES
from swarmproof.supervisor.search.capacity.chart import latency_chart
from swarmproof.supervisor.search.summary import SUMMARY_HTML, PublishedTexts, SeriesSummary, TrialRow, write_summary
from swarmproof.supervisor.search.trial import SeriesTrial
from tests.report import made
from tests.report.pages.many_names import FAILING, LONG, SLOW, many_names
from tests.stored.releases import WITH_FIGURES
from tests.support.browser import Chromium, chromium, keep, nameless

LAPTOP, PHONE = {"width": 1366, "height": 768}, {"width": 390, "height": 844}
#: A4 without the margins.
PAPER_PX = 703


def search_page(folder: Path) -> str:
    steps = [
        SimpleNamespace(level=n, latency_s=2**n / 1000, throughput_per_s=n * 900, label="", outcome="", colour="valid")
        for n in range(1, 9)
    ]
    summary = SeriesSummary(LONG, "INVALID", LONG, 1, PublishedTexts(""), columns=("seed", "verdict", "fault"))
    summary.charts = [("Latency", latency_chart(steps, None, (4000, 4500, 5000)))]
    summary.rows = [
        TrialRow([str(seed), verdict, LONG], SeriesTrial(seed, "", seed, folder, None), verdict)
        for seed, verdict in enumerate(["valid"] * 30 + ["unknown", "invalid"])
    ]
    assert list(write_summary(summary, folder, None)) == []
    return (folder / SUMMARY_HTML).read_text(encoding="utf-8")


def compared_page(_: Path) -> str:
    a, b = many_names(slow_s=0.002), many_names()
    return comparison_page(result_of_pair(a, b), a, b)


def stored_page(folder: Path, name: str) -> str:
    """A real run, with services, their map and the slowest requests."""
    next(release for release in WITH_FIGURES if release.version == "0.7.0").unpack(folder)
    return made.render_html(read_contents(RunDirectory(folder / name)))


PAGES: dict[str, Callable[[Path], str]] = {
    "names": lambda _: made.render_html(many_names()),
    "fault": lambda _: made.render_html(many_names(has_fault=True)),
    "invalid": lambda folder: made.render_html(read_contents(made.invalid_run(folder))),
    "main": lambda folder: stored_page(folder, "main"),
    "staging": lambda folder: stored_page(folder, "staging"),
    "comparison": compared_page,
    "trend": lambda _: trend_page(result_of_trend([many_names(slow_s=slow_s) for slow_s in (0.002, 0.002, 1.2)])),
    "search": search_page,
    "wide": lambda _: page_of("{{ table(cells, [cells] * 3) }}", cells=["1.20 ms"] * 60),
}


@pytest.fixture(scope="module")
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Chromium]:
    with chromium(tmp_path_factory.mktemp("profile"), viewport=LAPTOP, offline=True) as browser:
        yield browser


@pytest.fixture
def page(browser: Chromium) -> Iterator[Page]:
    """A page that may ask for nothing but its own file."""
    browser.complaints.clear()
    page, addresses = browser.page(), set[str]()
    page.on("request", lambda request: addresses.add(request.url))
    yield page
    assert (browser.complaints, addresses - {page.url}) == ([], set())
    page.close()


def show(page: Page, html: str, folder: Path) -> None:
    path = folder / "page.html"
    path.write_text(html, encoding="utf-8")
    page.goto(path.as_uri())


def page_of(body: str, **values: object) -> str:
    head = '{% extends "base.html" %}{% block body %}{% from "macros.html" import table %}'
    return TEMPLATES.from_string(head + body + "{% endblock %}").render(values)


def wait_until_nothing_is_cut(page: Page) -> None:
    """Charts and tables follow a change of width a frame later."""
    page.wait_for_function("""() => {
      const all = selector => [...document.querySelectorAll(selector)].filter(node => node.checkVisibility());
      const width = document.documentElement.clientWidth;
      return all("html, .table").every(box => box.scrollWidth <= box.clientWidth + 1)
        && all(".main-svg, svg.plain, svg.plain text").every(node => node.getBoundingClientRect().right <= width)
        && all("svg.plain text").every(label => label.getBoundingClientRect().height >= 11);
    }""")


@pytest.mark.further
def test_a_large_table_sorts_filters_and_keeps_its_head(page, tmp_path):
    times = ["–", "84 us", "2.10 s", "≈ 999 ms", "1 200 ms", *["5.00 ms"] * 195]
    rows = [[LONG if place == 1 else f"row {place}", time] for place, time in enumerate(times)]
    show(page, page_of('{{ table(["name", "p95"], rows, "numbers", total=["all", "9.00 s"]) }}', rows=rows), tmp_path)
    cells, head = page.locator("tbody td:last-child"), page.get_by_role("button", name="p95")
    for size in (LAPTOP, PHONE):
        page.set_viewport_size(size)
        wait_until_nothing_is_cut(page)
        ascending = ["84 us", *times[5:], "≈ 999 ms", "1 200 ms", "2.10 s"]
        for expected in ([*ascending[::-1], "–"], [*ascending, "–"], times):
            head.click()
            assert cells.all_text_contents() == expected
        cells.last.scroll_into_view_if_needed()
        expect(head).to_be_in_viewport()
    page.get_by_role("searchbox").fill("ROW 19")
    expect(page.locator("tbody tr:visible")).to_have_count(11)
    expect(page.locator("output")).to_have_text("11 of 200")
    expect(page.locator("tfoot")).to_be_visible()
    assert nameless(page) == []
    page.emulate_media(media="print")
    expect(page.locator("tbody tr:visible")).to_have_count(200)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "box", "first"),
    [("names", "#changes", [FAILING, SLOW, LONG]), ("search", "#runs", ["31", "30", "0"])],
)
def test_the_worst_rows_are_in_sight(page, tmp_path, name, box, first):
    show(page, PAGES[name](tmp_path), tmp_path)
    cells = page.locator(f"{box} tbody td:first-child")
    assert cells.all_text_contents()[:3] == first
    if name == "names":
        expect(page.locator(f"{box} tbody tr:nth-child(3) td").last).to_be_in_viewport()


@pytest.mark.extended
@pytest.mark.parametrize("name", PAGES)
def test_nothing_is_cut_on_a_laptop_or_a_phone(page, tmp_path, name):
    show(page, PAGES[name](tmp_path), tmp_path)
    page.evaluate("document.querySelectorAll('details').forEach(fold => fold.open = true)")
    wait_until_nothing_is_cut(page)
    assert page.locator(".cards").count() == (name == "wide")
    page.set_viewport_size(PHONE)
    wait_until_nothing_is_cut(page)
    keep(page, f"phone-{name}", whole=False)


def drawing_of(pdf: bytes) -> str:
    """The drawing commands of the first sheet."""
    streams = (
        zlib.decompress(found) for found in re.findall(rb"FlateDecode[^>]*>> stream\n(.*?)\nendstream", pdf, re.S)
    )
    return next(stream for stream in streams if b" cm\n" in stream and b"\nBT\n" in stream).decode("latin-1")


def scale_of(pdf: bytes) -> float:
    """Chromium shrinks a page that is wider than the paper, and cuts what still does not fit."""
    return float(re.findall(r"^(\S+) 0 0 .* cm$", drawing_of(pdf), re.M)[1]) * 96 / 300


@pytest.mark.extended
@pytest.mark.parametrize("name", PAGES)
def test_a_pdf_has_whole_charts_open_folds_and_its_colours(page, tmp_path, name):
    page.emulate_media(color_scheme="dark")
    show(page, PAGES[name](tmp_path), tmp_path)
    folded = page.locator("details:not([open])").count()
    page.evaluate("""addEventListener("beforeprint", () => window.printed = {
      folded: document.querySelectorAll("details:not([open])").length,
      widths: [...document.querySelectorAll(".main-svg, svg.plain")].map(svg => svg.getBoundingClientRect().width)})""")
    pdf = page.pdf(format="A4")  # without backgrounds, as in the browser's dialog
    printed = page.evaluate("printed")
    assert (printed["folded"], max(printed["widths"], default=0) <= PAPER_PX) == (0, True)
    assert scale_of(pdf) > 0.8
    if name == "invalid":  # the answer "no" is white on red
        assert re.search(r"\.702 \.149 \.1176 rg\n(?:(?!BT\n|.* rg\n).*\n)*f\n", drawing_of(pdf))
    assert page.locator("details:not([open])").count() == folded
