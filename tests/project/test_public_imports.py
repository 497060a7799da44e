"""Users copy the scenarios and keep what `swarmproof new` generates, so these import only from the public API."""

import re

from tests.support.processes import ROOT

MANUAL = "\n".join(page.read_text("utf-8") for page in ROOT.glob("docs/**/*.md") if page.name != "plugins.md")
PUBLIC = {"swarmproof", "swarmproof.plugins", *re.findall(r"swarmproof(?:\.\w+)+", MANUAL)}


def internal_imports(source: str) -> list[str]:
    return [
        module
        for module, name in re.findall(r"(?m)^ *(?:from|import) (swarmproof[\w.]*)(?: import (\w+))?", source)
        if not ({module, f"{module}.{name}"} & PUBLIC or module.startswith("swarmproof.locustfiles"))
    ]


def test_an_internal_import_is_found() -> None:
    source = "from swarmproof import Feed\nfrom swarmproof.load.feeds.feed import Feed"
    assert internal_imports(source) == ["swarmproof.load.feeds.feed"]


def test_scenarios_and_templates_import_only_public_modules() -> None:
    scripts = [*ROOT.glob("locustfiles/[a-z]*.py"), *ROOT.glob("swarmproof/commands/new/templates/*/*.py.template")]
    assert {script.suffix for script in scripts} == {".py", ".template"}
    assert {script: found for script in scripts if (found := internal_imports(script.read_text("utf-8")))} == {}
