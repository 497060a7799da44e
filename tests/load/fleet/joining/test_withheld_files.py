"""Feeds and the files that Git ignores stay with the master."""

import subprocess
import tomllib
from pathlib import Path

import pytest

from swarmproof.load.fleet.joining import files
from swarmproof.load.fleet.joining.file_list import whole_list, withheld_warning
from swarmproof.load.fleet.joining.ignored import ignored_among
from swarmproof.load.startup.arguments import LocustfileInfo
from tests.load.fleet.joining.projects import bundle, names, project, write  # noqa: F401


@pytest.fixture(params=["git", "no repository", "no program"])
def any_git(request, monkeypatch):
    if request.param != "no repository":
        subprocess.run(["git", "init", "-q"], check=True)
    if request.param == "no program":
        monkeypatch.setenv("PATH", "")


def test_the_rules_mean_the_same_without_git(any_git):
    write({".gitignore": "*.sql\n/top\nout/\n!out/a\n!d/\n!\n", "d/.gitignore": "!kept.sql\ne/*\n!e/b\n"})
    ignored, others = ["a.sql", "top", "out/a", "d/out/b", "d/ü b.sql", "d/e/a"], ["d/top", "d/kept.sql", "d/e/b"]
    write(dict.fromkeys(ignored + others, ""))
    Path("linked").symlink_to("out")
    Path("alias").symlink_to("top")
    expected = {Path(name).absolute() for name in (*ignored, "linked/a", "alias")}
    assert ignored_among(expected | {Path(name).absolute() for name in others}) == expected


def test_a_tracked_file_is_not_ignored():
    write({".gitignore": "*.json", "data/a.json": "", "data/b.json": "", "locustfile.py": "DATA = 'data'"})
    subprocess.run("git init -q && git add -f data/a.json", shell=True, check=True)
    assert names(bundle()) == {"locustfile.py", "data/a.json"}


def test_an_ignored_file_is_sent_only_if_it_is_read(any_git):
    script = """
DATA = ROOT / "data"
BODY = DATA / "body.json"
STAGES = {"live": "data/named.json"}
if LIVE:
    open("data/live.json")
def task():
    BODY.read_text(), open("data/direct.json", "rb"), open("data/results.json", "w")
"""
    sent = {f"data/{name}" for name in ("body.json", "direct.json", "imported.json", "option.json", "plain.txt")}
    kept = {f"data/{name}.json" for name in ("named", "live", "results", "deep/dump")}
    write(dict.fromkeys(sent | kept, "") | {"locustfile.py": script, ".gitignore": "*.json"})
    packed = bundle(info=LocustfileInfo(opened=[f"{Path.cwd()}/data/imported.json"]), words=["data/option.json"])
    assert names(packed) == sent | {"locustfile.py"}
    assert packed.withheld == dict.fromkeys(kept, files.IGNORED)


@pytest.mark.parametrize("extra", [(), ("data",), ("data/*",)])
def test_a_feed_stays_however_it_is_named(extra):
    script = "DATA = Path('data'); ROWS = DATA / 'a.csv'; Feed(ROWS); Feed(computed())"
    write({"locustfile.py": script, "data/a.csv": "", "data/b.csv": "", "data/c.csv": ""})
    Path("data/link").symlink_to("b.csv")
    info = LocustfileInfo(feeds=[f"{Path.cwd()}/data/../data/b.csv"])
    assert names(bundle(*extra, info=info, words=["data/b.csv"])) == {"locustfile.py", "data/c.csv"}


def test_the_list_is_whole_and_the_printed_line_sends_what_was_withheld():
    data = dict.fromkeys([*(f"data/{number}.jpg" for number in range(30)), "data/rows.csv", "data/.env"], "")
    write(data | {"locustfile.py": "DATA = 'data'; Feed('data/rows.csv')", ".gitignore": "data", "plans/plan": ""})
    packed, everything = bundle(), {*data, "locustfile.py"}
    assert names(packed) == {"locustfile.py"}
    assert {line.split()[1] for line in whole_list(packed)} == everything
    extra = tomllib.loads(withheld_warning(packed, Path("plans")).rpartition(": ")[2])["files"]
    again = files.make_bundle([Path("locustfile.py").absolute()], LocustfileInfo(), Path("plans"), extra, ())
    assert names(again) == everything
