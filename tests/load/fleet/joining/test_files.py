"""Which files remote workers get, and what is refused before anything is created."""

from pathlib import Path

import pytest

from swarmproof.load.fleet.joining import files
from swarmproof.supervisor.launcher.inspection import inspect_locustfile
from swarmproof.targets.runtime.errors import TargetError
from tests.load.fleet.joining.projects import bundle, names, project, write  # noqa: F401

KUBECONFIG = "apiVersion: v1\nclusters: []\ncontexts: []\n"
STRAY = {
    ".env": "A=b",
    ".git/config": "",
    "env/pyvenv.cfg": "",
    "env/data.txt": "",
    "runs/old/requests.csv": "",
    "staging.yaml": KUBECONFIG,
    "client.pem": "-----BEGIN EC PRIVATE KEY-----",
    "secrets/api.txt": "",
}


def test_they_get_what_the_script_imports_and_names_but_no_feed():
    script = """
import os, shop.cart
feed = Feed("accounts.csv")
def task():
    from lazy import x
    open(HERE / "data" / "body.json"), os.getenv("A"), os.environ["B"], os.environ.get("C", "d")
"""
    wanted = {"locustfile.py": script, "shop/__init__.py": "", "shop/cart.py": "from . import tax", "shop/tax.py": ""}
    wanted |= {"lazy.py": "", "data/body.json": "", "option.txt": ""}
    write(wanted | STRAY | {"accounts.csv": "", "unused.py": "", "data/unused.json": ""})
    packed = bundle(words=["option.txt"])
    assert names(packed) == set(packed.sizes) == set(wanted)
    assert packed.variables == ["A", "B", "C"]


@pytest.mark.extended
def test_the_import_shows_modules_and_files_that_the_source_does_not():
    script = """
import glob, sys, locust
sys.path.insert(0, "../lib")
import helper
BODIES = [open(name).read() for name in glob.glob("bodies/*")]
class U(locust.User):
    host = "http://web"
"""
    write({"locustfile.py": script, "../lib/helper.py": "", "bodies/a": "", "other": ""})
    info = inspect_locustfile([Path("locustfile.py").absolute()])
    packed = bundle(info=info)
    assert names(packed) == {"project/locustfile.py", "lib/helper.py", "project/bodies/a"}
    assert (packed.cwd, packed.import_path, [*info.hosts.values()]) == ("project", ["lib"], ["http://web"])


@pytest.mark.parametrize("extra", [(), (".",), ("**",)])
def test_stray_secrets_stay_here_even_if_the_script_names_them(extra):
    write(STRAY | {"locustfile.py": f"NAMES = {[*STRAY, '../outside.txt', 'link.txt']}", "../outside.txt": ""})
    Path("link.txt").symlink_to(".env")
    packed = bundle(*extra)
    assert names(packed) == {"locustfile.py"}
    assert set(packed.withheld) >= set(STRAY)


def test_a_key_is_sent_if_the_plan_names_it():
    write(STRAY | {"locustfile.py": ""})
    assert names(bundle("client.pem", ".env")) == {"locustfile.py", "client.pem", ".env"}


@pytest.mark.parametrize("name", ["staging.yaml", ".git", ".git/config", "env", "runs", "absent.csv", "*.absent"])
def test_some_files_cannot_be_named(name):
    write(STRAY | {"locustfile.py": ""})
    with pytest.raises(TargetError, match="`files`"):
        bundle(name)


def test_the_size_is_limited():
    write({"locustfile.py": "open('large.bin')"})
    with Path("large.bin").open("wb") as large:
        large.truncate(files.MAX_BYTES)
    with pytest.raises(TargetError, match=r"large\.bin"):
        bundle()


def test_folders_and_patterns_in_strings_are_sent_if_they_fit():
    script = """
FOLDER = "named"
def task():
    glob.glob("more/*.txt"), Path("cases").glob("*.url"), os.listdir("listed"), open(f"bodies/{n}.json")
    Path("deep").rglob("*.a"), os.listdir("large"), post("/", {"word": "*/*"}), Path("."), Feed("feeds/*.csv")
"""
    wanted = {"more/a.txt", "cases/a.url", "listed/a", "bodies/1.json", "deep/er/b.a", "named/a", "locustfile.py"}
    others = {"more/a.md", "cases/a.md", "listed/.env", "word/a", "feeds/a.csv", "large/a", "large/b"}
    write(dict.fromkeys(wanted | others, "") | {"locustfile.py": script})
    with Path("large/b").open("wb") as large:
        large.truncate(files.MAX_BYTES)
    packed = bundle()
    assert names(packed) == wanted
    assert set(packed.withheld) == {"listed/.env", "large"}
