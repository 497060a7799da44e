"""Words the line that says where the load goes. The supervisor uses it too, so it must not import Locust."""

import re
from collections.abc import Mapping
from typing import Final

from swarmproof.core.redaction import HIDDEN, redact

#: Also the name is hidden, since it may be a token.
_LOGIN: Final = re.compile(r"(^|(?<=://))[^/\s]+@")


def describe_hosts(hosts: Mapping[str, str], source: str = "") -> str:
    """`hosts` has the host of each user class that has one. `source` is the file or variable that has set them."""
    classes: dict[str, list[str]] = {}
    for name, host in hosts.items():
        classes.setdefault(_LOGIN.sub(f"{HIDDEN}@", redact(host)), []).append(name)
    if len(classes) > 1:
        line = "; ".join(f"{host} for {', '.join(names)}" for host, names in classes.items())
    else:
        line = next(iter(classes), "none is set")
    return f"{line} (from {source}; --host replaces it)" if source else line
