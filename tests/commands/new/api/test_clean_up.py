"""What a generated load says about lost edits and remaining objects, compared with the application's table."""

import os
import re
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

import pytest

from swarmproof.commands.new.protocol import NewFilesError
from swarmproof.core.exit_codes import EXIT_TERMINATED, EXIT_UNKNOWN
from tests.commands.new.api.application import PREFIX, description
from tests.commands.new.api.generated import FOLDERS, declared, new_api, run_briefly, skip_warm_up, undeleted
from tests.commands.new.api.lost_edits import lose_edits, verdict_in
from tests.commands.new.elsewhere import DEADLINE_S
from tests.support.programs import LOCUST, SWARMPROOF, module

EXTENDED = pytest.mark.extended
RUN = SWARMPROOF.with_arguments("run", "plan.toml")
HEADLESS = LOCUST.with_arguments("--headless", "-r", "4")


def test_objects_that_need_their_current_etag_are_deleted(app, tmp_path) -> None:
    def intercept(method, path, _):
        key = path.removeprefix(PREFIX)
        if method == "GET" and key in app.objects:
            return 200, app.objects[key], {"ETag": f'"{key}"'}
        is_write = method in ("PATCH", "PUT", "DELETE")
        return (412, {}) if is_write and app.requests[-1][3].get("If-Match") != f'"{key}"' else None

    app.description, app.intercept, before = description(FOLDERS), intercept, dict(app.objects)
    with suppress(NewFilesError):
        new_api(app, tmp_path)
    assert app.counts["/folders/"]
    assert app.objects == before


def warned(output):
    (warning,) = re.findall(r"may be left behind.*", output)
    file = re.search(r"/\S+/left-behind.txt", warning)
    return set(re.findall(rf"(?m)(?:^|behind: ){PREFIX}(\S+): ", Path(file[0]).read_text() if file else warning))


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("how", ["ignored", "erased"])
def test_a_field_whose_accepted_edit_is_lost_stays_in_the_load(app, tmp_path, how) -> None:
    lose_edits(app, how)
    new_api(app, tmp_path)
    assert declared(tmp_path)["folders"].get("fields") in ("['body', 'title']", "['title', 'body']")


@EXTENDED
@pytest.mark.parametrize("how", ["ignored", "erased"])
def test_a_run_names_that_field_and_is_no_pass(app, tmp_path, how) -> None:
    lose_edits(app, how)
    new_api(app, tmp_path)
    done = run_briefly(tmp_path, "-t", "2s")
    assert any(one.startswith("the field body of folders") for one in verdict_in(tmp_path)["not_checked"])
    assert (done.returncode, app.objects) == (EXIT_UNKNOWN, {}), done.stdout


@pytest.mark.further
@pytest.mark.parametrize("is_marked", [False, True])
def test_new_api_lists_every_object_that_outlasts_its_deletion(app, tmp_path, capsys, is_marked) -> None:
    def keep(method, path, _):
        if method == "DELETE" and is_marked:
            app.objects.get(path.removeprefix(PREFIX), {})["deleted"] = True
        return method == "DELETE" and (200, {})

    app.description, app.intercept = description(FOLDERS), keep
    with suppress(NewFilesError):
        new_api(app, tmp_path)
    listed = undeleted(capsys.readouterr().out)
    assert app.objects
    assert sorted(listed) == sorted(path for path, one in app.objects.items() if "deleted" not in one)


@EXTENDED
@pytest.mark.parametrize("command", [RUN.with_arguments("--workers", "2"), HEADLESS], ids=["workers", "locust"])
def test_left_behind_is_what_the_application_still_has(app, tmp_path, command) -> None:
    app.description, tried = description(FOLDERS), []
    new_api(app, tmp_path)
    first = sys.maxsize

    def intercept(method, path, _):
        nonlocal first
        if method != "DELETE":
            return None
        if (number := int(path.split("/")[-2])) > app.counts["/folders/"]:  # the proof ends by deleting an unused id
            first = min(first, app.counts["/folders/"] + 1)
        if not first <= number < first + 20:
            return None
        tried.append(path)
        # Always refused; always without effect; refused once; without effect once.
        return ((409, {}), (200, {}))[number % 2] if number % 4 < 2 or tried.count(path) == 1 else None

    app.intercept = intercept
    with start(app, tmp_path, command, "-t", "6s") as process:
        output = process.communicate(timeout=DEADLINE_S)[0]
    (evidence,) = (one["evidence"] for one in verdict_in(tmp_path)["checks"] if one["name"] == "ledger folders")
    assert evidence["left_behind"] == len(app.objects) > 0, output
    assert {path.removeprefix(PREFIX) + "/" for path in evidence["left_behind_paths"]} == set(app.objects)
    assert warned(output) == set(app.objects)


def start(app, folder, command, *arguments, races=False):
    skip_warm_up(folder)
    script = folder / "locustfile.py"
    text = script.read_text().replace("races=True", f"races={races}")
    script.write_text(re.sub(r"between\(.*\)", "between(0.02, 0.05)", text))
    return command.popen(
        *("-u", "4", "--host", app.url, *arguments),
        cwd=folder,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )


@pytest.mark.extended
@pytest.mark.parametrize(
    ("command", "number", "during"),
    [
        pytest.param(RUN, signal.SIGTERM, "load", id="run"),
        pytest.param(RUN.with_arguments("--workers", "2"), signal.SIGHUP, "load", id="workers", marks=EXTENDED),
        pytest.param(RUN, signal.SIGTERM, "races", id="races", marks=EXTENDED),
        pytest.param(HEADLESS, signal.SIGHUP, "load", id="locust", marks=EXTENDED),
        pytest.param(
            HEADLESS.with_arguments("--processes", "2"), signal.SIGTERM, "load", id="processes", marks=EXTENDED
        ),
    ],
)
def test_a_signal_removes_the_objects_or_lists_them(app, tmp_path, command, number, during) -> None:
    new_api(app, tmp_path)
    is_due, stuck = threading.Event(), set()

    def intercept(method, path, _):
        if not stuck and (pins := [one for one in app.objects if "pins" in one]) and len(app.objects) > 12:
            stuck.add(pins[-1])
        is_read_back = during == "races" and is_racing(tmp_path)
        if stuck and (during == "load" or is_read_back):
            is_due.set()
        return method == "DELETE" and path.removeprefix(PREFIX) in stuck and (409, {})

    app.intercept = intercept
    with start(app, tmp_path, command, "-t", "3s" if during == "races" else "60s", races=True) as process:
        try:
            assert is_due.wait(DEADLINE_S)
        finally:
            os.killpg(process.pid, number)
        output = process.communicate(timeout=DEADLINE_S)[0]
    needed = {f"/folders/{app.objects[pin]['folder_id']}/" for pin in stuck}
    assert warned(output) == set(app.objects) >= stuck | needed, output
    # A leftover's process may be unknown, so the shared folders of the workers and of the final reads stay too.
    further = set(app.objects) - stuck - needed
    assert len(further) <= 2, output
    assert all(re.fullmatch(r"/folders/\d+/", path) for path in further), output
    assert "locust" in command.words or process.returncode == EXIT_TERMINATED


def is_racing(folder) -> bool:
    return any(b"violations" in path.read_bytes() for path in folder.rglob("resource-reads.msgpack"))


def slow_deletes(app, total_s):
    """Once there are 30 objects, set the returned event and let their deletion take `total_s`."""
    is_due = threading.Event()

    def intercept(method, *_):
        if len(app.objects) >= 30:
            is_due.set()
        if is_due.is_set() and method == "DELETE":
            time.sleep(total_s / 30)

    app.intercept = intercept
    return is_due


@EXTENDED
def test_a_slow_clean_up_outlasts_every_fixed_limit(app, tmp_path) -> None:
    new_api(app, tmp_path)
    is_due = slow_deletes(app, 75)
    (tmp_path / "caller.py").write_text("import swarmproof; swarmproof.run_plan('plan.toml', quiet=False, users=4)")
    with start(app, tmp_path, module("caller")) as process:
        try:
            assert is_due.wait(DEADLINE_S)
        finally:
            process.send_signal(signal.SIGINT)
        output = process.communicate(timeout=250)[0]
    assert not app.objects, output
    assert len(set(re.findall(r"objects: (\d+)%", output))) > 5


@EXTENDED
@pytest.mark.parametrize("command", [RUN, HEADLESS], ids=["run", "locust"])
def test_ctrl_c_ends_a_slow_clean_up_and_lists_the_rest(app, tmp_path, command) -> None:
    new_api(app, tmp_path)
    is_due = slow_deletes(app, 30)
    with start(app, tmp_path, command, "-t", "60s") as process:
        assert is_due.wait(DEADLINE_S)
        process.terminate()
        for _ in range(1 if command is RUN else 2):
            assert any(re.search(r"objects: \d+%", line) for line in process.stdout)
            process.send_signal(signal.SIGINT)
        output = process.stdout.read()
    assert set() < set(app.objects) <= warned(output), output
    assert len(warned(output)) <= len(app.objects) + 1, "only an interrupted request is in doubt"
