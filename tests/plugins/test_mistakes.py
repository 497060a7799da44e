"""One mistake at a time in the plugin of docs/guides/plugins.md: the message names it, and nothing is VALID."""

import json
import os
import signal
import subprocess
import sys

import pytest

from swarmproof.core.registry import PluginError, Registry
from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.records.workloads import SPECS
from swarmproof.targets.stores.systems import SYSTEMS
from tests.plugins.page import register, save
from tests.support.console import assert_exit
from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the fault uses prlimit")

REGISTRIES = {"notebook": SYSTEMS, "file-limit": CATALOGUE, "notes": SPECS}
HEAL = "    def heal(self, injection):\n"
COMMAND = "    def command(self, node):\n"
CHECK = "    def check(self, events, asked):\n"
RECIPE = '"{main} files=3"'
FAULT = ("--fault", "file-limit notebook @1s for 200ms")
NOTES = ("-o", "workload=notes")


def start(folder, edits, *words):
    env = os.environ | register(save(folder, *edits))
    return SWARMPROOF.popen(
        "run", "notebook.toml", *words, cwd=folder, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
    )


def run(folder, edits, *words):
    with start(folder, edits, "-t", "3s", *words) as process:
        output = " ".join(process.communicate(timeout=120)[0].split())
    assert "Traceback" not in output
    return subprocess.CompletedProcess(words, process.returncode, output, "")


def naming(entry_point):
    return f"plugin notebook-plugin (entry point {entry_point}"


@pytest.mark.further(keep=8)
@pytest.mark.parametrize(
    ("name", "old", "new", "detail"),
    [
        ("notebook", "import socket\n", "import sockets\n", "notebook_system.py:2"),
        ("notebook", "import socket\n", "raise SystemExit\n", "SystemExit"),
        ("notebook", "notebook_system:SYSTEM", "notebook_system:Notebook", "System"),
        ("notebook", 'NotebookStore"),)', 'NotebookStore"))', "schemes"),
        ("notebook", '"notebook_system:Notebook",', "SimpleCluster,", "target"),
        ("notebook", "schemes=(", 'capabilities="data", schemes=(', "capabilities"),
        ("notebook", "schemes=(", 'error_noise="(", schemes=(', "subpattern"),
        ("file-limit", "notebook_fault:FileLimit", "notebook_fault:FILES", "Fault"),
        ("file-limit", "notebook_fault:FileLimit", "notebook_fault:Limit", "Limit"),
        ("file-limit", HEAL, "    def heal(self, injection, node):\n", "heal(self, injection)"),
        ("file-limit", HEAL, "    def undo(self, injection):\n", "heal(self, injection)"),
        ("file-limit", HEAL, "    def heal_one(self, injection, node):\n", "heal_one"),
        ("file-limit", HEAL, "    async def heal(self, injection):\n", "async"),
        ("file-limit", "(FILES,)", "(FILES)", "accepts"),
        ("file-limit", "accepts =", 'requires = "data"\n    accepts =', "requires"),
        ("file-limit", RECIPE, '"{primary}"', "{primary}"),
        ("file-limit", RECIPE, '"file-limit {main}"', "placeholder"),
        ("file-limit", RECIPE, '"{main} file=3"', "accepts"),
        ("file-limit", RECIPE, '"{main} files=few"', "few"),
        ("notes", '("list",)', '"list"', "reads"),
        ("notes", '    checker="notebook_workload:NotesChecker",\n', "", "checker"),
    ],
)
def test_an_entry_point_that_cannot_be_used_is_named_and_left_out(tmp_path, monkeypatch, *, name, old, new, detail):
    register(save(tmp_path, (old, new)))
    monkeypatch.syspath_prepend(tmp_path)
    shared = REGISTRIES[name]
    registry = Registry(shared._group, shared._expected, shared._prepare)
    try:
        with pytest.raises(PluginError) as raised:
            registry[name]
        assert set(registry.usable()) == set(registry) - {name}
    finally:
        for path in tmp_path.glob("*.py"):
            sys.modules.pop(path.stem, None)
    assert str(raised.value).startswith(naming(name))
    assert detail in str(raised.value)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("name", "edit", "words", "detail"),
    [
        pytest.param("notebook", (COMMAND, COMMAND + "        1 / 0\n"), (), "in command", id="command-raises"),
        ("notebook", (COMMAND, "    def cmd(self, node):\n"), (), "command"),
        ("notebook", (COMMAND, "    def command(self):\n"), (), "command"),
        ("notebook", (COMMAND, COMMAND + "        return 'a b'\n"), (), "list"),
        ("notebook", (COMMAND, "    def prepare(self): {}[1]\n" + COMMAND), (), "in prepare"),
        ("notebook", (':Notebook"', ':Missing"'), (), "Missing"),
        ("notebook", ("def put(self, key, value)", "def put(self, key)"), (), "put(self, key, value)"),
        ("notebook", ("node.timeout_s)", "node.timeout)"), (), "in connect"),
        ("file-limit", ("from resource", "from resources"), FAULT, "resources"),
        (
            "file-limit",
            ('"files", int', '"files", lambda text: {"3": 3}[text]'),
            ("--fault", "file-limit n1 files=4 @1s"),
            "KeyError",
        ),
        ("notes", ('{"post": 1}', '{"write": 1}'), NOTES, "write"),
        ("notes", ('("post", "notes")', "None"), NOTES, "needs"),
        ("notes", ("from swarmproof.plugins import Checker", "from nowhere import Checker"), NOTES, "nowhere"),
    ],
)
def test_a_run_is_refused(tmp_path, name, edit, words, detail):
    done = run(tmp_path, [edit], *words)
    assert done.returncode == 3, done.stdout
    assert detail in done.stdout.partition(naming(name))[2], done.stdout


@pytest.mark.extended
def test_an_option_that_exists_already_is_refused_for_its_own_system_only(tmp_path):
    edit = ("schemes=(", 'options=(StoreOption("depth", 1, ""),), schemes=(')
    env = os.environ | register(save(tmp_path, edit, ("Store, System", "Store, StoreOption, System")))
    program = "from swarmproof.load.options import option_conflict as of; print(of('redis') or of('notebook'))"
    said = subprocess.check_output([sys.executable, "-c", program], env=env, text=True)
    assert said.startswith(naming("notebook"))


@pytest.mark.extended
def test_a_system_may_name_an_option_like_one_of_another_protocol(tmp_path):
    edit = ("schemes=(", 'options=(StoreOption("compression", "lz4", ""),), schemes=(')
    env = os.environ | register(save(tmp_path, edit, ("Store, System", "Store, StoreOption, System")))
    program = "from swarmproof.load.options import *; print(option_conflict('notebook'), value(None, 'compression'))"
    assert subprocess.check_output([sys.executable, "-c", program], env=env, text=True).split() == ["lz4"]


@pytest.mark.extended
def test_exceptions_of_a_fault_and_a_checker_make_the_run_unknown(tmp_path):
    edits = [(HEAL, HEAL + "        self.undo(injection); {}[1]\n    def undo(self, injection):\n")]
    assert run(tmp_path, [*edits, (CHECK, CHECK + "        1 / 0\n")], *FAULT, *NOTES).returncode == 2
    checks = {one["name"]: one for one in json.loads((tmp_path / "runs/latest/verdict.json").read_text())["checks"]}
    for check, name, place in (("faults", "file-limit", "in heal"), ("notes", "notes", "in check")):
        assert checks[check]["verdict"] == "unknown"
        assert place in checks[check]["reason"].partition(naming(name))[2]


@pytest.mark.extended
@pytest.mark.parametrize(
    "edit",
    [
        (CHECK, CHECK + "        return None\n"),
        (CHECK, CHECK + "        raise SystemExit(0)\n"),
        (CHECK, "    def check(self, events):\n"),
        ('"post", len(posts), lost,', '"post", len(posts), lost, evidence={"keys": {1}},'),
        (":NotesChecker", ":Notes"),
        ("store.post(key, note))\n", "store.post(key, note)); {}[1]\n"),
        ("(client, names, read)\n", "(client, names, read); {}[1]\n"),
        ("def finish(", "def end("),
    ],
)
def test_a_mistake_in_a_workload_makes_the_run_unknown(tmp_path, edit):
    done = run(tmp_path, [edit], *NOTES)
    assert (done.returncode, naming("notes") in done.stdout) == (2, True), done.stdout


@pytest.mark.extended
def test_broken_parts_do_not_affect_a_run_that_does_not_use_them(tmp_path):
    edits = [("from resource", "from resources"), ('("post", "notes")', "None")]
    assert_exit(run(tmp_path, edits), 0)


@pytest.mark.extended
@pytest.mark.parametrize("name", ["SIGTERM", "SIGINT"])
def test_an_interrupted_run_heals_before_it_stops_the_nodes(tmp_path, name):
    slow_heal = """\
        injection.healing.wait(); __import__("time").sleep(0.5)
        open("healed", "a").write(str([node.pid is not None for node in injection.nodes]))
"""
    edits = [(HEAL, HEAL + slow_heal)]
    with start(tmp_path, edits, "-t", "60s", "--fault", "file-limit notebook @500ms") as process:
        try:
            wait_until(
                lambda: any("may open" in one.read_text() for one in tmp_path.glob("runs/*/faults.jsonl")),
                "the fault",
                60,
            )
        finally:
            process.send_signal(signal.Signals[name])
        process.communicate(timeout=120)
    assert (tmp_path / "healed").read_text() == "[True]"
