"""Certificates for tests of TLS, made with the openssl command."""

import subprocess
from pathlib import Path
from typing import NamedTuple


class Certificates(NamedTuple):
    """PEM files. `ca` signed the server's and the client's certificate; `other_ca` signed nothing."""

    ca: Path
    server_cert: Path
    server_key: Path
    client_cert: Path
    client_key: Path
    other_ca: Path

    @property
    def query(self) -> str:
        """URL parameters that verify the server and present the client's certificate."""
        return f"tls_ca={self.ca}&tls_cert={self.client_cert}&tls_key={self.client_key}"


def make_certificates(folder: Path, names: str = "IP:127.0.0.1,IP:::1", client: str = "app") -> Certificates:
    """The server's is valid for `names` only, so `localhost` is a wrong name. `client` is the client's common name."""
    folder.mkdir(parents=True, exist_ok=True)

    def make(name: str, common_name: str, *extensions: str, signed: bool = False) -> tuple[Path, Path]:
        cert, key = folder / f"{name}.pem", folder / f"{name}.key"
        command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
        command += ["-days", "2", "-subj", "/O=tests" + (f"/CN={common_name}" if common_name else "")]
        command += ["-keyout", key.name, "-out", cert.name]
        if signed:
            command += ["-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "basicConstraints=critical,CA:FALSE"]
        command += [word for extension in extensions for word in ("-addext", extension)]
        subprocess.run(command, check=True, capture_output=True, cwd=folder, timeout=60)
        return cert, key

    ca, other_ca = (make(name, name, "keyUsage=critical,keyCertSign")[0] for name in ("ca", "other-ca"))
    server = make("server", "server", f"subjectAltName={names}", "extendedKeyUsage=serverAuth,clientAuth", signed=True)
    return Certificates(ca, *server, *make("client", client, "extendedKeyUsage=clientAuth", signed=True), other_ca)
