"""Client CPU time per checked unary gRPC call to etcd: swarmproof, k6, and grpcio in Locust. Linux only.

    python -m benchmarks.grpc_calls
    python -m benchmarks.grpc_calls --tools swarmproof --rounds 1 --profile

CPU time comes from the kernel and the number of calls from etcd's metrics, for all tools alike. A failed check, or a
count that differs from etcd's, ends the benchmark with exit code 2.
"""

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from typing import Final

from benchmarks.call_cost import Benchmark, copy_peers, wait_for
from benchmarks.cores import LAST
from benchmarks.http_traffic.nginx import child, free_ports

PEERS: Final = Path(__file__).resolve().with_name("grpc_peers")
TITLES: Final = {"swarmproof": "swarmproof", "k6": "k6", "grpcio": "grpcio in Locust"}
_TIMEOUT_S: Final = 60
_HANDLED: Final = re.compile(r'^grpc_server_handled_total\{grpc_code="OK",grpc_method="(?:Put|Range)".* (\S+)$', re.M)


def handled(port: int) -> int:
    """Return the number of calls that etcd has answered with OK. Raises OSError."""
    with closing(HTTPConnection("127.0.0.1", port, timeout=_TIMEOUT_S)) as connection:
        connection.request("GET", "/metrics")
        return sum(int(float(count)) for count in _HANDLED.findall(connection.getresponse().read().decode()))


@contextmanager
def etcd() -> Iterator[int]:
    """Yield the port of a fresh member on the last core. Its data is in memory, so that the disk sets no pace."""
    ports = free_ports("client", "peer")
    client, peer = (f"http://127.0.0.1:{port}" for port in ports.values())
    with tempfile.TemporaryDirectory(prefix="grpc-etcd-", dir="/dev/shm") as data:
        command = ["etcd", f"--data-dir={data}", "--heartbeat-interval=10", "--election-timeout=100"]
        command += [f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}"]
        command += [f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]
        with child(command, LAST, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            wait_for(lambda: handled(ports["client"]) >= 0, process)
            yield ports["client"]


def _prepare(folder: Path) -> None:
    copy_peers(PEERS, folder)
    command = [sys.executable, "-m", "grpc_tools.protoc", "-I.", "--python_out=.", "--grpc_python_out=.", "etcd.proto"]
    subprocess.run(command, cwd=folder, check=True, timeout=_TIMEOUT_S)


def main() -> None:
    benchmark = Benchmark(TITLES, "etcd", etcd, handled, _prepare)
    benchmark.run(benchmark.parser(__doc__))


if __name__ == "__main__":
    main()
