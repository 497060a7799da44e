"""A channel against a WebSocket server with TLS that echoes, as `exec` of `cat` would."""

import asyncio
import random
import ssl
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import websocket
from websockets.asyncio.server import serve

from swarmproof.targets.kubernetes_api import ApiUnreachable, Channel
from tests.support.certificates import make_certificates


@pytest.fixture
def channel(tmp_path: Path) -> Iterator[Channel]:
    files = make_certificates(tmp_path)
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(files.server_cert, files.server_key)

    async def echo(connection) -> None:
        async for message in connection:
            await connection.send(message)

    async def listen():
        return await serve(echo, "127.0.0.1", 0, ssl=tls, compression=None)

    loop = asyncio.new_event_loop()
    server = loop.run_until_complete(listen())
    thread = threading.Thread(target=loop.run_until_complete, args=(server.wait_closed(),))
    thread.start()
    url = f"wss://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    opened = Channel(websocket.create_connection(url, sslopt={"ca_certs": str(files.ca)}, http_no_proxy=["*"]))
    yield opened
    opened.close()
    loop.call_soon_threadsafe(server.close)
    thread.join()
    loop.close()


def test_one_thread_sends_more_than_the_buffers_hold_while_another_receives(channel: Channel) -> None:
    rng = random.Random(1)
    messages = [rng.randbytes(rng.choice([1, 100, 40_000])) for _ in range(1000)]
    sent, received = b"".join(messages), bytearray()
    channel.set_timeout(60)
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(lambda: [channel.send(message) for message in messages])
        while len(received) < len(sent):
            received += channel.receive()[1]
        sending.result()
    assert received == sent


def test_a_wait_ends_with_its_timeout_or_the_close(channel: Channel) -> None:
    channel.set_timeout(0.05)
    with pytest.raises(TimeoutError):
        channel.receive()
    channel.set_timeout(None)
    threading.Timer(0.05, channel.close).start()
    assert channel.receive() is None
    with pytest.raises(ApiUnreachable):
        channel.send(b"late")
