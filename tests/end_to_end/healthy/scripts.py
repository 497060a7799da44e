"""The parts from which the cases' locustfiles are made."""

from textwrap import indent

IMPORTS = """\
import itertools, random, time
from locust import HttpUser, LoadTestShape, TaskSet, between, constant, task
import swarmproof
from swarmproof import Ledger, Load
"""


def method(signature: str, body: str) -> str:
    return f"def {signature}:\n{indent(body, '    ')}\n"


def task(name: str, body: str, weight: int = 1) -> str:
    return f"@task({weight})\n" + method(f"{name}(self)", body)


def user(body: str, *more: str, wait="between(0.15, 0.35)", base="HttpUser", name="Shopper", **load) -> str:
    """Return a user class whose main task, of weight 30, is `body`. Further keywords are those of its `Load`."""
    members = [f"wait_time = {wait}\n", task("browse", body, 30), *more]
    if load:
        members.insert(0, f"load = Load({', '.join(f'{key}={value!r}' for key, value in load.items())})\n")
    return f"class {name}({base}):\n{indent(''.join(members), '    ')}"


def get(path: str) -> str:
    return f"self.client.get({path!r})\n"


def item(among: int) -> str:
    return f'self.client.get(f"/item/{{random.randrange({among})}}", name="/item")'


def mails(within: str) -> str:
    """Return a ledger of orders, and a follower that must have a mail for each."""
    return (
        'orders = Ledger("orders", read=lambda client: client.get("/all").json(), complete=True)\n'
        f'Ledger("mails", follows=orders, within="{within}", read=lambda client: client.get("/mails").json(), '
        "complete=True)\n"
    )


def visit(pages: int) -> str:
    return f"for _ in range({pages}):\n    {PAGE}    time.sleep(0.5)"


PAGE = get("/page")
FAST = "swarmproof.FastHttpUser"
RPC = "swarmproof.JsonRpcUser"
LOG_IN = method("on_start(self)", 'self.client.post("/login")')
RENEW_SESSION = 'if "/login" in self.client.get("/account").url:\n    self.client.post("/login")'
SLOW_REPORT = task("report", get("/report?wait=4"))
ORDER_AND_LIST = 'self.client.post("/orders", json={"ref": "a"})\n' + get("/orders")
BUY = 'with orders.write() as ref:\n    self.client.post("/orders", json={"ref": ref})'
WAVES = """\
class Waves(LoadTestShape):
    def tick(self):
        seconds = self.get_run_time()
        return None if seconds > 20 else ([4, 10, 4, 10, 4][int(seconds // 4.01)], 20)
"""
SECTIONS = """\
class Section(TaskSet):
    @task(2)
    def read(self):
        self.client.get("/page")
    @task
    def leave(self):
        self.interrupt()
class Shopper(HttpUser):
    tasks = [Section]
"""
UNGUARDED = 'self.items = self.client.get("/page").json()["items"]'
GUARDED = 'if (reply := self.client.get("/page")).ok:\n    self.items = reply.json()["items"]'
GET_TOKEN = method("on_start(self)", 'self.token = self.client.post("/token").json()')
RENEW_TOKEN = """\
with self.client.get("/notes", headers={"Token": self.token}, catch_response=True) as reply:
    if reply.status_code == 400:
        reply.success()
if reply.status_code == 400:
    self.on_start()"""
ACCEPT_429 = """\
with self.client.get("/page", catch_response=True) as reply:
    if reply.status_code == 429:
        reply.success()"""
SKIP_ONE_IN_25 = "if next(turns) % 25:\n    " + PAGE
TURNS = "turns = itertools.count(1)\n"
#: It needs a little longer for an event than the shop does, so it falls behind.
READ_SLOWLY = """\
with self.client.get("/events", stream=True, catch_response=True) as reply:
    for _ in reply.iter_events():
        time.sleep(0.12)"""
SUBSCRIBE = method("on_connect(self)", 'self.client.call("subscribe", expect=True)')
READ_PUSHES_SLOWLY = 'for _ in self.client.pushes("tick", timeout=60):\n    time.sleep(0.12)'
HOLD_SUBSCRIPTION = "self.client.listen(2)"
CALL = 'self.client.call("status", expect=True)'
