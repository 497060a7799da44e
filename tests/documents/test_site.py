"""The site that `make docs` builds is complete, and works without a network. `make test-site` runs these tests."""

import html
import json
import os
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest
from markdown_it import MarkdownIt
from playwright.sync_api import expect

import swarmproof
from scripts import reference
from scripts.site import SITE, pages
from swarmproof import plugins
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.judge.kinds.table import KINDS
from swarmproof.targets.tables import TABLES
from tests.support.browser import WITHIN_MS, chromium
from tests.support.processes import ROOT

pytestmark = pytest.mark.site


@pytest.fixture(scope="module")
def articles() -> dict[str, str]:
    """The HTML of each page, without the navigation."""
    if not SITE.exists():
        (pytest.fail if os.environ.get("CI") else pytest.skip)("run `make docs` first")
    return {
        str(page.relative_to(SITE)): page.read_text("utf-8").partition("<article")[2].partition("</article>")[0]
        for page in SITE.rglob("*.html")
    }


def find_all(pattern: str, articles: dict[str, str], folder: str) -> set[str]:
    text = "".join(article for name, article in articles.items() if name.startswith(folder))
    return set(map(html.unescape, re.findall(pattern, text)))


def test_every_export_and_client_has_an_entry(articles: dict[str, str]) -> None:
    clients = [f"{name}.client" for name in swarmproof.__all__ if name.endswith("User")]
    assert {*swarmproof.__all__, *plugins.__all__, *clients} - find_all('<h2 id="(.+?)"', articles, "api/") == set()
    methods = find_all('<h3 id="(.+?)"', articles, "api/")
    assert {"Ledger.write", "JsonRpcUser.client.pushes"} <= methods
    assert "Ledger.writer_for" not in methods


def test_every_plan_key_is_listed(articles: dict[str, str]) -> None:
    models = [*reference.MODELS.values(), *TABLES.values()]
    keys = {field.alias or name for model in models for name, field in model.model_fields.items()}
    keys |= {option.name for fault in CATALOGUE.values() for option in fault.accepts}
    assert keys - find_all(r"<li><code>(\w+)</code>", articles, "reference/plans-and-cli") == set()


def test_every_kind_of_finding_has_an_entry(articles: dict[str, str]) -> None:
    assert KINDS.keys() - find_all(r'<a id="[^"]+"></a>(?:<a [^>]+>)?([^<]+)', articles, "reference/catalogue") == set()


def test_pages_have_the_same_structure_as_in_the_repository(articles: dict[str, str]) -> None:
    def structure(text: str) -> Counter[str]:
        return Counter(re.findall(r"<(h\d|ul|ol|li|td|pre|code|img|em|strong)\b", text))

    github = MarkdownIt().enable("table")
    differences = {}
    for page in pages.DOCS.rglob("*.md"):
        built = structure(articles[pages.place_of(page).replace("README", "index").replace(".md", ".html")])
        if built != (expected := structure(github.render(page.read_text("utf-8")))):
            differences[page.name] = {"missing": expected - built, "extra": built - expected}
    assert not differences, str(differences)


def test_every_entry_has_an_example_that_fits_the_signatures() -> None:
    wrong = [
        "Ledger('orders', reed=print)",
        "self.client.call()",
        "self.client.emit('say')",
        "run_plan('demo').ledgers['orders'].lots",
        "class Guest(JsonRpcUser): frameing = 'lines'",
        "class Guest(JsonRpcUser):\n def check(self, received): ...",
    ]
    output = subprocess.check_output([sys.executable, "-m", "tests.documents.api_examples", *wrong], cwd=ROOT)
    in_reference, in_wrong = json.loads(output)
    assert not in_reference, "\n".join(in_reference)
    assert len(in_wrong) == len(wrong)


def test_a_page_outside_the_navigation_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pages, "DOCS", tmp_path)
    monkeypatch.setattr(pages, "INDEX", tmp_path / "README.md")
    pages.INDEX.write_text("# Manual\n\n## Guides\n\n| Basics | [First](first.md) |\n")
    (tmp_path / "first.md").touch()
    assert pages.navigation() == [{"Start": ["README.md"]}, {"Guides": [{"Basics": ["first.md"]}]}]
    (tmp_path / "second.md").touch()
    with pytest.raises(SystemExit, match=r"second\.md"):
        pages.navigation()


@pytest.mark.usefixtures("articles")
def test_the_search_works_from_files_without_a_network(tmp_path: Path) -> None:
    requested = []
    with chromium(tmp_path, offline=True) as browser:
        browser.context.on("request", lambda request: requested.append(request.url))
        page = browser.page()
        page.set_default_timeout(4 * WITHIN_MS)  # the page first indexes the whole manual
        page.goto((SITE / "guides/stores.html").as_uri())
        expect(page.locator("[role=combobox]")).to_be_attached()  # the button works once the dialog exists
        page.locator(".md-search__button").click()
        page.get_by_role("combobox").fill("p9999_ms")
        page.locator("a[href$='#Percentiles']").first.click()
        expect(page.locator("h2#Percentiles")).to_be_visible()
        assert browser.complaints == []
    assert [url for url in requested if not url.startswith(("file:", "blob:", "data:"))] == []
