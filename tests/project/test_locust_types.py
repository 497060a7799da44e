"""mypy checks our use of Locust's environment only where it is typed, and Locust leaves a user's untyped."""

import re
from importlib.metadata import distribution

import pytest

from tests.support.processes import ROOT

SOURCE = ("swarmproof", "users", "locustfiles", "benchmarks")
UNTYPED = re.compile(r"""\b(\w*_)?env(ironment)?(: |\(\w*\) -> )["']?(typing\.)?Any\b""")
ATTRIBUTE = re.compile(r"(?<!locust_adapter\.)\b_*environment\.(\w+)")
REFLECTION = re.compile(r'\b(?:(?:get|set|has|del)attr|vars)\(\s*(?:\w+\.)*_*environment(?:, "(\w+)"|[,)])')
#: Read from the source, because importing Locust would patch this process.
LOCUST_NAMES = {*re.findall(r"(?:self\.|def )(\w+)", distribution("locust").locate_file("locust/env.py").read_text())}
#: The variables of a process are also called `environment`.
KNOWN_NAMES = LOCUST_NAMES | set(dir(dict))
#: The accessor, and the module that copies Locust's options to the attributes of the same name.
WITH_COMPUTED_NAMES = {
    "swarmproof/load/locust_adapter/environment/state.py",
    "swarmproof/load/web_guard/script_options.py",
}


def lines_with(word, folders):
    for file in (file for folder in folders for file in (ROOT / folder).rglob("*.py")):
        if word in (text := file.read_text("utf-8")):
            name = file.relative_to(ROOT).as_posix()
            yield from ((name, line) for line in text.splitlines() if word in line)


def loose_attributes(line):
    """A computed name is returned as ""."""
    return {*ATTRIBUTE.findall(line), *REFLECTION.findall(line)} - KNOWN_NAMES


def test_no_environment_is_annotated_as_any():
    assert all(UNTYPED.search(f"{start} Any") for start in ("env:", "self._environment:", "def environment(self) ->"))
    lines = lines_with("env", (*SOURCE, "servers", "scripts", "examples", "tests"))
    assert [(file, line) for file, line in lines if UNTYPED.search(line)] == []


def test_our_state_on_the_environment_is_declared_as_environment_state():
    found = {(file, name) for file, line in lines_with("environment", SOURCE) for name in loose_attributes(line)}
    assert found == {(file, "") for file in WITH_COMPUTED_NAMES}


@pytest.mark.parametrize(
    "line",
    [
        "user.environment.turns = {}",
        'getattr(self._environment, "turns", None)',
        'vars(client.user.environment).setdefault("turns", {})',
        'environment.__dict__["turns"]',
    ],
)
def test_a_loose_attribute_is_found(line):
    assert loose_attributes(line)
