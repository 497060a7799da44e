"""Every imported library is a declared dependency, and the page of libraries lists each dependency."""

import ast
import importlib.metadata
import re
import sys
import tomllib

import pytest

from tests.support.processes import ROOT

PAGE = (ROOT / "contributing/libraries.md").read_text(encoding="utf-8").partition("\n## ")[0]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))
#: Tools that look at the code; the table is about what the product is built on.
TOOLS = frozenset({"import-linter", "mypy", "ruff", "pytest-timeout"})
#: Parts of a library that we asked for, and which one.
COMES_WITH = {"flask": "locust", "flask-login": "locust", "werkzeug": "locust", "pyzmq": "locust"}
COMES_WITH |= {"geventhttpclient": "locust", "charset_normalizer": "requests"}
COMES_WITH |= {"brotli": "geventhttpclient", "pydantic-core": "pydantic"}
#: Names of modules that differ from those of their distributions.
DISTRIBUTIONS = {"hdrh": "hdrhistogram", "google_crc32c": "google-crc32c", "prometheus_client": "prometheus-client"}
DISTRIBUTIONS |= {"flask_login": "flask-login", "zmq": "pyzmq", "pydantic_core": "pydantic-core"}
DISTRIBUTIONS |= {"websocket": "websocket-client", "nats": "nats-py"}
DISTRIBUTIONS |= {"grpc": "grpcio", "yaml": "pyyaml", "tomli_w": "tomli-w"}


def names(requirements: list[str]) -> set[str]:
    return {re.split(r"[<>=~!\[; ]", requirement)[0] for requirement in requirements}


def table_rows() -> list[list[str]]:
    lines = [line for line in PAGE.splitlines() if line.startswith("|")][2:]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines]


def test_every_dependency_is_in_the_table() -> None:
    project = PROJECT["project"]
    wanted = names(project["dependencies"])
    for extra in project["optional-dependencies"].values():
        wanted |= names(extra)
    rows = table_rows()
    listed = {word for row in rows for word in re.findall(r"[\w.-]+", row[1])}
    assert sorted(wanted - TOOLS - listed) == []


def test_the_table_lists_nothing_that_is_not_a_dependency() -> None:
    project = PROJECT["project"]
    known = names(project["dependencies"]).union(*map(names, project["optional-dependencies"].values()))
    libraries = {
        part.strip().split()[0]
        for row in table_rows()
        for part in row[1].partition(":")[0].split(",")  # behind the colon: what comes with it
    }
    assert sorted(libraries - known - {"tomllib", "pinned"}) == []


@pytest.mark.further
def test_every_library_that_the_packages_import_is_a_dependency() -> None:
    """The lock installs more than pyproject asks for: what is imported must be asked for."""
    packages = ("servers", "users", "swarmproof", "locustfiles")
    project = PROJECT["project"]
    extras = [libraries for name, libraries in project["optional-dependencies"].items() if name != "dev"]
    known = names(project["dependencies"]).union(*map(names, extras))
    foreign = set()
    for package in packages:
        for source in (ROOT / package).rglob("*.py"):
            for node in ast.walk(ast.parse(source.read_text(encoding="utf-8"))):
                modules = [node.module] if isinstance(node, ast.ImportFrom) and not node.level else []
                modules += [alias.name for alias in node.names] if isinstance(node, ast.Import) else []
                foreign |= {(module or "").split(".")[0] for module in modules}
    foreign -= {*packages, *sys.stdlib_module_names}
    asked_for = {DISTRIBUTIONS.get(name, name) for name in foreign}
    assert sorted(asked_for - known - COMES_WITH.keys()) == []
    for part in sorted(asked_for & COMES_WITH.keys()):
        assert part in names(importlib.metadata.requires(COMES_WITH[part]) or []), part
