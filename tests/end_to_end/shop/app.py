"""A shop that stores orders in PostgreSQL and counts visits in Redis. It logs each visit's Redis time in its folder."""

import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg
import redis


class Shop(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if self.path == "/order":
            database.execute("INSERT INTO orders DEFAULT VALUES")
        elif self.path == "/visit":
            began = time.monotonic()
            cache.incr("visits")
            with Path(sys.argv[2], "visits").open("a") as log:
                log.write(f"{time.monotonic() - began}\n")
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()


if __name__ == "__main__":
    # No retries: both must be ready before the shop starts.
    database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
    database.execute("CREATE TABLE orders (id serial)")
    cache = redis.Redis.from_url(os.environ["REDIS_URL"])
    cache.ping()
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Shop).serve_forever()
