"""A plan is read as editors and shells save it; what cannot be read names the line and the way out."""

import codecs
import os
from pathlib import Path

import pytest

from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import load_plan
from swarmproof.supervisor.plan.text import MAX_PLAN_BYTES, read_plan_text
from swarmproof.systems.command.config import CommandTable
from swarmproof.targets.tables import with_home

PLAN = 'title = "für alle"\n\n[[target]]\nkind = "envelope"\n\n[load]\nlocustfile = "envelope"\n'
SAVED = {
    "plain": PLAN.encode(),
    "with a mark": codecs.BOM_UTF8 + PLAN.encode(),
    "by Notepad": codecs.BOM_UTF8 + PLAN.replace("\n", "\r\n").encode(),
    "by an old Mac": PLAN.replace("\n", "\r").encode(),
    "by PowerShell": codecs.BOM_UTF16_LE + PLAN.replace("\n", "\r\n").encode("utf-16-le"),
    "big-endian": codecs.BOM_UTF16_BE + PLAN.encode("utf-16-be"),
    "UTF-32": PLAN.encode("utf-32"),
    "UTF-16 without a mark": PLAN.encode("utf-16-le"),
}


@pytest.mark.parametrize("how", SAVED)
def test_a_plan_means_the_same_however_it_was_saved(how: str, tmp_path: Path) -> None:
    path = tmp_path / "plan.toml"
    path.write_bytes(SAVED[how])
    _, plan, text = load_plan(str(path))
    assert (plan.title, text) == ("für alle", PLAN)


@pytest.mark.parametrize(
    ("data", "sentence"),
    [
        (PLAN.encode("latin-1"), "it is not UTF-8 text: save it as UTF-8"),
        (b"seed = 1\ntitle = '\x80 5'", "it is not UTF-8 text: save it as UTF-8"),
        (codecs.BOM_UTF16_LE + b"x", "it is not UTF-16 text: save it as UTF-8"),
    ],
)
def test_a_plan_in_another_encoding_is_refused_with_the_way_out(data: bytes, sentence: str, tmp_path: Path) -> None:
    path = tmp_path / "plan.toml"
    path.write_bytes(data)
    with pytest.raises(PlanError) as refused:
        load_plan(str(path))
    assert str(refused.value) == f"cannot read the plan {path}: {sentence}"


@pytest.mark.parametrize(
    ("text", "cause"),
    [(f"```toml\n{PLAN}```\n", "Markdown"), (PLAN.replace("= ", "=\N{NO-BREAK SPACE}", 1), "no-break space")],
    ids=["fence", "space"],
)
def test_what_pasting_leaves_in_a_plan_is_named(tmp_path: Path, text: str, cause: str) -> None:
    (path := tmp_path / "plan.toml").write_bytes(text.encode())
    with pytest.raises(PlanError, match=f"line 1.*{cause}"):
        load_plan(str(path))


def test_the_limit_of_a_plan_counts_bytes(tmp_path: Path) -> None:
    path, text = tmp_path / "plan.toml", "ü" * (MAX_PLAN_BYTES // 2)
    path.write_bytes(text.encode())
    assert read_plan_text(path) == text
    path.write_bytes(text.encode() + b"#")
    with pytest.raises(PlanError, match="larger than 256 KiB"):
        read_plan_text(path)


def test_the_home_folder_is_where_a_shell_has_it_and_behind_an_equals_sign(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/me")
    assert [with_home(text) for text in ("~/x", "~", "--out=~/x", "--option=token-file=~/t")] == [
        *("/home/me/x", "/home/me", "--out=/home/me/x", "--option=token-file=/home/me/t")
    ]
    for text in ("a~/x", "~other/x", "./~/x", "", "p99{a=~/b} < 5ms", "-- ~/x"):
        assert with_home(text) == text


def test_paths_of_a_plan_begin_at_home(tmp_path: Path) -> None:
    path = tmp_path / "plan.toml"
    path.write_text(
        '[[target]]\nkind = "command"\ncommand = "server"\ncwd = "~/data"\nenv = { DATA = "~/d" }\n'
        '[load]\nlocustfile = "~/load.py"\noptions = { token_file = "~/token", depth = 2 }\n'
    )
    plan = load_plan(str(path))[1]
    home = os.path.expanduser("~")
    (target,) = plan.target
    assert isinstance(target, CommandTable)
    assert (target.cwd, target.env) == (f"{home}/data", {"DATA": f"{home}/d"})
    assert (plan.load.locustfile, plan.load.options) == (f"{home}/load.py", {"token_file": f"{home}/token", "depth": 2})
