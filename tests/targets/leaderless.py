"""A plugin system without a leader. Its nodes share one SQLite file, unless `settings.shared` is false."""

import socket
import sys
from collections.abc import Sequence
from typing import Any

from swarmproof.targets.simple_cluster import NodeLayout, SimpleCluster
from swarmproof.targets.stores.store import Node, Store
from swarmproof.targets.stores.systems import Scheme, System

SYSTEM = System(f"{__name__}:Flat", schemes=(Scheme("flat", f"{__name__}:FlatStore"),))
SERVER = """
import socketserver, sqlite3, sys

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        db = sqlite3.connect(sys.argv[2], isolation_level=None)
        db.executescript("pragma synchronous = off; create table if not exists kv (key primary key, value)")
        for line in self.rfile:
            key, _, value = line.partition(b" ")
            if value != b"\\n":
                db.execute("replace into kv values (?, ?)", (key, value))
            rows = db.execute("select value from kv where key = ?", (key,)).fetchall()
            self.wfile.write(rows[0][0] if rows else b"\\n")

socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


class Flat(SimpleCluster):
    kind = "flat"

    def command(self, node: NodeLayout) -> Sequence[str]:
        folder = node.data.parents[1] if self.settings["shared"] else node.data
        return [sys.executable, "-c", SERVER, str(node.port), str(folder / "kv.db")]


class FlatStore(Store):
    def connect(self, node: Node) -> Any:
        return socket.create_connection((node.host, node.port), node.timeout_s)

    def get(self, key: str) -> Any:
        return self.put(key, "") or None

    def put(self, key: str, value: str) -> Any:
        self.connection.sendall(f"{key} {value}\n".encode())
        reply = self.connection.recv(65536)
        if not reply.endswith(b"\n"):
            raise ConnectionError("closed")
        return reply[:-1]
