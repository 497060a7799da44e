"""What a run says of F00D replies: those that are wrong, the parts that it did not check, and the `--ack` that fits."""

import json
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

import pytest

from swarmproof.records.measurements.violations import PAYLOAD
from swarmproof.records.service.reply_gaps import Gap, GapKind
from swarmproof.report.reading import read_contents
from tests.support.real_runs import RealRun, Result, real_run
from tests.users.dishonest.f00d_device import (
    ERROR_STATUS,
    NEW_MEMBER,
    OTHER_DEVICE,
    OTHER_STATE,
    Device,
    FramedDevice,
    StatusDevice,
)

QUOTA = 3
TOGGLE = "f00d toggle"
FRAMED = ("--ack=framed",)
ENGINE = ("--engine", "--f00d-connections=reuse", "--depth=4")
SCRIPT = """
from locust import task
from swarmproof import F00DUser

class Lamp(F00DUser):
    @task
    def switch(self):
        self.toggle({arguments})
{more}
"""
CHECK = """
    def check(self, sent, received):
        return received["status"] == "ack" and received["msg_id"] == sent["msg_id"]
"""
OLD_TASK = """
    @task
    def check(self):
        self.toggle()
"""
MODES = pytest.mark.parametrize("mode", [(), ENGINE], ids=["scripted", "engine"])


def load(device: Device, folder: Path, *options: str, arguments: str = "", more: str = "", **how: Any) -> Result:
    (folder / "lamp.py").write_text(SCRIPT.format(arguments=arguments, more=more))
    words = (f"--host=tcp://127.0.0.1:{device.port}", "--run-time=2s", *options)
    return real_run(folder, "lamp.py", *words, users=2, rate=None if "--engine" in options else 100, **how)


def gaps(result: Result) -> set[Gap]:
    return read_contents(result.directory).latency.evidence.replies.gaps


def violations(result: Result) -> dict[str, int]:
    return result.check("protocol")["evidence"]["violations_by_kind"]


@pytest.mark.further
@MODES
def test_another_state_or_device_is_wrong_and_a_status_is_unchecked(tmp_path: Path, mode: tuple[str, ...]) -> None:
    with StatusDevice((OTHER_STATE, OTHER_DEVICE, ERROR_STATUS), every=5, quota=QUOTA) as device:
        result = load(device, tmp_path, *FRAMED, *mode)
    assert device.is_done
    assert (result.returncode, violations(result)) == (1, {PAYLOAD: 2 * QUOTA})
    assert gaps(result) == {Gap(TOGGLE, GapKind.MEMBER, "status")}


@pytest.mark.extended
def test_an_accepted_acknowledgement_stands_only_for_equal_ones_without_expect(tmp_path: Path) -> None:
    more = "        self.toggle(expect={'status': 'done'})"
    with StatusDevice((NEW_MEMBER,), every=41, quota=QUOTA) as device:
        result = load(device, tmp_path, *FRAMED, more=more)
    assert device.is_done
    assert Gap(TOGGLE, GapKind.MEMBER, "warning") in gaps(result)
    assert sum(violations(result).values()) == pytest.approx(device.requests / 2, abs=2)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("mode", "script"),
    [((), {"arguments": "expect={'status': 'ack'}"}), ((), {"more": CHECK}), (ENGINE, {"more": CHECK})],
    ids=["expect", "check", "check in the engine"],
)
def test_the_script_checks_other_members(tmp_path: Path, mode: tuple[str, ...], script: dict[str, str]) -> None:
    with StatusDevice((ERROR_STATUS,), every=5, quota=QUOTA) as device:
        result = load(device, tmp_path, *FRAMED, *mode, **script)
    assert device.is_done
    assert (result.returncode, violations(result), gaps(result)) == (1, {PAYLOAD: QUOTA}, set())


@pytest.mark.extended
def test_members_that_the_form_of_reply_cannot_have_are_the_scripts_mistake(tmp_path: Path) -> None:
    with StatusDevice() as device:
        result = load(device, tmp_path, "--ack=any", arguments="expect={'status': 'ack'}")
    assert (result.returncode, "--ack framed" in result.console) == (2, True)


@pytest.mark.extended
@pytest.mark.parametrize(
    ("device_class", "options", "gap"),
    [
        (Device, (), Gap(TOGGLE, GapKind.BARE)),
        (Device, ENGINE, Gap(TOGGLE, GapKind.BARE)),
        (StatusDevice, ("--ack=any",), Gap(TOGGLE, GapKind.ANY)),
        (FramedDevice, (*FRAMED, *ENGINE), Gap(TOGGLE, GapKind.ABSENT, "state")),
    ],
)
def test_workers_report_what_they_did_not_compare(
    tmp_path: Path, device_class: type[Device], options: tuple[str, ...], gap: Gap
) -> None:
    with device_class() as device:
        result = load(device, tmp_path, *options, workers=2)
    assert (result.returncode, gaps(result)) == (0, {gap})
    assert len(result.check("protocol")["not_checked"]) == 1
    assert ("matched" in result.check("protocol")["reason"]) == (gap.kind is GapKind.ABSENT)


@pytest.mark.extended
def test_an_older_scripts_task_may_be_called_check(tmp_path: Path) -> None:
    with Device() as device:
        assert load(device, tmp_path, more=OLD_TASK, command="locust").returncode == 0


@pytest.mark.extended
@pytest.mark.parametrize(
    ("device_class", "given", "fitting"), [(StatusDevice, "raw", "framed"), (Device, "framed", "raw")]
)
def test_a_reply_in_another_form_names_the_option(
    tmp_path: Path, device_class: type[Device], given: str, fitting: str
) -> None:
    with device_class() as device:
        result = load(device, tmp_path, f"--ack={given}")
    assert result.returncode == 1
    assert f"use --ack {fitting}" in " ".join(result.stdout.split())


def own_device(**keys: object) -> dict[str, Any]:
    return {"target": [{"kind": "f00d", **keys}], "load": {"locustfile": "f00d", "users": 2, "run_time": "1s"}}


@pytest.mark.parametrize(
    ("keys", "options", "expected"),
    [
        pytest.param({"ack": "framed"}, (), set(), marks=pytest.mark.further),
        pytest.param({}, (*FRAMED, *ENGINE), set(), marks=pytest.mark.extended),
        pytest.param({"ack": "framed"}, ("--ack=raw",), {Gap(TOGGLE, GapKind.BARE)}, marks=pytest.mark.extended),
    ],
)
def test_the_reference_device_and_its_clients_agree(
    tmp_path: Path, keys: dict[str, str], options: tuple[str, ...], expected: set[Gap]
) -> None:
    result = real_run(tmp_path, own_device(**keys), *options)
    assert (result.returncode, gaps(result)) == (0, expected)


@pytest.mark.extended
def test_the_start_form_refuses_a_form_that_the_device_does_not_send(tmp_path: Path) -> None:
    with RealRun(tmp_path) as run:
        run.start(own_device(ack="framed"), web=True, workers=1)
        with pytest.raises(HTTPError) as refusal:
            run.swarm(2, ack="raw")
        assert "--ack framed" in json.load(refusal.value)["message"]
        run.swarm(2, run_time="1s")
        result = run.finish()
    assert (result.check("protocol")["verdict"], gaps(result)) == ("valid", set())
