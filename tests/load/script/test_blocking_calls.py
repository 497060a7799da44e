"""The thread that looks for blocking calls reads the stack of a running thread without harming it."""

import subprocess
import sys

# The callback releases the GIL during a collection, as a finalizer that closes a socket does.
SCRIPT = """
import gc
from _thread import get_ident
from time import sleep
from greenlet import greenlet
from swarmproof.load.script import blocking_calls

def call(depth):
    return call(depth - 1) if depth else sleep(0.0001)

main = get_ident()
gc.freeze()
gc.set_threshold(5)
gc.callbacks.append(lambda *_: get_ident() == main or sleep(0.001))
blocking_calls._SAMPLE_EVERY_S = 0.0001
watch = blocking_calls.BlockingCalls(lambda: 0)
watch.start()
samples = 0
while samples < 30:
    for depth in range(60):
        greenlet(call).switch(depth)
    samples += watch.take().place.startswith("call (script.py:")
watch.stop()
while not gc.isenabled():
    sleep(0.001)
"""


def test_a_garbage_collection_during_a_sample_does_not_crash_the_process(tmp_path):
    (tmp_path / "script.py").write_text(SCRIPT)
    subprocess.run([sys.executable, "script.py"], cwd=tmp_path, timeout=60, check=True)
