"""An HTTP server that logs each request as a line of JSON. It shares no code with swarmproof.

    python server.py PORT LOG

A path that ends in /login sets a new cookie. /token returns a new number.
"""

import asyncio
import itertools
import json
import re
import sys
import time
from contextlib import closing, suppress
from functools import partial

numbers = itertools.count(1)


async def serve(log, reader, writer):
    connection = next(numbers)
    with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
        while True:
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            path, _, token = head.split()[1].partition("?")
            cookie = int(found[1]) if (found := re.search(r"session=(\d+)", head)) else None
            number = next(numbers)
            row = {"path": path, "token": token, "connection": connection, "cookie": cookie, "number": number}
            print(json.dumps(row | {"at_s": time.monotonic()}), file=log, flush=True)
            login = f"Set-Cookie: session={number}; Path=/\r\n" * path.endswith("/login")
            writer.write(f"HTTP/1.1 200 OK\r\n{login}Content-Length: {len(str(number))}\r\n\r\n{number}".encode())


async def main(port, log):
    server = await asyncio.start_server(partial(serve, log), "127.0.0.1", port, backlog=1024)
    await server.serve_forever()


if __name__ == "__main__":
    with open(sys.argv[2], "w") as file:
        asyncio.run(main(int(sys.argv[1]), file))
