"""Locust's configuration files are read however they were saved, or refused by name."""

import subprocess
import sys
from pathlib import Path

import pytest
from locust import argument_parser

from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.load.locust_adapter.parsers import decode_config_files
from tests.support.real_runs import real_run

TEXTS = {"locust.conf": "users = 7\n# für Jörg\n", "staging.toml": "[tool.locust]\nusers = 7\n# für Jörg\n"}
SCRIPT = """
from locust import User, events, task
from swarmproof import {name}

class Idle(User):
    @task
    def rest(self): pass

@events.init.add_listener
def show(environment, **_):
    raise SystemExit(f"users={{environment.parsed_options.num_users}}")
"""


def parse(path: Path):
    decode_config_files()
    return argument_parser.get_parser(default_config_files=[]).parse_args(["--config", str(path)])


@pytest.mark.parametrize("name", TEXTS)
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
def test_a_file_in_unicode_is_read(tmp_path: Path, name: str, encoding: str) -> None:
    (tmp_path / name).write_text(TEXTS[name], encoding, newline="\r\n")
    assert parse(tmp_path / name).num_users == 7


@pytest.mark.parametrize("name", TEXTS)
def test_a_file_in_a_code_page_is_refused_by_name(tmp_path: Path, capsys, name: str) -> None:
    (tmp_path / name).write_text(TEXTS[name], "cp1252")
    with pytest.raises(SystemExit):
        parse(tmp_path / name)
    assert f"{name} is not UTF-8 text: save it as UTF-8" in capsys.readouterr().err


@pytest.mark.extended
@pytest.mark.parametrize("arguments", [(), ("--config", "staging.toml")], ids=list(TEXTS))
def test_a_run_names_the_file_that_it_cannot_decode(tmp_path: Path, arguments: tuple[str, ...]) -> None:
    name = arguments[-1] if arguments else "locust.conf"
    (tmp_path / name).write_text(TEXTS[name], "cp1252")
    (tmp_path / "idle.py").write_text(SCRIPT.format(name="Feed"))
    done = real_run(tmp_path, None, "-f", "idle.py", "--dry-run", *arguments, rate=None)
    assert done.returncode == EXIT_HARNESS
    (line,) = done.stderr.splitlines()
    assert line.endswith(f"{name} is not UTF-8 text: save it as UTF-8")


@pytest.mark.further
@pytest.mark.parametrize(
    ("encoding", "shown"),
    [("utf-8-sig", "users=7"), ("utf-16", "users=7"), ("cp1252", "locust.conf is not UTF-8 text: save it as UTF-8")],
)
def test_plain_locust_reads_the_file_or_names_it(tmp_path: Path, encoding: str, shown: str) -> None:
    (tmp_path / "locust.conf").write_text(TEXTS["locust.conf"], encoding)
    (tmp_path / "idle.py").write_text(SCRIPT.format(name="user_number"))
    console = real_run(tmp_path, "idle.py", "-t", "1s", command="locust", rate=None).console
    assert (shown in console, "UnicodeDecodeError" in console) == (True, False)


@pytest.mark.extended
def test_a_script_that_calls_the_parser_itself_reads_the_file(tmp_path: Path) -> None:
    (tmp_path / "locust.conf").write_text(TEXTS["locust.conf"], "utf-16")
    parsing = "from locust.argument_parser import get_parser\nprint(get_parser().parse_args([]).num_users)\n"
    (tmp_path / "idle.py").write_text(SCRIPT.format(name="Load") + parsing)
    done = subprocess.run([sys.executable, "idle.py"], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout == "7\n"
