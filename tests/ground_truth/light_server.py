"""A sound HTTP server that needs little CPU time: `light_server.py PORT KIND`. It shares no code with the product."""

import asyncio
import contextlib
import random
import sys
import time

KINDS = ("quick", "computing", "varied", "mixed", "queue", "cache", "warming")
BEGAN_S = time.monotonic()
workers = asyncio.Semaphore(4)
cached: set[int] = set()


async def work(kind: str) -> None:
    if kind == "computing":
        until_s = time.process_time() + 0.003
        while time.process_time() < until_s:
            pass
    elif kind == "varied":
        await asyncio.sleep(0.03 * random.lognormvariate(0, 0.8))
    elif kind == "mixed":
        await asyncio.sleep(0.2 if random.random() < 0.3 else 0.002)
    elif kind == "queue":
        async with workers:
            await asyncio.sleep(0.1)
    elif kind == "cache" and (key := random.randrange(20)) not in cached:
        await asyncio.sleep(0.2)
        cached.add(key)
    elif kind == "warming":
        await asyncio.sleep(0.2 if time.monotonic() < BEGAN_S + 4 else 0.01)


async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with contextlib.closing(writer), contextlib.suppress(OSError, asyncio.IncompleteReadError):
        while await reader.readuntil(b"\r\n\r\n"):
            await work(sys.argv[2])
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")


async def main() -> None:
    server = await asyncio.start_server(answer, "127.0.0.1", int(sys.argv[1]), backlog=1024)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
