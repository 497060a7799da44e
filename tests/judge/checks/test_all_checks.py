"""A check is a file in the folder, a line in the list, and an entry in the manual."""

from importlib import import_module
from pkgutil import walk_packages

from scripts import catalogue
from swarmproof.judge import checks, judging


def test_every_check_is_run_and_documented() -> None:
    modules = [import_module(module.name) for module in walk_packages(checks.__path__, f"{checks.__name__}.")]
    found = {module.NAME: module.assess for module in modules if hasattr(module, "NAME")}
    assert set(found.values()) == set(judging.CHECKS)
    assert len(found) == len(judging.CHECKS)
    manual = catalogue.PAGE.read_text(encoding="utf-8")
    assert [name for name in found if f'<a id="{catalogue.anchor(name)}">' not in manual] == []
