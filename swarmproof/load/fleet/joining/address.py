"""The address of a master, and the command that joins it."""

import ipaddress
import re
import socket
from contextlib import suppress
from typing import NamedTuple

from swarmproof.core.portable.text import shell_command
from swarmproof.load.startup.bind_hosts import EVERY_INTERFACE
from swarmproof.load.startup.launch import MASTER_PORT
from swarmproof.targets.runtime.errors import TargetError


class MasterAddress(NamedTuple):
    host: str
    port: int = MASTER_PORT

    @classmethod
    def parse(cls, text: str) -> MasterAddress:
        """Read HOST, HOST:PORT, IPV6 or [IPV6]:PORT. Raises TargetError."""
        with suppress(ValueError):
            return cls(str(ipaddress.IPv6Address(text)))
        with suppress(ValueError):
            if found := re.fullmatch(r"(?:\[(.+)\]|(\w[\w.-]*))(?::(\d+))?", text):
                host = found[2].encode("idna").decode() if found[2] else str(ipaddress.IPv6Address(found[1]))
                if 0 < (port := int(found[3] or MASTER_PORT)) < 1 << 16:
                    return cls(host, port)
        raise TargetError(f"{text!r} is not the address of a master; write HOST, HOST:PORT or [IPV6]:PORT")

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def worker_command(bind_host: str, port: int) -> str:
    """Return the shell command that joins a master on this machine."""
    host = socket.gethostname() if bind_host in EVERY_INTERFACE else bind_host.strip("[]")
    return shell_command(["swarmproof", "worker", str(MasterAddress(host, port))])
