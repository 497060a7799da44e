"""One PostgreSQL connection per thread. `python database.py` creates the tables."""

import os
import threading
from pathlib import Path
from typing import Any

import psycopg

_thread = threading.local()


def query(statement: str, **parameters: object) -> list[Any]:
    """Run a statement in its own transaction and return the first column."""
    if not hasattr(_thread, "connection") or _thread.connection.closed:
        _thread.connection = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True, connect_timeout=2)
    cursor = _thread.connection.execute(statement, parameters or None)
    return [row[0] for row in cursor] if cursor.description else []


if __name__ == "__main__":
    query(Path(__file__).with_name("schema.sql").read_text())
