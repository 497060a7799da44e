"""Sends requests of each kind of HTTP user to real TLS servers, and prints what came of them as JSON.

It runs in the folder of the certificates. The argument is "plain", "shared", "static", "misplaced", "off-in-master",
or "fast" for `--fast-requests`.
"""

# ruff: noqa: E402
import certifi

certifi.where = lambda: "bundle.pem"  # what `verify=True` trusts

import locust  # isort: skip

import _ssl
import json
import os
import re
import shutil
import ssl
import sys
from contextlib import suppress
from itertools import count
from pathlib import Path

from gevent.server import StreamServer
from locust.env import Environment

import swarmproof
from swarmproof.core.open_files import raise_descriptor_limit
from swarmproof.load.locust_adapter.connections import openssl
from swarmproof.load.locust_adapter.connections.stock_clients import wrap_connections
from swarmproof.load.locust_adapter.fast_requests.switch import turn_on
from swarmproof.load.locust_adapter.runtime.optimizations import follow_master, report_unused

OurUser = swarmproof.FastHttpUser
ENVIRONMENT = Environment()
ENVIRONMENT.create_local_runner()


def serve(name):
    """Start a server with this certificate. Its replies describe their connection."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="ca.pem")
    context.load_cert_chain(f"{name}.pem")
    context.verify_mode = ssl.CERT_OPTIONAL
    numbers = count()

    def handle(plain, _address):
        with suppress(OSError), context.wrap_socket(plain, server_side=True) as sock:
            client = certificate["subject"][0][0][1] if (certificate := sock.getpeercert()) else "anonymous"
            body = json.dumps({"client": "resumed" if sock.session_reused else client, "connection": next(numbers)})
            while request := sock.recv(4096):
                sock.sendall(f"HTTP/1.1 200 OK\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
                if b"/close" in request:
                    break

    server = StreamServer(("127.0.0.1", 0), handle)
    server.start()
    return f"https://127.0.0.1:{server.server_port}"


def client_of(base, url, **attributes):
    return type("Visitor", (base,), {"host": url, **attributes})(ENVIRONMENT).client


def outcome(response):
    """Return the client as the server saw it, or why the server was refused."""
    if response.status_code == 200:
        return response.json()["client"]
    error = f"{response.error} {getattr(response.error, 'original', '')}".replace("self-signed", "issuer")
    return found[0] if (found := re.search("issuer|mismatch|expired|revoked", error)) else error


def fast(url, factory=None, *, base=locust.FastHttpUser, insecure=False):
    factory = factory and staticmethod(factory)
    return outcome(client_of(base, url, insecure=insecure, ssl_context_factory=factory).get("/"))


def stock(url, **settings):
    client = client_of(locust.HttpUser, url)
    vars(client).update(settings)
    return outcome(client.get("/"))


def context_with(*loads, cert=None):
    context = ssl.create_default_context()
    for arguments in loads:
        context.load_verify_locations(**arguments)
    if cert:
        context.load_cert_chain(cert)
    return context


def verification(urls, early):
    def with_variable(url):
        os.environ["REQUESTS_CA_BUNDLE"] = "other-ca.pem"
        return stock(url, trust_env=True)

    def with_default_directory(url):
        os.environ["SSL_CERT_DIR"] = "hashed"
        context = context_with()
        os.environ["SSL_CERT_DIR"] = "absent"
        return fast(url, lambda: context)

    clients = {
        "fast, insecure": lambda url: fast(url, insecure=True),
        "fast": fast,
        "fast, default directory": with_default_directory,
        "fast, factory": lambda url: fast(url, context_with),
        "fast, factory, insecure": lambda url: fast(url, context_with, insecure=True),
        "fast, context from the import": lambda url: fast(url, lambda: early),
        "ours, factory": lambda url: fast(url, context_with, base=OurUser),
        "verify=False": lambda url: stock(url, verify=False),
        "verify=True": stock,
        "verify=file": lambda url: stock(url, verify="other-ca.pem"),
        "verify=directory": lambda url: stock(url, verify="hashed"),
        "REQUESTS_CA_BUNDLE": with_variable,
        "verify=True, cert": lambda url: stock(url, cert="ann.pem"),
    }
    return {name: [send(url) for url in urls] for name, send in clients.items()}


def changes(good, untrusted):
    """One user changes a context that it has used. Each row has its outcome, an earlier user's and a later one's."""

    def outcomes(url, *loads, **settings):
        changed, earlier = context_with(), context_with()
        fast(good, lambda: changed)
        for arguments in loads:
            changed.load_verify_locations(**arguments)
        for name, value in settings.items():
            setattr(changed, name, value)
        return [
            fast(url, factory, insecure=True) for factory in (lambda cafile: changed, lambda: earlier, context_with)
        ]

    many = [{"cafile": f"{name}.pem"} for name in ("ann", "bob", "carl", "expired", "other-ca")]
    return {
        "file": outcomes(untrusted, {"cafile": Path("other-ca.pem")}),
        "data": outcomes(untrusted, {"cadata": Path("other-ca.pem").read_text()}),
        "directory": outcomes(untrusted, {"capath": "hashed"}),
        "many files": outcomes(untrusted, *many),
        "no verification": outcomes(untrusted, check_hostname=False, verify_mode=ssl.CERT_NONE),
        "revocation": outcomes(good, {"cafile": "crl.pem"}, verify_flags=ssl.VERIFY_CRL_CHECK_LEAF),
    }


def identities(url):
    clients = {
        "fast": lambda cert: fast(url, lambda: context_with(cert=cert)),
        "ours": lambda cert: fast(url, lambda: context_with(cert=cert), base=OurUser),
        "verify=False": lambda cert: stock(url, verify=False, cert=cert),
        "verify=file": lambda cert: stock(url, verify="bundle.pem", cert=cert),
        "verify=True": lambda cert: stock(url, cert=cert),
    }
    return {name: [send(cert) for cert in ("ann.pem", "bob.pem", "carl.pem", None)] for name, send in clients.items()}


def files(url):
    rewritten = [stock(url, verify=shutil.copy(name, "changing.pem")) for name in ("ca.pem", "other-ca.pem", "ca.pem")]
    errors = []
    for arguments in ({}, {"cafile": "absent"}, {"cafile": "ca.key"}, {"cafile": 0}, {"cadata": ""}, {"cadata": "é"}):
        try:
            context_with(arguments)
        except (OSError, TypeError, ValueError) as error:
            errors.append(type(error).__name__)
    listed = context_with({"cafile": "other-ca.pem"}).get_ca_certs()
    return {"rewritten": rewritten, "errors": errors, "listed": sorted(ca["subject"][0][0][1] for ca in listed)}


def connections(url):
    """Return which connection each request took, with descriptors above the limit of `select`."""
    raise_descriptor_limit()
    while os.open(os.devnull, os.O_RDONLY) < 1024:
        pass
    found = []
    for base in (locust.FastHttpUser, locust.HttpUser):
        client = client_of(base, url)
        numbers = [client.post(path).json()["connection"] for path in ("/", "/", "/close", "/")]
        found.append([number - numbers[0] for number in numbers])
    return found


def bundle_loads(url):
    """Count the calls in which OpenSSL parses a bundle for the second user of each kind."""
    calls = []

    def profile(_frame, event, function):
        if event == "c_call" and function.__name__ in ("load_verify_locations", "set_default_verify_paths"):
            calls.append(function)

    clients = {
        "fast, insecure": lambda: fast(url, insecure=True),
        "fast": lambda: fast(url),
        "fast, factory": lambda: fast(url, context_with),
        "ours, factory": lambda: fast(url, context_with, base=OurUser),
        "verify=file": lambda: stock(url, verify="bundle.pem"),
        "verify=False, cert": lambda: stock(url, verify=False, cert="ann.pem"),
    }
    counts = {}
    for name, send in clients.items():
        send()
        calls.clear()
        sys.setprofile(profile)
        send()
        sys.setprofile(None)
        counts[name] = len(calls)
    return counts


def run(mode):
    good, untrusted, *_ = urls = [serve(name) for name in ("good", "untrusted", "misnamed", "expired")]
    early = ssl.create_default_context(capath="hashed")
    if mode == "static":
        vars(_ssl).pop("__file__", None)
    if mode == "misplaced":
        openssl.POINTER_OFFSET = 0  # the reference count
    if mode != "plain":
        wrap_connections()
    follow_master(is_off=mode == "off-in-master")
    if mode == "fast":
        turn_on(lambda _: None)
    notes = []
    report_unused(lambda name, _: notes.append(name))
    return {
        "notes": notes,
        "verification": verification(urls, early),
        "changes": changes(good, untrusted),
        "identities": identities(good),
        "files": files(good),
        "loads": bundle_loads(good),
        "connections": connections(good),
    }


if __name__ == "__main__":
    print(json.dumps(run(sys.argv[1])))
