"""The process that stays in the machine's network and copies TCP and UDP traffic from one namespace to another.

    python -I -S relay.py ORDERS_FD SOCKETS_FD

A socket belongs to the namespace in which it was created, so the supervisor passes in those of the private network.
The relay's own sockets only use loopback. It exits when the supervisor's end of ORDERS closes.
"""

import asyncio
import contextlib
import json
import os
import socket
import struct
import sys
from collections.abc import Coroutine
from typing import Final

_LOOPBACK: Final = "127.0.0.1"
_CHUNK: Final = 64 * 1024
_RETRY_S: Final = 0.1
#: For each forwarded UDP port. Beyond that, the sender that has been silent longest gets no more replies.
MAX_SENDERS: Final = 512


def open_listener(kind: int, port: int) -> socket.socket:
    """On the loopback interface of this thread's namespace. Errors: OSError."""
    if kind == socket.SOCK_STREAM:
        return socket.create_server((_LOOPBACK, port), backlog=socket.SOMAXCONN)
    with socket.socket(type=kind) as listener:
        listener.bind((_LOOPBACK, port))
        return listener.dup()


def _return_datagram(server: socket.socket, listener: socket.socket, sender: tuple[str, int]) -> None:
    with contextlib.suppress(OSError):
        listener.sendto(server.recv(_CHUNK), sender)


class Relay:
    def __init__(self, orders: socket.socket, sockets: socket.socket) -> None:
        self._orders, self._sockets = orders, sockets
        self._loop = asyncio.new_event_loop()
        self._tasks: set[asyncio.Task[None]] = set()
        self._asking = asyncio.Lock()

    def run(self) -> None:
        self._loop.add_reader(self._orders, self._take_order)
        self._loop.run_forever()

    def _take_order(self) -> None:
        """An order brings its listener, or names a port of the machine. The reply is the port, or 0 if it is in use."""
        try:
            message, passed, _, _ = socket.recv_fds(self._orders, 1024, 1)
        except OSError:
            os._exit(0)
        if not message:
            os._exit(0)
        kind, listen, host, port = json.loads(message)
        try:
            listener = socket.socket(fileno=passed[0]) if listen is None else open_listener(kind, listen)
        except OSError, IndexError:
            self._orders.send(b"0")
            return
        listener.setblocking(False)
        serve = self._accept if kind == socket.SOCK_STREAM else self._forward_datagrams
        self._spawn(serve(listener, host, port))
        self._orders.send(b"%d" % listener.getsockname()[1])

    def _spawn(self, work: Coroutine[None, None, None]) -> None:
        task = self._loop.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _accept(self, listener: socket.socket, host: str | None, port: int) -> None:
        while True:
            try:
                client, _ = await self._loop.sock_accept(listener)
            except OSError:  # out of descriptors
                await asyncio.sleep(_RETRY_S)
            else:
                self._spawn(self._serve(client, host, port))

    async def _forward_datagrams(self, listener: socket.socket, host: str | None, port: int) -> None:
        """Each sender gets its own socket to the service, so that replies can be told apart."""
        servers: dict[tuple[str, int], socket.socket] = {}
        while True:
            await asyncio.sleep(0)
            with contextlib.suppress(OSError):  # the datagram is lost, as on any network
                data, sender = await self._loop.sock_recvfrom(listener, _CHUNK)
                if (server := servers.pop(sender, None)) is None:
                    if len(servers) >= MAX_SENDERS:
                        with servers.pop(next(iter(servers))) as oldest:
                            self._loop.remove_reader(oldest)
                    server = await self._socket_for(host, socket.SOCK_DGRAM)
                    server.setblocking(False)
                    server.connect((host or _LOOPBACK, port))
                    self._loop.add_reader(server, _return_datagram, server, listener, sender)
                servers[sender] = server
                server.send(data)

    async def _socket_for(self, host: str | None, kind: int) -> socket.socket:
        if not host:
            return socket.socket(type=kind)
        async with self._asking:
            answered = asyncio.Event()
            self._sockets.send(bytes([kind]))
            self._loop.add_reader(self._sockets, answered.set)
            await answered.wait()
            self._loop.remove_reader(self._sockets)
            _, passed, _, _ = socket.recv_fds(self._sockets, 1, 1)
        if not passed:
            raise ConnectionError
        return socket.socket(fileno=passed[0])

    async def _serve(self, client: socket.socket, host: str | None, port: int) -> None:
        """`host` is an address in the hub; None is the machine's loopback."""
        ends = [client]
        try:
            ends.append(server := await self._socket_for(host, socket.SOCK_STREAM))
            for end in ends:
                end.setblocking(False)
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await self._loop.sock_connect(server, (host or _LOOPBACK, port))
            async with asyncio.TaskGroup() as both:
                both.create_task(self._copy(client, server))
                both.create_task(self._copy(server, client))
        except* OSError:
            for end in ends:  # a reset, so that a failure does not look like the end of a reply
                with contextlib.suppress(OSError):
                    end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        finally:
            for end in ends:
                end.close()

    async def _copy(self, source: socket.socket, destination: socket.socket) -> None:
        while data := await self._loop.sock_recv(source, _CHUNK):
            await self._loop.sock_sendall(destination, data)
            await asyncio.sleep(0)  # neither call yields while data flows
        destination.shutdown(socket.SHUT_WR)


if __name__ == "__main__":
    import resource

    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    Relay(*(socket.socket(fileno=int(number)) for number in sys.argv[1:])).run()
