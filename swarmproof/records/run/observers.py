"""How a link recognizes the connections of readers, listeners and invariants, which faults spare and which are no load.

They come from an address of their own. Servers may admit only 127.0.0.1, so it is used only towards a link's port.

Another port would need rewritten URLs, and a header would serve only HTTP.
"""

import contextlib
from collections.abc import Iterable
from pathlib import Path
from typing import Final

OBSERVER_HOST: Final = "127.83.80.79"
_PORTS: Final = "links/ports"


def write_link_ports(nodes_dir: Path, ports: Iterable[int]) -> None:
    """Add these to the loopback ports on which links listen."""
    with contextlib.suppress(OSError), (nodes_dir / _PORTS).open("a", encoding="ascii") as file:
        file.write("".join(f"{port}\n" for port in ports))


def read_link_ports(nodes_dir: Path) -> set[int]:
    try:
        return set(map(int, (nodes_dir / _PORTS).read_text("ascii").split()))
    except OSError, ValueError:
        return set()
