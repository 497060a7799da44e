"""Drives one F00D client without a Locust run and prints what its metrics say, as JSON.

Arguments: port, toggles, attempts, and optionally a device id. With a metrics port as fifth argument the metrics are
served there (`metrics at PORT` is the first line) until stdin ends.
"""

import json
import sys
import time
from argparse import Namespace

from gevent.fileobject import FileObject
from locust.env import Environment  # first: it patches

from swarmproof.users.f00d.metrics import registry, samples
from swarmproof.users.f00d.report import MetricsServer
from swarmproof.users.f00d.user import F00DUser


class Device(F00DUser):
    pass


port, toggles, attempts = (int(argument) for argument in sys.argv[1:4])
environment = Environment(
    user_classes=[Device], host=f"f00d://127.0.0.1:{port}", parsed_options=Namespace(attempts=attempts)
)
environment.create_local_runner()
samples.collect = True
user = Device(environment)
if len(sys.argv) > 4:
    user.device_id = sys.argv[4]
    user.client = user._make_client(user.target(environment))
if len(sys.argv) > 5:
    print("metrics at", MetricsServer(int(sys.argv[5])).port, flush=True)
began_at = time.time()
outcomes = [user.toggle() for _ in range(toggles)]
user.client.close()
values = {}
for metric in registry.collect():
    for sample in metric.samples:
        if not sample.name.endswith(("_created", "_bucket")):
            labels = [value for name, value in sorted(sample.labels.items()) if name != "device_id"]
            values["|".join([sample.name, *labels])] = sample.value
result = {"outcomes": outcomes, "samples": values, "happy_ms": samples.take().kept, "began_at": began_at}
print(json.dumps(result), flush=True)
if len(sys.argv) > 5:
    FileObject(sys.stdin.fileno(), "rb").read()  # cooperative: the metrics are served meanwhile
