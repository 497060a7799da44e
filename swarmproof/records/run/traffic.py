"""``traffic.json``: where each process of a run listened, and who exchanged data with whom during the load.

An address is `host:port` with a numeric host, or `unix:PATH`. Times are the supervisor's monotonic clock.
"""

import ipaddress
import json
import re
from dataclasses import asdict, dataclass, field
from functools import lru_cache
from typing import Any, Final, NamedTuple

from swarmproof.records.run_directory import RunDirectory, RunDirectoryError, write_atomically
from swarmproof.records.storage.formats import TRAFFIC_FORMAT

TRAFFIC_JSON: Final = TRAFFIC_FORMAT.files

#: Callers that are no members.
LOAD: Final = "(load)"
#: A process that the run did not start, or a connection that ended before its owner was seen.
UNIDENTIFIED: Final = "(unidentified)"

UNIX: Final = "unix:"

#: Ways in which a member can get requests that the socket tables do not show.
BY_UDP: Final = "udp"
BY_UNIX_SOCKET: Final = "unix"
#: Its port belongs to a process that cannot be inspected, as with `sudo` or `docker run`.
BY_OTHER_PROCESS: Final = "process"
#: It is a container, or on another machine.
NOT_LOCAL: Final = "not local"


class Burst(NamedTuple):
    """Data segments in one direction, the last of them at `at_ns`, and how many connections carried their first."""

    at_ns: int
    segments: int
    connections: int


@dataclass(slots=True)
class Flow:
    """All connections of one caller to one address."""

    caller: str
    address: str
    sent: list[Burst] = field(default_factory=list)
    received: list[Burst] = field(default_factory=list)


@dataclass(slots=True)
class Listener:
    """One member of a target. `addresses` include those of the link proxies in front of it."""

    name: str
    target: str
    addresses: list[str] = field(default_factory=list)
    hidden: list[str] = field(default_factory=list)


@dataclass(slots=True)
class Traffic:
    from_ns: int
    to_ns: int
    members: list[Listener]
    flows: list[Flow] = field(default_factory=list)
    #: Why the socket tables could not be read; "" if they could.
    unobserved: str = ""
    #: This machine's addresses besides loopback.
    local_hosts: list[str] = field(default_factory=list)
    #: Where other programs listen with the port number of a member.
    other_listeners: list[str] = field(default_factory=list)
    #: The last time at which the kernel dropped reports of closed connections.
    overflow_ns: int = 0
    load_uses_udp: bool = False
    #: When the script's setups began, after which the members were no longer idle; 0 if it has none.
    setup_ns: int = 0


@lru_cache(maxsize=1024)
def address_of(host: str, port: int) -> str:
    """One spelling for each address: an IPv4 address that is mapped into IPv6 is written as IPv4."""
    try:
        number = ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return f"{'127.0.0.1' if host in ('', 'localhost') else host}:{port}"
    number = getattr(number, "ipv4_mapped", None) or number
    return f"[{number}]:{port}" if number.version == 6 else f"{number}:{port}"


def host_and_port(address: str) -> tuple[str, str]:
    host, _, port = address.rpartition(":")
    return host.strip("[]"), port


def addresses_in_host(host: str) -> set[str]:
    """Return each `host:port` of a text such as `kv://user:secret@n1:9001,n2:9002/path`. One may lack its port."""
    listed = re.split("[/?#]", host.partition("://")[2] or host, maxsplit=1)[0]
    if host.count("@") > listed.count("@"):  # a password may contain the characters that end the list
        return set()
    pairs = ((address, *host_and_port(address)) for address in listed.rpartition("@")[2].split(",") if address)
    return {address_of(name, int(port)) if port.isdecimal() else address for address, name, port in pairs}


def write_traffic(run: RunDirectory, traffic: Traffic) -> None:
    write_atomically(run.file(TRAFFIC_JSON), json.dumps(TRAFFIC_FORMAT.stamp(asdict(traffic))) + "\n")


def read_traffic(run: RunDirectory) -> Traffic | None:
    """None for a run without the file, such as one of an earlier release. Errors: RunDirectoryError."""
    found = run.read_json(TRAFFIC_JSON)
    if found is None:
        return None
    TRAFFIC_FORMAT.check(found, run.file(TRAFFIC_JSON))
    try:
        return Traffic(
            int(found["from_ns"]),
            int(found["to_ns"]),
            [
                Listener(str(one["name"]), str(one["target"]), _texts(one["addresses"]), _texts(one["hidden"]))
                for one in found["members"]
            ],
            [
                Flow(str(one["caller"]), str(one["address"]), _bursts(one["sent"]), _bursts(one["received"]))
                for one in found["flows"]
            ],
            str(found["unobserved"]),
            _texts(found["local_hosts"]),
            _texts(found["other_listeners"]),
            int(found["overflow_ns"]),
            bool(found["load_uses_udp"]),
            int(found.get("setup_ns", 0)),
        )
    except (KeyError, TypeError, ValueError, OverflowError) as error:
        raise RunDirectoryError(f"{run.file(TRAFFIC_JSON)} is damaged: {error!r}") from error


def _texts(values: Any) -> list[str]:
    return [str(value) for value in values]


def _bursts(rows: Any) -> list[Burst]:
    return [Burst(*map(int, row)) for row in rows]
