"""A node of a minimal cluster: `lock_node.py NAME HOST PORT`. Whoever holds a file lock leads.

The file `leader` in the working directory names that node, independently of what the supervisor believes.
"""

import fcntl
import socketserver
import sys
import threading
import time
from pathlib import Path

leads = threading.Event()


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            key, *value = line.decode().split()
            path = Path(f"key-{key.encode().hex()}")
            with path.open("ab", buffering=0) as file:
                file.write("".join(value).encode())
            self.wfile.write(b"%d%s\n" % (leads.is_set(), path.read_bytes()))


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True


def main(name: str, host: str, port: str) -> None:
    threading.Thread(target=Server((host, int(port)), Handler).serve_forever, daemon=True).start()
    print("waiting for init", flush=True)
    while not Path("joined").exists():
        time.sleep(0.02)
    with Path("lock").open("ab", buffering=0) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        time.sleep(0.3)
        lock.write(b".")
        Path("leader").write_text(name)
        leads.set()
        print(f"{name} leads term {10 * lock.tell()}", flush=True)
        threading.Event().wait()


if __name__ == "__main__":
    main(*sys.argv[1:4])
