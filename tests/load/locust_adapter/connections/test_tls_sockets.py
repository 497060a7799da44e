"""A failed TLS write does not break the other connections of a process. Only newer Pythons can fail this test."""

import subprocess
import sys

import pytest

from tests.support.certificates import make_certificates

PROGRAM = """
import locust, gevent, socket, ssl, sys
from swarmproof.load.locust_adapter.connections.stock_clients import wrap_connections

wrap_connections()
serving, trusting = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.create_default_context(cafile=sys.argv[1])
serving.load_cert_chain(*sys.argv[2:])
serving.num_tickets = 0  # reading a ticket would clear the error queue
listener = socket.create_server(("127.0.0.1", 0))

def connect():
    accepting = gevent.spawn(lambda: serving.wrap_socket(listener.accept()[0], server_side=True))
    connection = socket.create_connection(listener.getsockname())
    return trusting.wrap_socket(connection, server_hostname="127.0.0.1"), accepting.get()

(broken, killed), (healthy, server) = connect(), connect()
killed.close()
try:
    for _ in range(1000):
        broken.sendall(b"request")
        gevent.sleep(0.01)
except OSError:
    gevent.spawn(server.sendall, b"reply")
    print(healthy.recv(10).decode())
"""


@pytest.mark.slow
def test_a_healthy_connection_survives_the_broken_pipe_of_another(tmp_path):
    files = make_certificates(tmp_path)
    command = [sys.executable, "-P", "-c", PROGRAM, files.ca, files.server_cert, files.server_key]
    assert subprocess.check_output(command, text=True, timeout=120) == "reply\n"
