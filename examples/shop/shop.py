"""A shop that sells one item: `gunicorn shop:app`. README.md describes the settings."""

import os
import time

import psycopg
from flask import Flask, abort, request

from database import query


def choice(name: str, default: str, *others: str) -> str:
    value = os.environ.get(name, default)
    if value not in (default, *others):
        raise ValueError(f"{name} must be one of {(default, *others)}, not {value!r}")
    return value


IDEMPOTENCY_KEYS = choice("IDEMPOTENCY_KEYS", "on", "off") == "on"
SHIPPING = choice("SHIPPING", "off", "direct", "outbox")
PAYMENT_SECONDS = float(os.environ.get("PAYMENT_SECONDS", "0"))
MAX_QUEUE_SECONDS = float(os.environ.get("MAX_QUEUE_SECONDS", "inf"))

if SHIPPING == "direct":  # the only mode in which the web process needs Redis
    from jobs import ship

# One statement, so the order, the stock and the outbox change together or not at all.
PLACE_ORDER = """
with placed as (
    insert into orders (ref, idempotency_key) values (%(ref)s, %(key)s) on conflict do nothing returning id
), taken as (
    update stock set units = units - 1 from placed
), queued as (
    insert into outbox (order_id) select id from placed where %(outbox)s
)
select id from placed
"""

app = Flask(__name__)


@app.before_request
def shed_load() -> None:
    """Spend no time on a request whose client is about to give up. nginx sets the header."""
    received = request.headers.get("X-Request-Start", type=float)
    if received and time.time() - received > MAX_QUEUE_SECONDS:
        abort(503)


@app.post("/orders")
def place_order() -> tuple[dict[str, str], int]:
    ref = request.get_json()["ref"]
    key = request.headers.get("Idempotency-Key") if IDEMPOTENCY_KEYS else None
    time.sleep(PAYMENT_SECONDS)  # stands for a call to a payment provider
    placed = query(PLACE_ORDER, ref=ref, key=key, outbox=SHIPPING == "outbox")
    if placed and SHIPPING == "direct":
        ship.delay(placed[0])
    return {"ref": ref}, 201


@app.get("/orders")
def orders() -> list[str]:
    return query("select ref from orders")


@app.get("/shipments")
def shipments() -> list[str]:
    return query("select ref from shipments join orders on id = order_id")


@app.get("/stock")
def stock() -> dict[str, int]:
    units, sold = query("select array[units, (select count(*) from orders)] from stock")[0]
    return {"units": units, "sold": sold}


@app.get("/health")
def health() -> str:
    return "ok"


@app.errorhandler(psycopg.OperationalError)
def database_unavailable(error: psycopg.OperationalError) -> tuple[str, int]:
    app.logger.error("database unavailable: %s", error)
    return "database unavailable", 503
