"""The host table and the pods' gateway share the wrappers of lookups and connections with a ledger's observer."""

import subprocess
import sys

import pytest

PROGRAM = """
import locust, os, socket
from gevent.server import StreamServer
from swarmproof.load.fleet.distributed.cluster_access import reach_through
from swarmproof.load.startup import host_table
from swarmproof.load.locust_adapter.attempts.sockets import observe_sockets

def serve(handle):
    (server := StreamServer(("127.0.0.1", 0), handle)).start()
    return server.server_port

direct = serve(lambda sock, _: sock.sendall(b"direct"))
gateway = serve(lambda sock, _: sock.sendall(b"HTTP/1.1 200 OK\\r\\n\\r\\n" + sock.recv(999).split()[1]))
os.environ[host_table.VARIABLE] = '{"shop.localhost": "127.0.0.1"}'
host_table.install()
observe_sockets()
reach_through(f"http://a:b@127.0.0.1:{gateway}", ["pod.localhost"])
for method in ("connect", "connect_ex"):
    for host, reply in (("shop.localhost", "direct"), ("pod.localhost", f"pod.localhost:{direct}")):
        with socket.socket() as sock:
            assert not getattr(sock, method)((host, direct))
            assert sock.recv(99).decode() == reply
"""


@pytest.mark.further
def test_each_name_leads_to_its_server():
    subprocess.run([sys.executable, "-c", PROGRAM], check=True, timeout=120)
