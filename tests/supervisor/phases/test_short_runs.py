"""A load that begins and ends between two polls of the supervisor."""

import pytest

from tests.support.real_runs import real_run

SCRIPT = """
from locust import User, task
from swarmproof import Load

class Brief(User):
    load = Load(users=12, iterations_per_user=2)

    @task
    def work(self):
        self.environment.events.request.fire(request_type="job", name="work", response_time=1, response_length=0)
"""


@pytest.mark.extended
@pytest.mark.parametrize("attempt", range(3))
def test_it_has_its_warning_and_its_phases(tmp_path, attempt):
    (tmp_path / "brief.py").write_text(SCRIPT)
    result = real_run(tmp_path, {"load": {"locustfile": "brief.py", "users": 1}}, rate=None)
    assert result.console.count("every user class has a Load") == 1
    assert result.directory.read_json("run.json")["ending"]["cause"]
