"""A target that saves the shop's tables on SIGTERM: after the final reads, and before PostgreSQL is stopped."""

import json
import signal
import sys
from pathlib import Path

import psycopg

TABLES = """
select json_build_object(
    'orders', array(select json_build_array(id, ref) from orders),
    'shipments', array(select order_id from shipments),
    'units', (select units from stock))
"""

if __name__ == "__main__":
    url, output = sys.argv[1:]
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    print("waiting", flush=True)
    signal.sigwait({signal.SIGTERM})
    with psycopg.connect(url) as connection:
        Path(output).write_text(json.dumps(connection.execute(TABLES).fetchone()[0]))
