"""A pause must end on time even if it is requested as a health check starts."""

import time
from datetime import datetime
from types import SimpleNamespace

import pytest

from swarmproof.faults.kinds.processes import Pause
from swarmproof.systems.compose.container import Container, RestartPolicy
from swarmproof.systems.compose.engine import find_engine
from swarmproof.systems.compose.member import ContainerMember
from tests.support.processes import wait_until
from tests.systems.compose.engine import docker

pytestmark = pytest.mark.containers
INTERVAL_S, TIMEOUT_S = 1, 10


@pytest.fixture
def member(busybox_image, nothing_left, tmp_path):
    container = Container("web", find_engine(), tmp_path, RestartPolicy())
    check = "--health-cmd=true", f"--health-interval={INTERVAL_S}s", f"--health-timeout={TIMEOUT_S}s"
    container.adopt(docker("create", *check, busybox_image, "sleep", "600"))
    container.start()
    yield ContainerMember(container, None, {}, 60)
    docker("rm", "--force", container.id)


def test_a_pause_does_not_last_until_a_health_check_times_out(member):
    fault, injection = Pause(), SimpleNamespace(members=[member], choice=SimpleNamespace(members=[member]))
    log = wait_until(lambda: member.process.inspect()["State"]["Health"]["Log"], "the first check")
    due = datetime.fromisoformat(log[-1]["End"]).timestamp() + INTERVAL_S
    for offset_ms in (-300, *range(0, 70, 10)):
        time.sleep(max(0, due + offset_ms / 1000 - time.time()))
        began = time.monotonic()
        fault.before_injection(injection)
        assert offset_ms >= 0 or time.time() > due, "it must wait for the check that is due"
        fault.inject(injection)
        assert docker("inspect", "--format={{.State.Status}}", member.process.id) == "paused"
        fault.heal(member)
        due = time.time() + INTERVAL_S
        assert time.monotonic() - began < TIMEOUT_S / 2
