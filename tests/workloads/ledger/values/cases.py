"""The ledgers that are run against `application.py`, each with its own table."""

from typing import NamedTuple

from tests.support.truth.renaming import Renaming

USERS, ROUNDS = 2, 6


class Case(NamedTuple):
    verdict: str
    behaviour: str = "plain"
    #: entries, dict, fields, ids, entry or read.
    reader: str = "entries"
    client: str = "http"
    #: The request that is made outside a block.
    untracked: str = ""
    has_listener: bool = False


BEHAVIOURS = {"plain": "valid", "guards": "valid", "times-out": "valid"}
BEHAVIOURS |= dict.fromkeys(("forgets", "keeps", "caches"), "invalid")

CASES = {
    **{
        f"{behaviour}-{reader}": Case(verdict, behaviour, reader)
        for behaviour, verdict in BEHAVIOURS.items()
        for reader in ("entries", "fields", "ids", "entry")
    },
    **{
        f"{one}-{client}": Case(BEHAVIOURS[one], one, client=client) for one in BEHAVIOURS for client in ("fast", "own")
    },
    "plain-dict": Case("valid", reader="dict"),
    "empties": Case("invalid", "empties", "fields"),
    "plain-read": Case("valid", reader="read"),
    "keeps-read": Case("invalid", "keeps", "read"),
    "drops-read": Case("invalid", "drops", "read"),
    "stale-instance": Case("invalid", "stale-instance"),
    "untracked-delete": Case("unknown", reader="read", untracked="DELETE"),
    "untracked-patch": Case("unknown", untracked="PATCH"),
    **{f"notifies-{one}": Case("valid", one, has_listener=True) for one in ("plain", "mute", "echoes")},
}

rename = Renaming([*CASES, *(case.behaviour for case in CASES.values()), "state", "file", "beacon"])
