"""The kernel's side of the hub: namespaces, devices, routes, and the rules that send packets on the detour.

node: eth0 == nodeN :hub: detour == detour-end (packet socket)
"""

import array
import ctypes
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

lazy from pyroute2 import IPRoute

from swarmproof.targets.network.namespaces.detour import DEVICE, ETH_P_IP, MAC
from swarmproof.targets.network.namespaces.entering import require_entered

#: 198.18.0.0/15 is reserved for benchmarks (RFC 2544).
SUBNET = "198.18.0"
HUB_ADDRESS = f"{SUBNET}.254"
CLONE_NEWNET = 0x40000000
IFF_UP, IFF_NOARP = 0x01, 0x80
SIOCETHTOOL, ETHTOOL_STXCSUM = 0x8946, 0x17
DETOUR_TABLE, LOCAL_TABLE = 100, 255
DETOUR_PRIORITY, LOCAL_PRIORITY = 10, 20
_HUB_SETTINGS = {
    "ip_forward": 1,
    # Packets return from the detour on another device than their source's, some with the hub's own address.
    "conf/all/rp_filter": 0,
    "conf/default/rp_filter": 0,
    "conf/all/accept_local": 1,
    # The kernel does not forward a packet that it has already matched to a local socket.
    "ip_early_demux": 0,
    # Every attempt to reach an outside address fails at once.
    "icmp_ratelimit": 0,
}


def _call(function: str, *arguments: int) -> None:
    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}")


def _current_namespace() -> int:
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


@contextmanager
def visiting(namespace: int | None) -> Iterator[None]:
    """Move this thread into a network namespace, or into a new one for None."""
    previous = _current_namespace()
    try:
        if namespace is None:
            _call("unshare", CLONE_NEWNET)
        else:
            _call("setns", namespace, CLONE_NEWNET)
        try:
            yield
        finally:
            _call("setns", previous, CLONE_NEWNET)
    finally:
        os.close(previous)


def _netlink() -> Any:
    require_entered()
    return IPRoute(groups=0)


def _bring_up(netlink: Any, device: str) -> int:
    index = socket.if_nametoindex(device)
    netlink.link("set", index=index, flags=IFF_UP | IFF_NOARP, change=IFF_UP | IFF_NOARP)
    return index


def _device_of(address: str) -> str:
    return "lo" if address == HUB_ADDRESS else f"node{address.rpartition('.')[2]}"


class Router:
    """For one thread, which has no running event loop. Errors: OSError, and those of pyroute2."""

    def __init__(self) -> None:
        hub = self._hub = _netlink()
        for key, value in _HUB_SETTINGS.items():
            Path("/proc/sys/net/ipv4", key).write_text(str(value))
        hub.addr("add", index=1, address=HUB_ADDRESS, prefixlen=32)
        # Local delivery comes first by default, which would exempt packets for the clients.
        if LOCAL_PRIORITY not in [rule.get("FRA_PRIORITY") for rule in hub.get_rules(family=socket.AF_INET)]:
            hub.rule("add", table=LOCAL_TABLE, priority=LOCAL_PRIORITY)
            hub.rule("del", table=LOCAL_TABLE, priority=0)
        hub.link("add", ifname="detour", kind="veth", address=MAC.hex(":"), peer=DEVICE)
        _bring_up(hub, DEVICE)
        hub.route("add", dst=f"{SUBNET}.0/24", oif=_bring_up(hub, "detour"), scope="link", table=DETOUR_TABLE)
        self._devices = ["detour"]

    def open_detour(self) -> socket.socket:
        import fcntl

        wire = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, 0)
        wire.bind((DEVICE, ETH_P_IP))
        # Without checksum offload, packets arrive complete and no larger than the MTU.
        setting = array.array("I", [ETHTOOL_STXCSUM, 0])
        fcntl.ioctl(wire, SIOCETHTOOL, struct.pack("16sP16x", b"detour", setting.buffer_info()[0]))
        return wire

    def add_node(self, address: str) -> int:
        """Returns a descriptor of the new namespace, which keeps it alive."""
        with visiting(None):
            namespace = _current_namespace()
        device, peer = _device_of(address), {"ifname": "eth0", "address": MAC.hex(":"), "net_ns_fd": namespace}
        self._hub.link("add", ifname=device, kind="veth", address=MAC.hex(":"), peer=peer)
        self._devices.append(device)
        self._hub.route("add", dst=f"{address}/32", oif=_bring_up(self._hub, device), scope="link")
        with visiting(namespace), _netlink() as node:
            node.link("set", index=1, state="up")
            index = _bring_up(node, "eth0")
            node.addr("add", index=index, address=address, prefixlen=32)
            # One gateway for all peers, because all namespaces of a machine share the limit on neighbours.
            node.route("add", dst=f"{HUB_ADDRESS}/32", oif=index, scope="link")
            node.route("add", dst="0.0.0.0/0", gateway=HUB_ADDRESS)
        return namespace

    def divert(self, source: str, destination: str, wanted: bool) -> None:
        match = {"iifname": _device_of(source), "dst": destination, "dst_len": 32}
        self._hub.rule("add" if wanted else "del", table=DETOUR_TABLE, priority=DETOUR_PRIORITY, **match)

    def close(self) -> None:
        """Restore the namespace, so that another hub can use it. No route may be diverted."""
        with self._hub as hub:
            for device in self._devices:
                hub.link("del", index=socket.if_nametoindex(device))
            hub.addr("del", index=1, address=HUB_ADDRESS, prefixlen=32)
