"""Of three workers, one joins, one leaves and one is killed. The counts of the rows must explain the server's log."""

import random
import signal
from collections import Counter

import pytest

from tests.load.feeds.queues.truth.shop import CLEAN_UP, logged, start_server, write_script
from tests.support.real_runs import RealRun

CLASSES = """
class Buyer(Shopper):
    wait_time = constant({buy_s})
    tasks = [Shopper.buy]

class Packer(Shopper):
    @task
    def work(self):
        order = orders.next()
        time.sleep({work_s})
        self.post(f"/orders/{{order['id']}}/pack", "pack")
"""
BUYERS = 6


@pytest.mark.extended
@pytest.mark.parametrize("seed", range(6))
def test_no_row_is_used_twice_and_none_is_missing_uncounted(tmp_path, seed):
    chance = random.Random(seed)
    # With even seeds, packers wait for rows; with odd ones, rows wait for packers.
    script = write_script(tmp_path, CLEAN_UP + CLASSES.format(buy_s=0.1, work_s=0.2 if seed % 2 else 0.02))
    changes = ["join", *chance.sample(["leave", "kill"], 2)]
    if chance.random() < 0.5:
        changes[:2] = changes[1], changes[0]
    with RealRun(tmp_path) as run:
        options = "-H", start_server(run), "--stop-timeout=20", "--tolerate=lost-workers", "--tolerate=lag"
        command = ("run", "locust")[seed // 2 % 2]
        run.start(script, *options, command=command, users=2 * BUYERS, rate=None, expect_workers=2, until_stopped=True)
        leaving, killed = run.add_worker(script), run.add_worker(script)
        for change in changes:
            run.after(chance.randint(30, 90), lambda: len(logged(tmp_path, "pack")))
            if change == "join":
                joined = run.add_worker(script).popen.pid
                run.wait_for(lambda pid=joined: any(entry.process == pid for entry in logged(tmp_path, "buy", "pack")))
            elif change == "leave":
                leaving.signal(signal.SIGTERM)
                leaving.wait(60)
            else:
                killed.signal(signal.SIGKILL)
        run.after(60, lambda: len(logged(tmp_path, "pack")))
        result = run.stop()

    queue = result.fields.queues["orders"]
    bought = {entry.order: entry.process for entry in logged(tmp_path, "buy")}
    used = Counter(entry.order for entry in logged(tmp_path, "pack", "cancel"))
    print(changes, queue, len(bought), len(used))
    assert (max(used.values()), used.keys() <= bought.keys()) == (1, True)
    assert (queue.left, queue.cleaned_up) == (0, len(logged(tmp_path, "cancel")))
    assert queue.put == queue.taken + queue.lost
    assert queue.taken <= len(used) <= queue.put
    assert queue.lost <= BUYERS
    # An order that the killed worker had bought but not yet put is no row.
    unused = bought.keys() - used.keys()
    assert len(bought) - queue.put <= min(BUYERS, sum(bought[order] == killed.popen.pid for order in unused))
    assert len(bought) >= queue.put
