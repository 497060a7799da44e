"""What the documents show works: their links lead somewhere, their plans are valid, their code is the tested code."""

import json
import re
from pathlib import Path

import pytest

from scripts import reference
from swarmproof.judge.outages.costs import COLUMNS
from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.targets.tables import TABLES
from tests.documents.commands import DOCUMENTS
from tests.support.processes import ROOT
from tests.systems.kubernetes.target_manifests import listed, service, workload, write_kubeconfig


def _blocks(path: Path, language: str) -> list[str]:
    return re.findall(rf"^```{language}\b[^\n]*\n(.*?)^```", path.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)


@pytest.mark.further(keep=24)
@pytest.mark.parametrize("path", DOCUMENTS, ids=lambda path: path.name)
def test_every_link_leads_somewhere(path: Path) -> None:
    for target in re.findall(r"\]\(([^)#]+)(?:#[^)]*)?\)", path.read_text(encoding="utf-8")):
        if not target.startswith("http"):
            assert (path.parent / target).exists(), f"{path.name} links to {target}"


@pytest.mark.further(keep=12)
@pytest.mark.parametrize("path", DOCUMENTS, ids=lambda path: path.name)
def test_every_plan_is_valid(path: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    services = {name: {"image": name, "networks": {"default": None}} for name in ("web", "db")}
    model = {"services": services, "networks": {"default": {}}}
    monkeypatch.setattr("swarmproof.systems.compose.config.read_model", lambda *_: model)  # Compose may be missing
    monkeypatch.setenv("KUBECONFIG", str(write_kubeconfig(tmp_path / "kubeconfig", "staging")))
    (tmp_path / "k8s").mkdir()
    (tmp_path / "k8s/app.json").write_text(json.dumps(listed(workload("web", 2), service("web"), workload("db"))))
    for text in _blocks(path, "nginx"):
        (tmp_path / "nginx.conf").write_text(text)
    for text in _blocks(path, "toml"):
        if "[load]" in text and path.name != "plugins.md":  # tests/plugins installs its plugin and runs its plans
            assert parse_plan(text, path.name, tmp_path).load.locustfile


def test_nothing_speaks_of_a_machine_it_was_made_on() -> None:
    for path in DOCUMENTS:
        assert "/work/" not in path.read_text(encoding="utf-8"), path


@pytest.mark.further
def test_the_reference_is_that_of_the_code() -> None:
    written = reference.PAGE.read_text(encoding="utf-8")
    assert written == reference.page(), "run `python -m scripts.reference`"


def test_the_reference_has_every_kind_of_target_and_every_key() -> None:
    written = reference.PAGE.read_text(encoding="utf-8")
    for kind, table in TABLES.items():
        assert f"`{kind}`" in written
        assert [
            name for name, field in table.model_fields.items() if f"- `{field.alias or name}` (" not in written
        ] == []


def test_the_page_of_faults_has_every_column_of_the_outages() -> None:
    page = (ROOT / "docs/reference/faults.md").read_text(encoding="utf-8")
    assert [column for column in COLUMNS if f"`{column}`" not in page] == []


def test_the_index_leads_to_every_page() -> None:
    index = (ROOT / "docs/README.md").read_text(encoding="utf-8")
    pages = (page.relative_to(ROOT / "docs").as_posix() for page in (ROOT / "docs").rglob("*.md"))
    assert [page for page in pages if f"]({page})" not in index] == ["README.md"]


def test_the_manual_stays_short() -> None:
    assert sum(len(page.read_text(encoding="utf-8").split()) for page in (ROOT / "docs").rglob("*.md")) <= 80_000
