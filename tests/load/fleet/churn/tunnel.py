"""`tunnel.py MASTER_PORT`: prints a port that leads to the master.

After SIGUSR1 its connections discard their data. SIGUSR2 closes the workers' ends, and leaves the master's open.
"""

import asyncio
import signal
import sys
from contextlib import suppress

near_ends: list[asyncio.StreamWriter] = []
broken: set[asyncio.StreamWriter] = set()


async def carry(reader: asyncio.StreamReader, near: asyncio.StreamWriter) -> None:
    async def copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while data := await source.read(1 << 16):
                if near not in broken:
                    sink.write(data)
        if near not in broken:
            sink.close()

    with suppress(OSError):
        back, far = await asyncio.open_connection("127.0.0.1", int(sys.argv[1]))
        near_ends.append(near)
        await asyncio.gather(copy(reader, far), copy(back, near))
    near.close()


async def main() -> None:
    loop = asyncio.get_running_loop()
    loop.add_signal_handler(signal.SIGUSR1, lambda: broken.update(near_ends))
    loop.add_signal_handler(signal.SIGUSR2, lambda: [near.close() for near in broken])
    server = await asyncio.start_server(carry, "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
