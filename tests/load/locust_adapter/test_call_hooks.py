"""The hook sees Python and native calls, and survives an exception in a greenlet that was suspended before it began."""

import subprocess
import sys

SCRIPT = """
import json, sqlite3, gevent
from swarmproof.load.locust_adapter.runtime.call_hooks import CallHook

def wait():
    gevent.sleep(60)

waiting, database, seen = gevent.spawn(wait), sqlite3.connect(":memory:"), set()
gevent.sleep(0)
hook = CallHook(seen.add)
assert hook.start()
waiting.kill()
json.dumps(1)
database.execute("select 1")
hook.stop()
print(*seen)
"""


def test_calls_are_seen_while_an_older_greenlet_is_killed() -> None:
    done = subprocess.run([sys.executable, "-c", SCRIPT], capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    assert {"json", "sqlite3"} <= set(done.stdout.split())
