"""How the proxy's owner speaks with it: a Unix socket (mode 0600), one JSON line there, one JSON line back.

{"command": "open", "links": [{"name", "listen": [host, port], "upstream": [host, port], "framed", "rewrite",
                               "http", "outside"}]}                links with one port: see shared_port.py
{"command": "set", "links": {name: ["up:latency=50ms", ...]}}      replaces their toxics, all in one turn
{"command": "reset", "links": [name, ...]}                         resets the connections that are open
{"command": "counters"}
{"command": "rule", "owner": 1, "links": [name, ...], "text": "status=503", "seed": 7}      adds an HTTP rule
{"command": "rule-counts", "owner": 1, "end": false}               what it has done; `end` also removes it
{"command": "reachability", "links": [name, ...]}                  of links to services outside the run
"""

import contextlib
import json
import socket
from collections import Counter
from pathlib import Path
from typing import Any

from swarmproof.targets.network.outside import Outside
from swarmproof.targets.network.proxy.callers import Callers
from swarmproof.targets.network.proxy.link import Link
from swarmproof.targets.network.proxy.loop import READ, Loop
from swarmproof.targets.network.proxy.remote import Remote
from swarmproof.targets.network.proxy.shared_port import SharedPort
from swarmproof.targets.network.proxy.toxics import merge_toxics
from swarmproof.targets.network.proxy.toxics.http import ActiveRule, split_http
from swarmproof.targets.runtime.control import MAX_LINE_BYTES, may_speak
from swarmproof.targets.runtime.sockets import unix_sockets

MAX_LINKS = 1000
MAX_CALLERS = 16


class ControlPort:
    """Owns the links that it was asked to open. Errors: OSError when the socket cannot be made."""

    def __init__(self, loop: Loop, path: Path) -> None:
        self.links: dict[str, Link] = {}
        self._rules: dict[int, ActiveRule] = {}
        self._loop = loop
        self._path = path
        self._callers = Callers(path.parent.parent)
        self._buffers: dict[socket.socket, bytearray] = {}
        self._listener = unix_sockets.listen(path, MAX_CALLERS)
        self._listener.setblocking(False)
        loop.watch(self._listener, READ, self._accept)

    def close(self) -> None:
        for link in self.links.values():
            link.close()
        for caller in list(self._buffers):
            self._hang_up(caller)
        self._loop.forget(self._listener)
        self._listener.close()
        self._path.unlink(missing_ok=True)

    def answer(self, line: bytes) -> dict[str, Any]:
        """The reply to one line; what is wrong with it as {"error": sentence}."""
        try:
            request = json.loads(line)
            command, links = request.get("command"), request.get("links")
            if command == "open":
                return self._open(links)
            if command == "set":
                toxics = {self._link(name): merge_toxics(texts) for name, texts in links.items()}
                for link, chosen in toxics.items():
                    link.set_toxics(chosen)
                return {"set": len(toxics)}
            if command == "reset":
                return {"reset": sum(self._link(name).reset_all() for name in links)}
            if command == "counters":
                return {"counters": {name: link.counters() for name, link in self.links.items()}}
            if command == "rule":
                return self._add_rule(request["owner"], request["text"], request["seed"], links)
            if command == "rule-counts":
                return self._count_rule(request["owner"], ends=request["end"])
            if command == "reachability":
                return {"links": [remote.reachability for name in links if (remote := self._link(name).remote)]}
        except (ValueError, TypeError, KeyError, AttributeError, RecursionError) as error:
            return {"error": str(error) or type(error).__name__}
        return {"error": f"there is no command {command!r}"}

    def _add_rule(self, owner: int, text: str, seed: int, names: list[str]) -> dict[str, Any]:
        rule, links = split_http([text])[0], [self._link(name) for name in names]
        if rule is None:
            return {"error": f"{text!r} is not an HTTP rule"}
        if others := [link.name for link in links if not link.follows_http]:
            return {"error": f"the link {others[0]} does not carry HTTP"}
        self._rules[owner] = active = ActiveRule(rule, seed)
        for link in links:
            link.set_rules((active, *link.rules))  # as with other toxics, the latest comes first
        return {"set": len(links)}

    def _count_rule(self, owner: int, *, ends: bool) -> dict[str, Any]:
        active = self._rules.pop(owner) if ends else self._rules[owner]
        active.is_active = not ends
        for link in self.links.values():
            if ends and active in link.rules:
                link.set_rules([one for one in link.rules if one is not active])
        return {"counts": active.counts()}

    def _open(self, wanted: list[dict[str, Any]]) -> dict[str, Any]:
        if len(self.links) + len(wanted) > MAX_LINKS:
            return {"error": f"more than {MAX_LINKS} links"}
        opened: dict[str, list[Any]] = {}
        ports = Counter(tuple(entry["listen"]) for entry in wanted)
        shared: dict[tuple[Any, ...], SharedPort] = {}
        for entry in wanted:
            name, listen, upstream = str(entry["name"]), entry["listen"], entry["upstream"]
            if name in self.links:  # a second attempt with other ports
                self.links.pop(name).close()
            address, behind = (str(listen[0]), int(listen[1])), (str(upstream[0]), int(upstream[1]))
            try:
                port = shared.get(address)
                if port is None and ports[tuple(listen)] > 1:
                    port = shared[address] = SharedPort(self._loop, address, behind, self._callers)
                link = Link(
                    self._loop,
                    name,
                    port.listener if port else address,
                    behind,
                    framed=bool(entry.get("framed")),
                    follows_http=bool(entry.get("http")),
                    remote=Remote(self._loop, behind, Outside(*entry["outside"])) if entry.get("outside") else None,
                )
                if port is not None:
                    port.add(link)
            except OSError as error:
                return {"error": f"cannot listen on {listen[0]}:{listen[1]}: {error.strerror or error}"}
            if entry.get("rewrite"):
                old, new = map(bytes.fromhex, entry["rewrite"])
                link.up.rewrite = old, new
            self.links[name] = link
            opened[name] = list(link.address)
        return {"opened": opened}

    def _link(self, name: str) -> Link:
        if name not in self.links:
            raise ValueError(f"there is no link {name!r}")
        return self.links[name]

    # The socket.

    def _accept(self, mask: int) -> None:
        with contextlib.suppress(OSError):
            caller, _ = self._listener.accept()
            if len(self._buffers) >= MAX_CALLERS or not may_speak(caller):
                caller.close()
                return
            caller.settimeout(1.0)  # for sending replies; it is only read when it is ready
            self._buffers[caller] = bytearray()
            self._loop.watch(caller, READ, lambda _: self._read(caller))

    def _read(self, caller: socket.socket) -> None:
        buffer = self._buffers[caller]
        try:
            data = caller.recv(MAX_LINE_BYTES)
            buffer += data
            if not data or len(buffer) > MAX_LINE_BYTES:
                raise ConnectionError
            *lines, self._buffers[caller] = buffer.split(b"\n")
            for line in lines:
                caller.sendall(json.dumps(self.answer(bytes(line))).encode() + b"\n")
        except OSError:
            self._hang_up(caller)

    def _hang_up(self, caller: socket.socket) -> None:
        self._loop.forget(caller)
        del self._buffers[caller]
        caller.close()
