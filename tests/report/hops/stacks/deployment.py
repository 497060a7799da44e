"""The plan of a stack: nginx, an application, PostgreSQL, Redis and a third party."""

import os
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from swarmproof.systems.postgres.programs import find_postgres
from tests.support.components import NPM_DIRECTORY, require, require_npm_peers, require_php_fpm, require_postgres

APPS = Path(__file__).parent / "apps"
LIMIT_S = 1.0
#: The seconds of the light stage, and of the one that follows it.
CALM_S, BUSY_S = 6, 8
#: The duration of whatever is slow.
SLOW_S = 1.5

NGINX = """daemon off;
pid {files}/nginx.pid;
events { worker_connections 1024; }
http {
    client_body_temp_path {files}/t; proxy_temp_path {files}/t; fastcgi_temp_path {files}/t;
    uwsgi_temp_path {files}/t; scgi_temp_path {files}/t;
    log_format timed "$msec|$request_time|$upstream_addr|$upstream_response_time";
    access_log %(folder)s/nginx.log timed;
    upstream app { %(servers)s }
    server { listen {host}:{port}; location / { %(passing)s } }
}
"""
FASTCGI = "fastcgi_pass app; include /etc/nginx/fastcgi_params; fastcgi_param SCRIPT_FILENAME %(folder)s/index.php;"
PROXY = 'proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_read_timeout %(wait_s)ds;'
#: `user` counts only if root starts it.
FPM = """[global]
error_log = %(folder)s/fpm.log
daemonize = no
[www]
user = nobody
group = nogroup
listen = %(address)s
listen.mode = 0666
clear_env = no
pm = static
pm.max_children = %(workers)d
"""
TABLE = "CREATE TABLE stock AS SELECT 1 AS item"


@dataclass(frozen=True)
class Stack:
    server: Literal["php-fpm", "gunicorn", "node"]
    #: Whether nginx reaches the application, and whether that reaches PostgreSQL, through a Unix socket.
    unix: bool = False
    unix_database: bool = False
    #: The processes of php-fpm or gunicorn, or the size of Node's pool.
    workers: int = 10
    instances: int = 1
    #: The number of an instance that takes `SLOW_S`.
    slow_instance: int = 0
    #: A request sleeps, queries and computes for so long.
    work_s: float = 0.0
    query_s: float = 0.0
    cpu_s: float = 0.0
    #: After so long, nginx tries the next instance.
    proxy_timeout_s: int = 60
    #: Arrivals per second in the two stages.
    rates: tuple[int, int] = (10, 10)

    def plan(self, folder: Path) -> dict[str, Any]:
        """Write the stack's files into `folder`, which every account must be able to use."""
        require_postgres()
        require("redis-server")
        shutil.copytree(APPS, folder, dirs_exist_ok=True, copy_function=shutil.copyfile)
        folder.chmod(0o1777)
        partner = _command("partner", require("node"), "partner.js")
        partner["env"] = {"HOST": "{partner.host}", "PORT": "{port}", "SLOW_S": str(SLOW_S)}
        stores = [self._database(folder), {"kind": "redis", "nodes": 1}]
        visitors = {"rate": f"{self.rates[0]} for {CALM_S}s, {self.rates[1]} for {BUSY_S}s"}
        return {
            "target": [*stores, partner, self._application(folder), self._nginx(folder)],
            "load": {"locustfile": "users.py", "host": "{nginx.url}", "classes": {"Visitor": visitors}},
            "thresholds": {"p95": f"< {LIMIT_S}s"},
        }

    def _database(self, folder: Path) -> dict[str, Any]:
        if not self.unix_database:
            return {"kind": "postgres", "nodes": 1}
        # The kind `postgres` has no Unix socket.
        account = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"] * (os.geteuid() == 0)
        programs, data = find_postgres(), f"--pgdata={folder}/data"
        server = _command("postgres", *account, f"{programs}/postgres", f"-D{folder}/data", f"-k{folder}", "-h", "")
        initdb = [*account, f"{programs}/initdb", data, "--no-sync", "--auth=trust", "--username=shop"]
        return server | {"before": [" ".join(initdb)], "ready": "log:ready to accept connections"}

    def _application(self, folder: Path) -> dict[str, Any]:
        env = {"PARTNER": "http://{partner.host}:{partner.port}", "REDIS": "{redis.url}"}
        env |= {"WORK_S": str(self.work_s), "QUERY_S": str(self.query_s)}
        if self.unix_database:
            env |= {"PGHOST": str(folder), "PGPORT": "5432", "PGUSER": "shop"}
        else:
            env |= {"PGHOST": "{postgres.host}", "PGPORT": "{postgres.port}", "PGUSER": "{postgres.user}"}
        address = f"{folder}/app.sock" if self.unix else "{host}:{port}"
        if self.server == "php-fpm":
            (folder / "fpm.conf").write_text(FPM % {"folder": folder, "address": address, "workers": self.workers})
            app = _command("app", require_php_fpm(), "--force-stderr", "--fpm-config", "{files}/fpm.conf")
            app |= {"files": ["fpm.conf"], "ready": "log:ready to handle connections"}
        elif self.server == "gunicorn":
            options = [f"--bind={'unix:' * self.unix}{address}", f"--workers={self.workers}", "--no-control-socket"]
            app = _command("app", sys.executable, "-m", "gunicorn", *options, "shop:app")
            app["ready"] = "log:(?s)" + "worker loaded.*" * self.workers
        else:
            app = _command("app", require_npm_peers(), "shop.js") | {"instances": self.instances}
            env |= {"HOST": "{host}", "PORT": "{port}", "NODE_PATH": str(NPM_DIRECTORY / "node_modules")}
            env |= {"POOL": str(self.workers), "CPU_S": str(self.cpu_s), "SLOW_S": str(SLOW_S)}
            env |= {"INSTANCE": "{n}", "SLOW_INSTANCE": str(self.slow_instance)}
        table = f"{find_postgres()}/psql -X -d postgres -c '{TABLE}'"
        note = """sh -c 'echo host=$PGHOST port=$PGPORT user=$PGUSER dbname=postgres > database'"""
        return app | {"env": env, "before": [table, note], "depends_on": ["postgres"]}

    def _nginx(self, folder: Path) -> dict[str, Any]:
        servers = f"server unix:{folder}/app.sock;" if self.unix else "{app.nodes:server {host}:{port} max_fails=0;}"
        passing = FASTCGI if self.server == "php-fpm" else PROXY
        values = {
            "folder": folder,
            "servers": servers + " keepalive 32;" * (self.server == "node"),
            "passing": passing % {"folder": folder, "wait_s": self.proxy_timeout_s},
        }
        (folder / "nginx.conf").write_text(NGINX % values)
        nginx = _command("nginx", require("nginx"), "-e", "stderr", "-c", "{files}/nginx.conf")
        return nginx | {"files": ["nginx.conf"], "depends_on": ["app"]}


def _command(name: str, *words: str) -> dict[str, Any]:
    return {"kind": "command", "name": name, "command": list(words)}
