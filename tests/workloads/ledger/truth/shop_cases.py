"""The ledgers that are run against `shop.py`, each with its own table."""

import shutil
from importlib.util import find_spec
from typing import NamedTuple

from tests.workloads.ledger.truth.cases import INVALID, UNKNOWN, VALID

WRITES = 12
#: The load lasts longer than this, and queued writes appear sooner than this after it.
LATE_S = 4


class Case(NamedTuple):
    verdict: str
    #: The kinds of observation that its check has.
    observed: tuple[str, ...] = ()
    #: The shop's behaviour for writes and for reads.
    writes: str = "plain"
    reads: str = "plain"
    reader: str = "list"
    client: str = "http"
    within: float | None = None
    follows: str | None = None
    #: Whether its writes are acknowledged exactly if the shop confirmed them. Otherwise none is.
    is_seen: bool = True
    acknowledged: tuple[int, ...] = ()


VANISHED, UNDECIDED, LATE = ("vanished writes",), ("undecided writes",), ("late entries",)

CASES = {
    "stale": Case(INVALID, VANISHED, reads="stale"),
    "stale-first": Case(INVALID, VANISHED, reads="stale-first"),
    "stale-once": Case(INVALID, VANISHED, reads="stale-once"),
    "stale-within": Case(INVALID, VANISHED, reads="stale-first", within=20),
    "stale-at-deadline": Case(INVALID, VANISHED, reads="stale-first", within=0.1),
    "stale-lookup": Case(INVALID, VANISHED, reads="stale", reader="lookup"),
    "stale-lookup-within": Case(INVALID, VANISHED, reads="stale", reader="lookup", within=20),
    "stale-tolerated": Case(VALID, VANISHED, reads="stale-first"),
    "doubles-once": Case(UNKNOWN, ("disagreeing reads",), reads="doubles-once"),
    **{f"queued-{how}": Case(VALID, writes="queued", reader=how, within=90) for how in ("list", "lookup", "pages")},
    **{f"late-{how}": Case(INVALID, LATE, "queued", reader=how, within=LATE_S) for how in ("list", "lookup")},
    "late-tolerated": Case(VALID, LATE, "queued", within=LATE_S),
    "prompt": Case(VALID, within=1),
    "form": Case(VALID, writes="form-stored", acknowledged=(303,)),
    "form-to-login": Case(UNKNOWN, UNDECIDED, "form-declined", acknowledged=(303,)),
    "form-loses": Case(INVALID, writes="form-lost", acknowledged=(303,)),
    "renamed": Case(VALID, writes="renamed-stored"),
    "renamed-loses": Case(INVALID, writes="renamed-lost"),
    "renamed-expires": Case(UNKNOWN, UNDECIDED, "renamed-expires"),
    "multi": Case(VALID, writes="multi-stored"),
    "multi-declines": Case(UNKNOWN, UNDECIDED, "multi-declined"),
    "multi-loses": Case(INVALID, writes="multi-lost", acknowledged=(207,)),
    "second-step-refused": Case(VALID, writes="rejects-declined", client="cart"),
    "second-step-refused-but-stored": Case(UNKNOWN, UNDECIDED, "rejects-stored", client="cart"),
    "ids-and-refs": Case(VALID, reader="lookup", client="assigns"),
    "ids-and-refs-loses": Case(INVALID, writes="lossy", reader="lookup", client="assigns"),
    "half-done": Case(VALID, writes="half-done"),
    "half-done-payments": Case(INVALID, ("orphan entries",), follows="half-done"),
    "checkout": Case(VALID, writes="checkout"),
    "checkout-payments": Case(VALID, follows="checkout"),
    "late-order": Case(VALID, writes="late-order"),
    "late-order-payments": Case(VALID, follows="late-order"),
    "invents": Case(UNKNOWN, ("unwritten entries",), writes="invents"),
    "alters": Case(VALID, ("altered entries",), writes="alters"),
    "shared": Case(VALID, writes="shared"),
    "ten-declared": Case(INVALID, writes="keeps-ten", reads="ten", reader="complete"),
    "ten-in-pages": Case(INVALID, writes="keeps-ten", reader="pages"),
    "first-ten": Case(UNKNOWN, reads="ten", reader="wrapped"),
    "expired": Case(UNKNOWN, writes="expired", is_seen=False),
    "rpc": Case(UNKNOWN, UNDECIDED, writes="declines", client="rpc"),
    "rpc-healthy": Case(VALID, client="rpc"),
    "sql-shell": Case(VALID, client="sql-shell"),
    "sql-then-queue": Case(VALID, writes="auth", client="sql"),
    "asyncio-refused": Case(VALID, client="asyncio-refused"),
}
if not shutil.which("sqlite3"):
    del CASES["sql-shell"]
if find_spec("pycurl") or find_spec("curl_cffi"):  # its blocks would count as using them
    del CASES["sql-then-queue"]
for _kind in ("http", "fast", "own"):
    for _client in (f"graphql-{_kind}", f"checked-graphql-{_kind}"):
        CASES[_client] = Case(VALID, writes="declines", client=_client)
        CASES[f"{_client}-loses"] = Case(INVALID, writes="lossy", client=_client)

#: Clients of optional packages take part where those are installed.
_OPTIONAL = {"httpx": "httpx", "httpx-async": "httpx", "aiohttp": "aiohttp", "niquests": "niquests"}
for _client in ("http", "fast", "own", "requests", "asyncio", *(one for one in _OPTIONAL if find_spec(_OPTIONAL[one]))):
    CASES[f"{_client}-busy"] = Case(VALID, writes="busy", client=_client)
    CASES[f"{_client}-loses"] = Case(INVALID, writes="lossy", client=_client)
    CASES[f"{_client}-moved"] = Case(VALID, writes="moved", client=_client)
    CASES[f"{_client}-moved-loses"] = Case(INVALID, writes="moved-lossy", client=_client)

_UNSEEN = ["thread", "pool", "queue", *filter(find_spec, ("pycurl", "curl_cffi")), *filter(shutil.which, ["curl"])]
for _client in (*_UNSEEN, *(["pycurl-pool"] if "pycurl" in _UNSEEN else [])):
    CASES[f"{_client}-busy"] = Case(UNKNOWN, writes="busy", client=_client, is_seen=False)
    if _client != "queue":
        CASES[f"{_client}-by-script"] = Case(VALID, writes="busy", client=f"script-{_client}")
        CASES[f"{_client}-by-script-loses"] = Case(INVALID, writes="lossy", client=f"script-{_client}")
if "pycurl" in _UNSEEN:
    CASES["pycurl-events"] = Case(INVALID, writes="lossy", client="pycurl-events")
