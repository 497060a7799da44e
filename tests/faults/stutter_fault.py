"""A plugin's rolling fault, and its twin that does not say that it is one."""

import os
import signal
import threading

from swarmproof.plugins import Fault, FaultWording

PAUSE_S = 1.5
GAP_S = 3.0


class Undeclared(Fault):
    """Pauses the nodes in turn, again and again, until it is healed."""

    def inject(self, injection):
        over = injection.memory["over"] = threading.Event()
        injection.memory["thread"] = threading.Thread(target=self._stutter, args=(injection, over))
        injection.memory["thread"].start()

    def _stutter(self, injection, over):
        while not over.is_set():
            for node in injection.nodes:
                os.kill(node.pid, signal.SIGSTOP)
                injection.memory["seen"] = f"{node.name} was paused"
                over.wait(PAUSE_S)
                os.kill(node.pid, signal.SIGCONT)
                over.wait(GAP_S)

    def evidence(self, injection):
        return injection.memory.get("seen")

    def heal(self, injection):
        injection.memory["over"].set()
        injection.memory["thread"].join()


class Stutter(Undeclared):
    has_one_outage = False
    wording = FaultWording(title="the stutter of {who}", event="{who} paused in turn")
