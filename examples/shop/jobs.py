"""Shipping. `celery -A jobs worker` runs the jobs, and `python jobs.py` relays them from the outbox."""

import logging
import os
import time

import kombu.exceptions
import psycopg
from celery import Celery

from database import query

# An outbox row stays until its job is done, so a job that Redis or a worker loses is sent again.
CLAIM_DUE = "update outbox set send_at = now() + interval '3 seconds' where send_at <= now() returning order_id"
SHIP = """
with done as (delete from outbox where order_id = %(id)s)
insert into shipments values (%(id)s) on conflict do nothing
"""

app = Celery("jobs", broker=os.environ["REDIS_URL"])


@app.task(name="ship")  # type: ignore[untyped-decorator]
def ship(order_id: int) -> None:
    query(SHIP, id=order_id)


def relay() -> None:
    print("relay ready", flush=True)
    while True:
        try:
            for order_id in query(CLAIM_DUE):
                ship.delay(order_id)
        except (psycopg.OperationalError, kombu.exceptions.OperationalError) as error:
            logging.warning("will retry: %s", error)
        time.sleep(0.2)


if __name__ == "__main__":
    relay()
