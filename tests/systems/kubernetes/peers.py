"""Pods whose own answers show what a fault does to them."""

import json
import time
import urllib.request

from tests.systems.kubernetes.cluster import network

PORT = 8000
#: `/` answers with the pod's name and process, and `/call/HOST` with what happened to a request to that host.
SERVER = """
import http.server, json, os, signal, socket, sys, time, urllib.request
BOOT = os.urandom(4).hex()
signal.signal(signal.SIGTERM, lambda *_: (print("got SIGTERM", flush=True), os._exit(0)))
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        reply, began = {"pod": socket.gethostname(), "boot": BOOT}, time.monotonic()
        if self.path.startswith("/call/"):
            try:
                reply = json.load(urllib.request.urlopen(f"http://{self.path[6:]}:8000/big", timeout=1))
                assert reply.pop("padding") == "x" * 10000
            except OSError as error:
                reply = {"error": type(getattr(error, "reason", error)).__name__}
            reply["seconds"] = time.monotonic() - began
        elif self.path == "/big":
            reply["padding"] = "x" * 10000
        body = json.dumps(reply).encode()
        self.wfile.write(b"HTTP/1.0 %d X\\r\\n\\r\\n" % (502 if "error" in reply else 200) + body)
http.server.ThreadingHTTPServer(("", int(sys.argv[1])), Handler).serve_forever()
"""


def container(image: str, name: str = "app", port: int = PORT, **more) -> dict:
    probe = {"httpGet": {"path": "/", "port": port}, "periodSeconds": 1, "failureThreshold": 2, "timeoutSeconds": 3}
    command = ["python3", "-c", SERVER, str(port)]
    return {"name": name, "image": image, "command": command, "readinessProbe": probe, **more}


def template(app: str, *containers: dict, **spec) -> dict:
    """A pod that may not run as root."""
    spec = {"securityContext": {"runAsNonRoot": True, "runAsUser": 1000}, "containers": containers, **spec}
    return {"metadata": {"labels": {"app": app}}, "spec": spec}


def pod(name: str, app: str, *containers: dict, **spec) -> dict:
    body = template(app, *containers, **spec)
    return {"apiVersion": "v1", "kind": "Pod", **body, "metadata": {**body["metadata"], "name": name}}


def deployment(app: str, replicas: int, *containers: dict, **spec) -> dict:
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": app}},
        "template": template(app, *containers, **spec),
    }
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": app}, "spec": spec}


def service(app: str) -> dict:
    spec = {"selector": {"app": app}, "ports": [{"port": PORT}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": app}, "spec": spec}


def listed(*items: dict) -> dict:
    return {"apiVersion": "v1", "kind": "List", "items": items}


def ask(address: str, path: str = "/", port: int = PORT, timeout_s: float = 1.0) -> dict:
    """The pod's answer, or {"error": ...} if there is none."""
    began = time.monotonic()
    try:
        with network("node"), urllib.request.urlopen(f"http://{address}:{port}{path}", timeout=timeout_s) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return json.load(error)
    except OSError:
        return {"error": "no answer", "seconds": time.monotonic() - began}


def call(caller: str, host: str) -> dict:
    """What the pod at `caller` gets from `host`."""
    return ask(caller, f"/call/{host}", timeout_s=5)
