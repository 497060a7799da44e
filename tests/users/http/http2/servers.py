"""Node, and nginx and haproxy with TLS."""

import json
import subprocess
from contextlib import closing, contextmanager
from pathlib import Path

from swarmproof.targets.runtime.sockets.loopback import accepts
from swarmproof.targets.runtime.sockets.ports import free_ports
from swarmproof.users.http import FastHttpUser
from tests.support.components import require
from tests.support.processes import Process, wait_until

NODE_SERVER = Path(__file__).with_name("server.js")
#: nginx sends GOAWAY after so many requests on one connection.
REQUESTS_PER_CONNECTION = 7

_NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr warn;
events {{}}
http {{
    log_format short '$server_protocol $connection $request_uri';
    access_log access.log short;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; scgi_temp_path temp; uwsgi_temp_path temp;
    ssl_certificate both.pem; ssl_certificate_key both.pem;
    keepalive_requests {requests}; http2_max_concurrent_streams 5; client_max_body_size 1k;
    server {{
        listen 127.0.0.1:{port} ssl {http2};
        root .;
        location /store {{ return 201 $arg_ref; }}
    }}
}}
"""
_HAPROXY = """
defaults
    mode http
    timeout client 30s
    timeout server 30s
    timeout connect 5s
listen front
    bind 127.0.0.1:{port} ssl crt {folder}/both.pem alpn h2,http/1.1
    server node {behind} proto h2
"""


class Http2User(FastHttpUser):
    abstract = True
    http2 = True


@contextmanager
def _serving(command, port):
    with closing(Process(list(map(str, command)))) as process:
        wait_until(lambda: accepts("127.0.0.1", port), command[0])
        yield process


def _make_certificate(folder):
    command = [require("openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    made = subprocess.run([*command, "-subj", "/CN=localhost", "-keyout", "-"], check=True, capture_output=True)
    (folder / "both.pem").write_bytes(made.stdout)


def node_log(folder):
    return [tuple(json.loads(line)) for line in (folder / "node.log").read_text().splitlines()]


@contextmanager
def node(folder):
    (port,) = free_ports(1)
    (folder / "node.log").touch()
    with _serving([require("node"), NODE_SERVER, port, folder / "node.log"], port):
        yield f"http://127.0.0.1:{port}"


@contextmanager
def nginx(folder, *, has_http2=True):
    (port,) = free_ports(1)
    _make_certificate(folder)
    (folder / "large").write_bytes(b"a" * 9_000_000)
    settings = {"port": port, "http2": "http2" * has_http2, "requests": REQUESTS_PER_CONNECTION}
    (folder / "nginx.conf").write_text(_NGINX.format(**settings))
    with _serving([require("nginx"), "-p", folder, "-e", "stderr", "-c", "nginx.conf"], port):
        yield f"https://127.0.0.1:{port}"


@contextmanager
def haproxy(folder):
    (port,) = free_ports(1)
    _make_certificate(folder)
    with node(folder) as behind:
        settings = {"port": port, "folder": folder, "behind": behind.removeprefix("http://")}
        (folder / "haproxy.cfg").write_text(_HAPROXY.format(**settings))
        with _serving([require("haproxy"), "-db", "-f", folder / "haproxy.cfg"], port):
            yield f"https://127.0.0.1:{port}"
