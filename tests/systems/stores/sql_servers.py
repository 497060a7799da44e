"""PostgreSQL, MariaDB and HAProxy as their owner would start them: swarmproof knows nothing but their addresses."""

import getpass
import os
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import psycopg
import pymysql

from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.targets.stores.address import parse_store_host
from swarmproof.targets.stores.housekeeping import listens
from swarmproof.targets.stores.schemes import store_class
from tests.support.certificates import make_certificates
from tests.support.processes import wait_until
from tests.support.programs import SWARMPROOF

WITHIN_S = 120


def has_ipv6() -> bool:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        return False
    return True


class Servers(ExitStack):
    def __init__(self) -> None:
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.certificates = make_certificates(self.folder)
        self._addresses = "127.0.0.1,::1" if has_ipv6() else "127.0.0.1"

    def postgres(self, replica_of: int = 0) -> int:
        """The role `app` needs a client certificate."""
        (port,) = free_ports(1)
        programs, data = max(Path("/usr/lib/postgresql").glob("*/bin")), self.folder / str(port)
        user = "postgres" if os.getuid() == 0 else None
        for path in (self.folder, self.certificates.server_key) if user else ():
            shutil.chown(path, "postgres")
        copy = [programs / "pg_basebackup", "-h127.0.0.1", f"-p{replica_of}", "-R", "-cfast"]
        self._run([*(copy if replica_of else [programs / "initdb", "-EUTF8"]), "-D", data, "-Upostgres", "-N"], user)
        rules = ["hostssl all app all cert", "host all app all reject", "host all,replication all all trust"]
        (data / "pg_hba.conf").write_text("\n".join(rules))
        ca, cert, key, *_ = self.certificates
        command = [programs / "postgres", "-D", data, f"-p{port}", "-h", self._addresses, "-k", "", "-F", "-l"]
        command += [f"--ssl_ca_file={ca}", f"--ssl_cert_file={cert}", f"--ssl_key_file={key}", "--wal_level=logical"]
        self._start(command, port, signal.SIGQUIT, user)
        wait_until(lambda: psycopg.pq.PGconn.ping(f"host=127.0.0.1 port={port}".encode()) == 0, "PostgreSQL", WITHIN_S)
        return port

    def mariadb(self, *options: str) -> int:
        (port,) = free_ports(1)
        empty, data = self.folder / "empty", self.folder / str(port)
        common = ["--no-defaults", "--innodb-log-file-size=8M", "--skip-name-resolve"]
        common.append("--tmpdir=.")  # a server that starts deletes the temporary tables of all that share the folder
        if not empty.exists():
            install = ["mariadb-install-db", *common, f"--datadir={empty}", "--skip-test-db"]
            self._run([*install, "--auth-root-authentication-method=normal"])
        shutil.copytree(empty, data)
        command = ["mariadbd", *common, f"--user={getpass.getuser()}", f"--datadir={data}", f"--socket={data}/socket"]
        command += [f"--bind-address={self._addresses}", f"--port={port}", f"--server-id={port}", "--log-bin=bin"]
        self._start([*command, "--binlog-format=ROW", *options], port)
        return port

    def balancer(self, *ports: int) -> int:
        """Round robin, whatever the roles are."""
        (port,) = free_ports(1)
        lines = ["listen all", "mode tcp", "balance roundrobin", f"bind 127.0.0.1:{port}"]
        lines += [f"timeout {what} 120s" for what in ("connect", "client", "server")]
        lines += [f"server n{one} 127.0.0.1:{one}" for one in ports]
        (config := self.folder / f"{port}.cfg").write_text("\n".join(lines) + "\n")
        self._start(["haproxy", "-db", "-n", "100", "-f", config], port)
        return port

    def _run(self, command: list[Any], user: str | None = None) -> None:
        subprocess.run(command, check=True, cwd=self.folder, user=user, stdout=subprocess.DEVNULL, timeout=WITHIN_S)

    def _start(self, command: list[Any], port: int, end: int = signal.SIGKILL, user: str | None = None) -> None:
        command[0] = shutil.which(command[0], path=f"{os.environ['PATH']}:/usr/sbin") or command[0]
        process = self.enter_context(subprocess.Popen(command, cwd=self.folder, user=user))
        self.callback(process.send_signal, end)
        wait_until(lambda: listens("127.0.0.1", port), str(command[0]), WITHIN_S)


def psql(port: int, statement: str, database: str = "postgres") -> list[Any]:
    with psycopg.connect(host="127.0.0.1", port=port, user="postgres", dbname=database, autocommit=True) as connection:
        cursor = connection.execute(statement)
        return cursor.fetchall() if cursor.description else []


def mysql(port: int, statements: str) -> list[Any]:
    """The rows of the last statement."""
    with pymysql.connect(host="127.0.0.1", port=port, user="root", autocommit=True, ssl_disabled=True) as connection:
        cursor = connection.cursor()
        for statement in statements.split(";"):
            cursor.execute(statement)
        return list(cursor)


@contextmanager
def connected(url: str, mark: str = "") -> Iterator[Any]:
    host, login = parse_store_host(url)
    store = store_class(host.scheme)()
    store.run_mark = mark
    store.connection = store.connect(login.nodes(host, 30)[0])
    try:
        yield store
    finally:
        store.disconnect()


def run_store(url: str, out: Path, *more: str, claim: str = "no lost writes") -> Path:
    """Make a short run that must be valid, and return its directory."""
    arguments = ["run", "store", "--host", url, "-u4", "-t2s", "--rate=50/s"]
    arguments += [f"--claims={claim}"] if claim else []
    done = SWARMPROOF.run(*arguments, f"--out={out}", *more, timeout=WITHIN_S, capture_output=False)
    assert done.returncode == 0
    return (out / "latest").resolve()
