"""Every Ctrl-C reaches Locust's main greenlet, also a second one during the shutdown."""

import pytest

from tests.support.programs import LOCUST

SCRIPT = """
import os, signal, gevent, locust
from swarmproof import FastHttpUser

signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it

def interrupt():
    os.kill(os.getpid(), signal.SIGINT)
    print("the greenlet went on")

class Interrupter(locust.User):
    wait_time = locust.constant(60)
    tasks = [lambda _: interrupt()]

@locust.events.quitting.add_listener
def interrupt_again(**_):
    try:
        gevent.spawn(interrupt)
        gevent.sleep(30)
    except KeyboardInterrupt:
        print("the shutdown was interrupted")
"""


@pytest.mark.further
def test_an_interrupt_ends_no_other_greenlet(tmp_path):
    (tmp_path / "locustfile.py").write_text(SCRIPT)
    done = LOCUST.run("--headless", "-t", "60s", cwd=tmp_path, timeout=120, check=True)
    assert done.stdout.splitlines() == ["the greenlet went on"] * 2 + ["the shutdown was interrupted"], done.stderr
