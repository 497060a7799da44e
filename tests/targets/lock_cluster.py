"""The plan and script of a cluster of lock_node.py."""

import sys
from pathlib import Path
from typing import Any

from swarmproof.supervisor.plan.toml import dump_toml

NODE = [sys.executable, "-IS", str(Path(__file__).with_name("lock_node.py")), "{name}"]
CLUSTER = {"nodes": 3, "command": [*NODE, "{host}", "{port}"], "init": "touch joined"}
LOCUSTFILE = """
import socket
from swarmproof import StoreUser
from swarmproof.targets.stores.store import Standing

class Lines(StoreUser):
    def on_start(self):
        self.mode = "rw"

    def connect(self, node):
        return socket.create_connection((node.host, node.port)).makefile(self.mode)

    def append(self, key, value):
        print(key, value, file=self.connection, flush=True)
        line = self.connection.readline()
        if not line.endswith("\\n"):
            raise ConnectionError("closed")
        return line.strip()

    def get(self, key):
        return self.append(key, "")[1:] or None

    def standing(self):
        return Standing(self.append("role", "") == "1", 0, 0)
"""


def plan(network: str = "", **keys: Any) -> str:
    load = {"locustfile": "lines.py", "users": 2, "rate": 40, "run_time": "5s"}
    fault = {"kind": "kill", "target": "leader", "at": "1s", "restart_after": "1s"}
    tables = {"target": [{"kind": "command", **CLUSTER, **keys}], "load": load, "fault": [fault]}
    return dump_toml(({"network": network} if network else {}) | tables)
