"""Plans that deploy new versions of an application."""

import sys

APP = f"{sys.executable} -S versioned_app.py"
#: More than the users send in a second, so that a whole second of successes precedes the fault.
AFTER_BASELINE = "after_operations = 100"


def plan(
    fault, *, run_time="60s", kind="rolling-restart", target="app", urls="{app.urls}", more="", when=AFTER_BASELINE
):
    return f"""
[[target]]
kind = "command"
name = "app"
instances = 2
command = "{APP} serve {{port}} ."
ready = "http://127.0.0.1:{{port}}/"

[load]
locustfile = "locustfile.py"
host = "{{app1.url}}"
env = {{ URLS = "{urls}" }}
users = 2
run_time = "{run_time}"

[[fault]]
kind = "{kind}"
target = "{target}"
{when}
{fault}
{more}
"""
