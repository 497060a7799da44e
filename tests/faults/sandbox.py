"""The payment service of payments.py, started by a test, with its log as the truth."""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from tests.support.certificates import make_certificates
from tests.support.processes import Process

PROGRAM = [sys.executable, "-S", str(Path(__file__).with_name("payments.py"))]


class Sandbox(NamedTuple):
    url: str
    port: int
    log: Path
    ca_file: Path | None

    def logged(self, key: str) -> list[Any]:
        """The values of this field, in the lines that have it."""
        lines = map(json.loads, self.log.read_text().splitlines())
        return [line[key] for line in lines if line.get(key) is not None]

    @property
    def table(self) -> str:
        ca_file = f'ca_file = "{self.ca_file}"\n' if self.ca_file else ""
        return f'[[target]]\nkind = "external"\nname = "payments"\nurl = "{self.url}"\n{ca_file}'


@contextmanager
def sandbox(folder: Path, *, tls: bool = False) -> Iterator[Sandbox]:
    log = folder / "payments.jsonl"
    log.touch()
    files = make_certificates(folder / "tls", "DNS:localhost") if tls else None
    keys = [str(files.server_cert), str(files.server_key)] if files else []
    process = Process([*PROGRAM, "service", "0", str(log), *keys])
    try:
        port = int(process.read_line())
        yield Sandbox(f"{'https' if tls else 'http'}://localhost:{port}/v1", port, log, files.ca if files else None)
    finally:
        process.close()
