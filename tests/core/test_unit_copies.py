"""The factors between units of time are defined only in `swarmproof.core.units`."""

import re
from pathlib import Path

import pytest

from swarmproof.core import units

HOME = Path(units.__file__).resolve()
FOLDERS = ("swarmproof", "users", "servers", "locustfiles", "benchmarks", "scripts")
DEFINITION = re.compile(r"^ *(?:\w+, )*_?[NUM]S_PER_(?:[NUM]?S|SEC|SECOND)(?:, \w+)*(?:: \S+)? = ", re.MULTILINE)


def test_no_other_module_defines_a_unit() -> None:
    sources = [source for folder in FOLDERS for source in (HOME.parents[2] / folder).rglob("*.py")]
    assert [source for source in sources if DEFINITION.search(source.read_text(encoding="utf-8"))] == [HOME]


@pytest.mark.parametrize("line", ["_NS_PER_S: Final = 1e9", "    MS_PER_S = 1000", "LIMIT, US_PER_NS = 1, 1e-3"])
def test_a_copy_is_found(line: str) -> None:
    assert DEFINITION.search(line)


@pytest.mark.parametrize("line", ["LEAD_NS = NS_PER_S // 2", "ITEMS_PER_S = 5", "    NS_PER_S,"])
def test_a_use_or_a_rate_is_no_copy(line: str) -> None:
    assert not DEFINITION.search(line)
