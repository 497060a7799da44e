"""What the kernel shows of a local process: its signal masks, descendants and listening sockets."""

from contextlib import suppress
from pathlib import Path
from signal import Signals

import psutil

from swarmproof.targets.runtime.node import Child, Delivery

# The terminal stop signals too: the kernel discards them for the leader of a session without a terminal.
_IGNORED_BY_DEFAULT = ("SIGTSTP", "SIGTTIN", "SIGTTOU", "SIGCHLD", "SIGCONT", "SIGURG", "SIGWINCH")


def delivery_of(pid: int, number: Signals) -> Delivery:
    """What became of a signal that was just sent to this process."""
    try:
        lines = Path(f"/proc/{pid}/status").read_text(errors="replace").splitlines()
        fields = {name: value for name, _, value in (line.partition(":") for line in lines)}
        pending, blocked, ignored, caught = (
            int(fields[mask], 16) >> (number - 1) & 1 for mask in ("ShdPnd", "SigBlk", "SigIgn", "SigCgt")
        )
    except OSError, KeyError:
        return Delivery.UNKNOWN
    if pending:
        return Delivery.PENDING
    if blocked or caught:  # a blocked signal that is no longer pending was read with sigwait or signalfd
        return Delivery.RECEIVED
    return Delivery.IGNORED if ignored or number.name in _IGNORED_BY_DEFAULT else Delivery.RECEIVED


def family_of(pid: int) -> list[Child]:
    """This process first, then its living descendants."""
    found = []
    with suppress(psutil.Error):
        main = psutil.Process(pid)
        for process in (main, *main.children(recursive=True)):
            with suppress(psutil.Error):
                if process.status() != psutil.STATUS_ZOMBIE:
                    found.append(Child(process.pid, process.ppid(), " ".join(process.cmdline()).strip()))
    return found


def kill_descendant(pid: int, descendant: int) -> bool:
    """SIGKILL, if it is still a descendant of `pid`. psutil guards against a reused process id."""
    with suppress(psutil.Error):
        for process in psutil.Process(pid).children(recursive=True):
            if process.pid == descendant and process.status() != psutil.STATUS_ZOMBIE:
                process.kill()
                return True
    return False


def listening_addresses(pids: list[int]) -> list[str]:
    """Return the TCP addresses on which these processes listen, as far as the system shows them."""
    addresses: set[tuple[str, int]] = set()
    for pid in pids:
        with suppress(psutil.Error):
            sockets = psutil.Process(pid).net_connections("tcp")
            addresses.update(sock.laddr for sock in sockets if sock.status == psutil.CONN_LISTEN)
    return [f"[{host}]:{port}" if ":" in host else f"{host}:{port}" for host, port in sorted(addresses)]
