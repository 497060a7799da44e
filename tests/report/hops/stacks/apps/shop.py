"""A Flask application for gunicorn's sync workers, each of which keeps its connections."""

import os
import time

import psycopg
import redis
import requests
from flask import Flask

app = Flask(__name__)
database = psycopg.connect(dbname="postgres", autocommit=True, keepalives_idle=1)
cache = redis.Redis.from_url(os.environ["REDIS"], socket_keepalive=True)
partner = requests.Session()
os.write(2, b"worker loaded\n")


@app.get("/")
def order():
    cache.incr("visits")
    database.execute("SELECT count(*), pg_sleep(%s) FROM stock", [float(os.environ["QUERY_S"])])
    partner.get(os.environ["PARTNER"], timeout=30).raise_for_status()
    time.sleep(float(os.environ["WORK_S"]))
    return "ok"
