"""A WSGI application whose instances take the times in `TIMES_S`."""

import os
import time

TIME_S = float(os.environ["TIMES_S"].split()[int(os.environ["INSTANCE"]) - 1])


def application(environ, start_response):
    time.sleep(TIME_S)
    start_response("200 OK", [("Content-Length", "2")])
    return [b"ok"]
