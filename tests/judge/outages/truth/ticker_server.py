"""`ticker_server.py PORT LOG DEAF` pushes ticks and pings as JSON-RPC lines, and logs each tick with its user.

After a restart, the first DEAF users get only their pings.
"""

import asyncio
import json
import sys
import time
from pathlib import Path


async def main(port, log, deaf):
    async def serve(reader, writer):
        def send(**message):
            writer.write(json.dumps({"jsonrpc": "2.0", **message}).encode() + b"\n")

        if line := await reader.readline():
            request = json.loads(line)
            (user,) = request["params"]
            send(id=request["id"], result=True)
            while not (writer.is_closing() or reader.at_eof()):
                send(method="ping", params=[])
                if user >= deaf:
                    send(method="tick", params=[])
                    print(user, time.monotonic(), file=log, flush=True)
                await asyncio.sleep(0.2)
        writer.close()

    await (await asyncio.start_server(serve, "127.0.0.1", port)).serve_forever()


if __name__ == "__main__":
    path = Path(sys.argv[2])
    was_restarted = path.exists()
    with path.open("a") as file:
        asyncio.run(main(int(sys.argv[1]), file, int(sys.argv[3]) * was_restarted))
