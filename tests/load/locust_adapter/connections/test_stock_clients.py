"""What HTTP users verify, present and reuse: in plain Locust, with shared stores, and with each fallback."""

import _ssl
import functools
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from swarmproof.load.locust_adapter.runtime.optimizations import are_switched_off

ACCEPTED = "anonymous"
PLAIN = pytest.param("plain", marks=pytest.mark.extended)
WRAPPED = (
    *(pytest.param(mode, marks=pytest.mark.further) for mode in ("shared", "fast")),
    *(pytest.param(mode, marks=pytest.mark.extended) for mode in ("static", "misplaced", "off-in-master")),
)
CA_SETTINGS = """
[ca]
default_ca = tests
[tests]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
default_days = 2
default_crl_days = 2
copy_extensions = copy
policy = names
x509_extensions = identifiers
[names]
commonName = supplied
[identifiers]
subjectKeyIdentifier = hash
authorityKeyIdentifier = keyid
"""


def write_certificates(folder):
    """The system trusts `bundle.pem`. Only that has the intermediate certificate which completes Carl's chain."""

    def openssl(arguments):
        subprocess.run(["openssl", *arguments.split()], cwd=folder, check=True, capture_output=True, timeout=60)

    def join(target, *names):
        (folder / target).write_text("".join((folder / name).read_text() for name in names))

    def issue(name, ca="ca", extension="subjectAltName=IP:127.0.0.1", dates=""):
        openssl(f"{request} -subj /CN={name} -keyout {name}.key -out request -addext {extension}")
        openssl(f"ca -config settings -batch -cert {ca}.pem -keyfile {ca}.key -in request -out {name}.crt {dates}")
        join(f"{name}.pem", f"{name}.crt", f"{name}.key")

    request, signs = "req -newkey ed25519 -nodes", "keyUsage=critical,keyCertSign,cRLSign"
    (folder / "settings").write_text(CA_SETTINGS)
    (folder / "index").touch()
    for name in ("ca", "other-ca"):
        openssl(f"{request} -x509 -subj /CN={name} -keyout {name}.key -out {name}.pem -addext {signs}")
    for name in ("good", "ann", "bob"):
        issue(name)
    issue("untrusted", "other-ca")
    issue("misnamed", extension="subjectAltName=DNS:elsewhere.test")
    issue("expired", dates="-startdate 20200101000000Z -enddate 20200102000000Z")
    issue("intermediate", extension=f"basicConstraints=critical,CA:TRUE -addext {signs}")
    issue("carl", "intermediate")
    for action in ("-revoke good.crt", "-gencrl -out crl.pem"):
        openssl(f"ca -config settings -cert ca.pem -keyfile ca.key {action}")
    join("bundle.pem", "ca.pem", "intermediate.crt")
    (folder / "hashed").mkdir()
    join("hashed/other-ca.pem", "other-ca.pem")
    openssl("rehash hashed")


@pytest.fixture(scope="module")
def seen(tmp_path_factory):
    write_certificates(folder := tmp_path_factory.mktemp("certificates"))
    variables = {"SSL_CERT_FILE": "bundle.pem", "SSL_CERT_DIR": "absent", "OPENSSL_CONF": os.devnull, "no_proxy": "*"}

    @functools.cache
    def run(*arguments, program="scenario.py"):
        command = [sys.executable, "-P", "-Wignore", Path(__file__).with_name(program), *arguments]
        return json.loads(subprocess.check_output(command, cwd=folder, env=os.environ | variables, timeout=240))

    return run


@pytest.mark.parametrize("mode", [PLAIN, *WRAPPED])
def test_untrusted_misnamed_and_expired_servers_are_refused_as_in_locust(seen, mode):
    system = [ACCEPTED, "issuer", "mismatch", "expired"]
    other = ["issuer", ACCEPTED, "issuer", "issuer"]
    both = [ACCEPTED, ACCEPTED, "mismatch", "expired"]
    assert seen(mode)["verification"] == {
        "fast, insecure": [ACCEPTED] * 4,
        "fast": system,
        "fast, default directory": both,
        "fast, factory": system,
        "fast, factory, insecure": [ACCEPTED, "issuer", ACCEPTED, "expired"],
        "fast, context from the import": both,
        "ours, factory": system,
        "verify=False": [ACCEPTED] * 4,
        "verify=True": system,
        "verify=file": other,
        "verify=directory": other,
        "REQUESTS_CA_BUNDLE": other,
        "verify=True, cert": ["ann", *system[1:]],
    }


@pytest.mark.parametrize("mode", [PLAIN, *WRAPPED])
def test_a_changed_context_affects_no_other_user(seen, mode):
    ways = ("file", "data", "directory", "many files", "no verification")
    trusting = {way: [ACCEPTED, "issuer", "issuer"] for way in ways}
    assert seen(mode)["changes"] == trusting | {"revocation": ["revoked", ACCEPTED, ACCEPTED]}


@pytest.mark.parametrize("mode", WRAPPED)
def test_users_share_no_session_or_client_certificate(seen, mode):
    assert list(seen(mode)["identities"].values()) == [["ann", "bob", "carl", "anonymous"]] * 5


@pytest.mark.parametrize("mode", [PLAIN, *WRAPPED])
def test_rewritten_and_invalid_files_are_treated_as_by_python(seen, mode):
    files = seen(mode)["files"]
    assert files["rewritten"] == [ACCEPTED, "issuer", ACCEPTED]
    assert files["listed"] == ["ca", "intermediate", "other-ca"]
    assert files["errors"] == ["TypeError", "FileNotFoundError", "SSLError", "TypeError", "ValueError", "TypeError"]


@pytest.mark.parametrize("mode", [PLAIN, *WRAPPED])
def test_a_further_user_parses_no_bundle(seen, mode):
    loads = seen(mode)["loads"]
    spared = {client for client, count in loads.items() if not count}
    if mode in ("plain", "off-in-master") or are_switched_off():
        expected = set(), []
    elif mode not in ("shared", "fast") or not hasattr(_ssl, "__file__"):
        expected = {"fast, insecure"}, ["shared CA bundles"]
    else:
        expected = set(loads), []
    assert (spared, seen(mode)["notes"]) == expected


@pytest.mark.parametrize("mode", WRAPPED)
def test_a_connection_with_a_high_descriptor_is_kept_until_the_server_closes_it(seen, mode):
    assert seen(mode)["connections"] == [[0, 0, 0, 1]] * 2


@pytest.mark.extended
@pytest.mark.skipif(not os.environ.get("INSTALLED_WHEEL"), reason="for .ci/fresh-install")
@pytest.mark.parametrize(("library", "moment"), [("truststore", "early"), ("truststore", "late"), ("OpenSSL", "late")])
def test_another_tls_library_accepts_the_same_servers_as_in_locust(seen, library, moment):
    """With an early pyOpenSSL, Locust itself fails at its second connection."""
    plain, wrapped = (seen(library, moment, mode, program="injected_scenario.py") for mode in ("plain", "wrapped"))
    assert wrapped["accepted"] == plain["accepted"]
    good, _, misnamed, expired = wrapped["accepted"][0]
    assert (good, misnamed, expired) == (True, False, False)
    assert wrapped["identities"] == ["ann", "bob", "anonymous"]


CONTEXTS = """
import locust, ssl, warnings
from swarmproof.load.locust_adapter.connections.stock_clients import wrap_connections

class Named:
    def __init__(self, protocol):
        self.given = protocol

class Own(ssl.SSLContext, Named):
    pass

wrap_connections()
with warnings.catch_warnings(record=True, action="always") as caught:
    ssl.SSLContext(ssl.PROTOCOL_TLS), ssl.SSLContext()
    assert Own(ssl.PROTOCOL_TLS_CLIENT).given == ssl.PROTOCOL_TLS_CLIENT
print(*{warning.filename for warning in caught})
"""


@pytest.mark.further
def test_a_warning_about_a_deprecated_protocol_names_the_caller():
    assert subprocess.check_output([sys.executable, "-c", CONTEXTS], text=True, timeout=240).split() == ["<string>"]
