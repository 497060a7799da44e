"""A slow import takes nothing from the run time, even where Locust's own timer counts it."""

import pytest

from tests.support.programs import LOCUST

SCRIPT = """
import gevent.monkey, locust
from swarmproof import Feed

gevent.get_hub()
gevent.monkey.get_original("time", "sleep")(2)

class Late(locust.User):
    @locust.task
    def report(self):
        gevent.sleep(0.5)
        print("ran a task")
"""


@pytest.mark.extended
def test_a_slow_import_does_not_shorten_the_load(tmp_path):
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    done = LOCUST.run("--headless", "-t", "2s", cwd=tmp_path, timeout=120, check=True)
    assert "ran a task" in done.stdout
