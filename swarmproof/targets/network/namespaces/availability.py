"""Whether this user may have network namespaces. A child tries it, since some systems refuse only a later step."""

import functools
import os
import socket
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Final

from swarmproof.targets.runtime.own_python import own_environment, own_program

_WITHIN_S: Final = 60.0
#: A kernel setting, the value that forbids namespaces, and one that allows them.
_SETTINGS: Final = (
    ("user.max_net_namespaces", "0", "1000"),
    ("user.max_user_namespaces", "0", "1000"),
    ("kernel.unprivileged_userns_clone", "0", "1"),
    ("kernel.apparmor_restrict_unprivileged_userns", "1", "0"),
)


@functools.cache
def why_unavailable() -> str | None:
    """What fails and what to enable; None if namespaces work."""
    if not sys.platform.startswith("linux"):
        return "they exist only on Linux; use a Linux virtual machine"
    try:
        trial = subprocess.run(
            own_program(__name__),
            env={**os.environ, **own_environment()},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=_WITHIN_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return f"creating one took more than {_WITHIN_S:g} s"
    if trial.returncode == 0:
        return None
    return trial.stderr.strip().rpartition("\n")[2] or f"the attempt to create one ended with code {trial.returncode}"


def remedy(*, is_root: bool, settings: Path = Path("/proc/sys")) -> str:
    for name, forbids, allows in _SETTINGS[:1] if is_root else _SETTINGS:
        with suppress(OSError):
            if (settings / name.replace(".", "/")).read_text().strip() == forbids:
                return f"allow them with `sudo sysctl {name}={allows}`"
    container = "a container must be started with `--privileged`"
    return container if is_root else f"run swarmproof with sudo; {container}"


def _try() -> str | None:
    from swarmproof.targets.network.namespaces.entering import enter

    advice = remedy(is_root=os.geteuid() == 0)  # a user namespace shows limits of its own
    try:
        enter()
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
        socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM).close()
    except OSError as error:
        return f"this system refuses them ({error.strerror or error}); {advice}"
    try:
        from pyroute2 import IPRoute, NetlinkError
    except ImportError:
        return "pyroute2 is not installed; install it with `pip install pyroute2`"
    try:
        with IPRoute() as netlink:
            netlink.link("add", ifname="near", kind="veth", peer="far")
            netlink.rule("add", iifname="near", table=100, priority=100)
    except (OSError, NetlinkError) as error:
        return f"the kernel lacks veth devices or policy routing {error}; try `sudo modprobe veth`"
    return None


if __name__ == "__main__":
    sys.exit(_try())
