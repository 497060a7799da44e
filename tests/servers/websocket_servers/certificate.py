"""A certificate for the WebSocket servers."""

import subprocess
from pathlib import Path


def make_certificate(directory: Path) -> tuple[Path, Path]:
    """A test CA and a server certificate of it for localhost: (ca, certificate with key)."""
    ca, key, chain = directory / "ca.pem", directory / "ca.key", directory / "server.pem"

    def openssl(*arguments: str) -> None:
        subprocess.run(["openssl", *arguments], check=True, capture_output=True, cwd=directory, timeout=60)

    new_key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes")
    of_a_ca = ("-subj", "/CN=test CA", "-addext", "keyUsage=critical,keyCertSign")  # required from Python 3.13
    openssl("req", "-x509", *new_key, "-keyout", str(key), "-out", str(ca), *of_a_ca, "-days", "2")
    openssl("req", *new_key, "-keyout", "server.key", "-out", "server.csr", "-subj", "/CN=localhost")
    (directory / "names").write_text("subjectAltName=DNS:localhost,IP:127.0.0.1\n")
    signed_by = ("-CA", str(ca), "-CAkey", str(key), "-CAcreateserial")
    openssl("x509", "-req", "-in", "server.csr", *signed_by, "-out", "server.crt", "-days", "2", "-extfile", "names")
    chain.write_text((directory / "server.crt").read_text() + (directory / "server.key").read_text())
    return ca, chain
