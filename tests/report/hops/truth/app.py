"""A WSGI application that logs when each call was sent, begun and answered."""

import os
import time

LOG = os.open(os.environ["CALLS_LOG"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)


def application(environ, start_response):
    begun_s, sent = time.time(), environ["QUERY_STRING"].removeprefix("sent=")
    environ["wsgi.input"].read()
    if sent:
        if not os.path.exists(os.environ["RELIEF"]):
            time.sleep(float(os.environ["WORK_S"]))
        os.write(LOG, f"{sent} {begun_s} {time.time()}\n".encode())
    start_response("200 OK", [("Content-Length", "2")])
    return [b"ok"]
