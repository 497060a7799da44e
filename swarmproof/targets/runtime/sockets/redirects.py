"""Sends a process tree's connections for some ports of this machine to other ports, whichever library makes them.

A seccomp filter, which all descendants inherit, stops each system call that names a destination and notifies the
keeper (seccomp_unotify(2)). The keeper changes the address in the caller's memory and lets the call go on. Data never
passes through it, and all other destinations stay reachable. If the keeper dies, those calls fail.

The keeper loads this file by its path, so its top imports only the standard library.

A network namespace would need a relay in the measured path, cut the load off from other machines, and is forbidden to
ordinary users on Ubuntu. `LD_PRELOAD` misses static programs.
"""

import contextlib
import ctypes
import errno
import json
import os
import socket
import struct
import threading
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

#: JSON: a list of [protocol, first port, last port + 1].
CLOSED_VARIABLE: Final = "SWARMPROOF_CLOSED_PORTS"


class Redirect(NamedTuple):
    """Traffic for `port` of this machine goes to `to` on 127.0.0.1, or is refused if that is 0.

    `protocol` is "tcp" or "udp". `host` is an IP address or empty, and chooses among redirects of the same port.
    """

    protocol: str
    host: str
    port: int
    to: int


class _Calls(NamedTuple):
    architecture: int  # <linux/audit.h>
    seccomp: int
    connect: int
    sendto: int
    sendmsg: int
    sendmmsg: int


_CALLS: Final = {
    "x86_64": _Calls(0xC000003E, 317, 42, 44, 46, 307),
    "aarch64": _Calls(0xC00000B7, 277, 203, 206, 211, 269),
}
_IO_URING_SETUP, _FIRST_X32_CALL = 425, 0x40000000
_PR_SET_NO_NEW_PRIVS: Final = 38
_MSG_FASTOPEN: Final = 0x20000000
# <linux/seccomp.h>
_SET_MODE_FILTER, _SPEC_ALLOW, _NEW_LISTENER, _WAIT_KILLABLE_RECV = 1, 4, 8, 32
_ALLOW, _NOTIFY, _ERRNO = 0x7FFF0000, 0x7FC00000, 0x00050000
_RECEIVE, _SEND, _SET_FLAGS = 0xC0502100, 0xC0182101, 0x40082104
_CONTINUE = _SYNC_WAKE_UP = 1
_NOTIFICATION, _RESPONSE = struct.Struct("QIIiIQ6Q"), struct.Struct("QqiI")
# <linux/bpf_common.h>, and the offsets in struct seccomp_data
_LOAD, _IF_EQUAL, _IF_AT_LEAST, _IF_BITS, _RETURN = 0x20, 0x15, 0x35, 0x45, 0x06
_NUMBER, _ARCHITECTURE, _ARGUMENTS = 0, 4, 16
_MMSGHDR_BYTES, _MAX_MESSAGES = 64, 1024

_LOOPBACK: Final = bytes([127, 0, 0, 1])
_MAPPED: Final = bytes(10) + b"\xff\xff"
#: Where struct sockaddr_in and sockaddr_in6 have the IP address.
_HOST_FIELD: Final[dict[int, slice]] = {socket.AF_INET: slice(4, 8), socket.AF_INET6: slice(8, 24)}


class Redirector:
    """Creating it installs the filter in this process and its future children, for good. Errors: OSError.

    `local_hosts`: the addresses of this machine besides loopback.
    """

    def __init__(self, redirects: Iterable[Sequence[object]], local_hosts: Collection[str]) -> None:
        import fcntl

        self._by_port: dict[int, list[Redirect]] = {}
        for redirect in map(Redirect._make, redirects):
            self._by_port.setdefault(redirect.port, []).append(redirect)
        self._local = {_packed(host) for host in (*local_hosts, "0.0.0.0", "::", "::1")}
        if (machine := os.uname().machine) not in _CALLS or struct.calcsize("P") != 8:
            raise OSError(f"it needs a 64-bit Python on {' or '.join(_CALLS)}")
        self._calls = _CALLS[machine]
        has_udp = any(one.protocol == "udp" for some in self._by_port.values() for one in some)
        self._listener = _install(self._calls.seccomp, _program(self._calls, has_udp=has_udp))
        with contextlib.suppress(OSError):  # since Linux 6.6: hand the processor over instead of waking another
            fcntl.ioctl(self._listener, _SET_FLAGS, _SYNC_WAKE_UP)

    def start(self) -> None:
        """Answer in a thread until the process exits. Call it after the last fork."""
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self) -> None:
        import fcntl

        while True:
            notification = bytearray(_NOTIFICATION.size)
            with contextlib.suppress(OSError):  # the caller was interrupted, or has exited
                fcntl.ioctl(self._listener, _RECEIVE, notification)
                identity, pid, _, number, _, _, *arguments = _NOTIFICATION.unpack(notification)
                error = self._handle(pid, number, arguments)
                fcntl.ioctl(self._listener, _SEND, _RESPONSE.pack(identity, 0, -error, 0 if error else _CONTINUE))

    def _handle(self, pid: int, number: int, arguments: Sequence[int]) -> int:
        """The errno with which the call fails, or 0. A destination that cannot be examined is not allowed."""
        try:
            with open(f"/proc/{pid}/mem", "r+b", buffering=0) as file:
                memory = file.fileno()
                for pointer, size in self._destinations(memory, number, arguments):
                    address = bytearray(os.pread(memory, min(size, 28), pointer))
                    if self._rewrite(address, pid, arguments[0] & 0xFFFFFFFF):
                        os.pwrite(memory, address, pointer)
        except ConnectionRefusedError:
            return errno.ECONNREFUSED
        except OSError, OverflowError, struct.error:
            return errno.EACCES
        return 0

    def _destinations(self, memory: int, number: int, arguments: Sequence[int]) -> Iterator[tuple[int, int]]:
        """The pointer to each socket address of this call, and its size."""
        if number == self._calls.connect:
            yield arguments[1], arguments[2]
        elif number == self._calls.sendto:
            yield arguments[4], arguments[5]
        else:
            count = min(arguments[2] & 0xFFFFFFFF, _MAX_MESSAGES) if number == self._calls.sendmmsg else 1
            for index in range(count):
                pointer, size = struct.unpack("QI", os.pread(memory, 12, arguments[1] + index * _MMSGHDR_BYTES))
                if pointer:
                    yield pointer, size

    def _rewrite(self, address: bytearray, pid: int, descriptor: int) -> bool:
        """Whether it has changed the socket address. Errors: ConnectionRefusedError."""
        field = _HOST_FIELD.get(int.from_bytes(address[:2], "little"))
        if field is None or len(address) < field.stop:
            return False
        host, candidates = _unmapped(bytes(address[field])), self._by_port.get(int.from_bytes(address[2:4]))
        if not candidates or not (host in self._local or (len(host) == 4 and host[0] == _LOOPBACK[0])):
            return False
        is_udp = os.getxattr(f"/proc/{pid}/fd/{descriptor}", "system.sockprotoname").startswith(b"UDP")
        if not (candidates := [one for one in candidates if (one.protocol == "udp") == is_udp]):
            return False
        chosen = max(candidates, key=lambda one: (bool(one.host) and _packed(one.host) == host, bool(one.to)))
        if not chosen.to:
            raise ConnectionRefusedError
        address[2:4] = chosen.to.to_bytes(2)
        address[field] = (_MAPPED + _LOOPBACK)[field.start - field.stop :]
        return True


def local_hosts() -> list[str]:
    """The addresses of this machine's interfaces. Not for the keeper."""
    import psutil

    found = [one for addresses in psutil.net_if_addrs().values() for one in addresses]
    return [one.address for one in found if one.family in (socket.AF_INET, socket.AF_INET6)]


def close_listed_ports() -> None:
    """Go on in a child process, to which the ports in CLOSED_VARIABLE are closed. Errors: OSError."""
    if spans := json.loads(os.environ.pop(CLOSED_VARIABLE, "[]")):
        closed = [Redirect(protocol, "", port, 0) for protocol, *span in spans for port in range(*span)]
        redirector = Redirector(closed, local_hosts())
        if child := os.fork():
            redirector.start()
            os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) & 0xFF)


def _packed(host: str) -> bytes:
    return _unmapped(socket.inet_pton(socket.AF_INET6 if ":" in host else socket.AF_INET, host.partition("%")[0]))


def _unmapped(host: bytes) -> bytes:
    return host.removeprefix(_MAPPED)


def _program(calls: _Calls, *, has_udp: bool) -> bytes:
    """The filter. It cannot see whether sendmsg has an address, so that is stopped only where one could matter."""

    def statement(code: int, value: int, if_true: int = 0, if_false: int = 0) -> bytes:
        return struct.pack("HBBI", code, if_true, if_false, value)

    def when(test: int, value: int, *body: bytes) -> bytes:
        return statement(test, value, 0, len(b"".join(body)) // 8) + b"".join(body)

    def notify_if(offset: int, bits: int) -> bytes:
        return statement(_LOAD, _ARGUMENTS + offset) + when(_IF_BITS, bits, notify)

    allow, notify, absent = (statement(_RETURN, action) for action in (_ALLOW, _NOTIFY, _ERRNO | errno.ENOSYS))
    native = (
        statement(_LOAD, _NUMBER),
        when(_IF_AT_LEAST, _FIRST_X32_CALL, absent),
        when(_IF_EQUAL, _IO_URING_SETUP, absent),  # it connects without a system call; libraries fall back to epoll
        when(_IF_EQUAL, calls.connect, notify),
        when(_IF_EQUAL, calls.sendto, notify_if(4 * 8, 0xFFFFFFFF), notify_if(4 * 8 + 4, 0xFFFFFFFF), allow),
        when(_IF_EQUAL, calls.sendmsg, notify if has_udp else notify_if(2 * 8, _MSG_FASTOPEN), allow),
        when(_IF_EQUAL, calls.sendmmsg, notify if has_udp else notify_if(3 * 8, _MSG_FASTOPEN), allow),
        allow,
    )
    return statement(_LOAD, _ARCHITECTURE) + when(_IF_EQUAL, calls.architecture, *native) + absent


def _install(seccomp: int, program: bytes) -> int:
    """Returns the descriptor of the notifications. Errors: OSError."""
    libc = ctypes.CDLL(None, use_errno=True)
    code = ctypes.create_string_buffer(program, len(program))
    header = struct.pack("HP", len(program) // 8, ctypes.addressof(code))
    flags = _NEW_LISTENER | _SPEC_ALLOW
    for gives_up_privileges in (False, True):  # required without CAP_SYS_ADMIN; sudo then fails
        if gives_up_privileges:
            libc.prctl(_PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0)))
        for optional in (_WAIT_KILLABLE_RECV, 0):  # since Linux 5.19
            listener = int(libc.syscall(*map(ctypes.c_long, (seccomp, _SET_MODE_FILTER, flags | optional)), header))
            if listener >= 0:
                return listener
    raise OSError(f"the kernel refuses a seccomp listener: {os.strerror(ctypes.get_errno())}")
