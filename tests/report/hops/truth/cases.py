"""The services and loads that are compared. The load sends 40 calls a second."""

import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.support.certificates import make_certificates
from tests.support.components import require

HERE = Path(__file__).parent
NGINX = """daemon off;
pid {files}/nginx.pid;
events { worker_connections 2048; }
http {
    client_body_temp_path {files}/t; proxy_temp_path {files}/t; fastcgi_temp_path {files}/t;
    uwsgi_temp_path {files}/t; scgi_temp_path {files}/t;
    log_format calls "$arg_sent $arg_sent $msec";
    access_log LOG calls if=$arg_sent;
    upstream app { {app.nodes:server {host}:{port} max_fails=0;} POOL }
    server { listen {host}:{port}; location / { proxy_pass http://app; HEADERS } }
}
"""


@dataclass(frozen=True)
class Case:
    #: "sync" or "gthread" for gunicorn, or "node".
    server: str
    #: Each instance works on so many calls at a time, and each call takes `work_s`.
    slots: int = 8
    work_s: float = 0.09
    users: int = 10
    method: str = "GET"
    timeout_s: float = 60
    reconnects: bool = False
    tls: bool = False
    #: nginx is in front, and "closes" or "keeps" its connections to the service.
    nginx: str = ""
    #: The address on which the service listens, and that which the load uses.
    listens: str = "{host}"
    called: str = ""
    backlog: int = 2048
    instances: int = 1
    workers: int = 0
    network: str = "auto"
    has_link: bool = False
    is_paused: bool = False

    def plan(self, folder: Path) -> dict[str, Any]:
        env = {"CALLS_LOG": str(folder / "app.log"), "RELIEF": str(folder / "relief"), "WORK_S": str(self.work_s)}
        app = {"kind": "command", "name": "app", "command": self._command(folder), "env": env}
        targets = [app | ({"instances": self.instances} if self.instances > 1 else {})]
        host = f"{'https' if self.tls else 'http'}://{self.called or '{app.host}'}:{{app.port}}"
        if self.nginx:
            targets.append(self._nginx(folder))
            host = "{nginx.url}"
        env = {"METHOD": self.method, "TIMEOUT_S": str(self.timeout_s), "RECONNECTS": "1" * self.reconnects}
        load = {"locustfile": str(HERE / "users.py"), "host": host, "env": env, "spawn_rate": self.users}
        # The fault is never reached. It only makes the run put a link before the service.
        faults = [
            {"kind": "link", "target": "app", "toxics": ["latency=1ms"], "at": "50m", "for": "1s"}
        ] * self.has_link
        return {"network": self.network, "target": targets, "load": load} | ({"fault": faults} if faults else {})

    def _command(self, folder: Path) -> list[str]:
        files = [str(path) for path in make_certificates(folder / "tls")[1:3]] if self.tls else []
        if self.server == "node":
            return [require("node"), str(HERE / "app.js"), self.listens.strip("[]"), "{port}", str(self.slots), *files]
        options = [f"--bind={self.listens}:{{port}}", f"--backlog={self.backlog}", f"--pythonpath={HERE}"]
        options += [f"--{name}={path}" for name, path in zip(("certfile", "keyfile"), files, strict=False)]
        options += [f"--{'workers' if self.server == 'sync' else 'threads'}={self.slots}", "--keep-alive=60"]
        options.append("--no-control-socket")  # it would be in the home directory
        return [sys.executable, "-m", "gunicorn", f"--worker-class={self.server}", *options, "app:application"]

    def _nginx(self, folder: Path) -> dict[str, Any]:
        keeps = self.nginx == "keeps"
        text = NGINX.replace("POOL", "keepalive 64;" * keeps).replace("LOG", str(folder / "nginx.log"))
        headers = 'proxy_http_version 1.1; proxy_set_header Connection "";' * keeps
        (folder / "nginx.conf").write_text(text.replace("HEADERS", headers))
        command = [require("nginx"), "-e", "stderr", "-c", "{files}/nginx.conf"]
        return {"kind": "command", "name": "nginx", "files": ["nginx.conf"], "command": command}


#: These services answer 22 calls a second, so the calls of all users wait.
_OVERLOADED: dict[str, Any] = {"slots": 2, "users": 40}
#: The callers give up after half a second, so the queue grows by 18 calls a second.
_ABANDONED: dict[str, Any] = {**_OVERLOADED, "timeout_s": 0.5}
CASES = {
    "sync": Case("sync", slots=4, work_s=0.06),
    "sync-overloaded": Case("sync", **_OVERLOADED),
    "sync-post": Case("sync", **_OVERLOADED, method="POST"),
    "sync-full-backlog": Case("sync", **_OVERLOADED, backlog=8),
    "sync-abandoned": Case("sync", **_ABANDONED),
    "sync-link": Case("sync", **_OVERLOADED, has_link=True, network="proxy"),
    "sync-link-abandoned": Case("sync", **_ABANDONED, has_link=True, network="proxy"),
    "sync-namespaces": Case("sync", **_OVERLOADED, network="namespaces"),
    "sync-tls": Case("sync", **_OVERLOADED, tls=True),
    "gthread": Case("gthread"),
    "gthread-post": Case("gthread", method="POST"),
    "gthread-overloaded": Case("gthread", **_OVERLOADED),
    "gthread-abandoned": Case("gthread", **_ABANDONED),
    "gthread-workers": Case("gthread", **_OVERLOADED, workers=2),
    "gthread-dual-stack": Case("gthread", **_OVERLOADED, listens="[::]", called="127.0.0.1"),
    "gthread-tls": Case("gthread", **_OVERLOADED, tls=True),
    "gthread-tls-new": Case("gthread", tls=True, reconnects=True),
    "node": Case("node"),
    "node-fast": Case("node", work_s=0, reconnects=True),
    "node-overloaded": Case("node", **_OVERLOADED, method="POST"),
    "node-ipv6": Case("node", **_OVERLOADED, listens="[::]", called="[::1]"),
    "node-link": Case("node", **_OVERLOADED, has_link=True, network="proxy"),
    "node-paused": Case("node", users=40, reconnects=True, is_paused=True),
    "node-abandoned": Case("node", **_ABANDONED),
    "node-tls": Case("node", tls=True),
    "node-tls-new": Case("node", **_OVERLOADED, tls=True, reconnects=True),
    "nginx-closes": Case("gthread", nginx="closes"),
    "nginx-keeps": Case("node", nginx="keeps", method="POST"),
    "nginx-closes-overloaded": Case("sync", **_OVERLOADED, nginx="closes"),
    "nginx-keeps-overloaded": Case("gthread", **_OVERLOADED, nginx="keeps"),
    "nginx-instances": Case("sync", slots=1, users=40, instances=2, nginx="closes"),
    "nginx-namespaces": Case("gthread", **_OVERLOADED, nginx="keeps", network="namespaces"),
}
