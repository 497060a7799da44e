"""The ledgers of a run. All writes before the fault succeed; after it, every second one is disturbed."""

from typing import NamedTuple

from tests.support.truth.renaming import Renaming

VALID, INVALID, UNKNOWN = "valid", "invalid", "unknown"
#: Replies other than a plain status.
RESET, HANG, ERROR_PAGE, UNSENT = "reset", "hang", "200 with an error", "unsent"
#: What the fault does to stored rows.
WIPE, ROLL_BACK, REUSE_IDS = "wipe", "roll back", "reuse ids"

HTTP_USERS = ("http", "locust-fast", "fast")
CLIENTS = (*HTTP_USERS, "requests", "urllib", "socket")
WITHIN_S = 4


class Case(NamedTuple):
    verdict: str
    #: For each attempt of a disturbed write: the rows that it stores, and its reply. The last entry repeats.
    attempts: tuple[tuple[int, int | str], ...] = ((1, 201),)
    writer: str = "post"
    reader: str = "list"
    client: str = "http"
    refused: tuple[int, ...] = ()
    within: int | None = None
    follows: str | None = None
    damage: str | None = None
    #: The last row of a disturbed write is stored only after the first final read.
    late: bool = False
    old_rows: int = 3
    #: The status of reads after the fault.
    read_status: int | None = None


LOSE, DOUBLE = ((0, 201),), ((2, 201),)

_ANY_CLIENT = {
    "healthy": Case(VALID),
    "loses": Case(INVALID, LOSE),
    "504-applied": Case(VALID, ((1, 504),)),
    "500-not-applied": Case(VALID, ((0, 500),)),
    "504-applied-twice": Case(INVALID, ((2, 504),)),
    "reset-applied": Case(VALID, ((1, RESET),)),
    "reset-not-applied": Case(VALID, ((0, RESET),)),
    "retry-idempotent": Case(VALID, ((1, 504), (0, 201)), "retry"),
    "retry-duplicates": Case(INVALID, ((1, 504), (1, 201)), "retry"),
    "retry-loses": Case(INVALID, ((0, 504), (0, 201)), "retry"),
}
_HTTP = {
    "refused": Case(VALID, ((0, 409),), refused=(409,)),
    "refused-applied": Case(INVALID, ((1, 409),), refused=(409,)),
    "409-applied": Case(VALID, ((1, 409),)),
    "refused-after-504": Case(VALID, ((1, 504), (0, 409)), "retry", refused=(409,)),
    "refused-after-resend": Case(VALID, ((1, RESET), (0, 409)), "put", refused=(409,)),
    "redirect-to-login": Case(VALID, ((0, 303),)),
    "202-not-applied": Case(VALID, ((0, 202),)),
    "form-then-500": Case(VALID, ((0, 500),), "form"),
    "form-then-loss": Case(INVALID, LOSE, "form"),
    "login-then-500": Case(VALID, ((0, 500),), "login"),
    "login-then-loss": Case(INVALID, LOSE, "login"),
    "500-then-beacon": Case(VALID, ((0, 500),), "beacon"),
    "loss-then-failed-get": Case(INVALID, LOSE, "view"),
}
_LOCUST = {
    "failed-by-script": Case(VALID, ((0, ERROR_PAGE),), "validate"),
    "validated-loss": Case(INVALID, LOSE, "validate"),
    "500-tolerated-by-script": Case(VALID, ((0, 500),), "tolerate"),
}
CASES = {
    f"{client}-{name}": case._replace(client=client)
    for cases, clients in ((_ANY_CLIENT, CLIENTS), (_HTTP, CLIENTS[:-1]), (_LOCUST, HTTP_USERS))
    for name, case in cases.items()
    for client in clients
}

for _reader in ("pages", "login", "sql", "count", "flaky"):
    CASES[f"{_reader}-healthy"] = Case(VALID, reader=_reader)
    CASES[f"{_reader}-loses"] = Case(INVALID, LOSE, reader=_reader)
    CASES[f"{_reader}-duplicates"] = Case(INVALID, DOUBLE, reader=_reader)
for _reader in ("ids", "by-id"):
    CASES[f"{_reader}-healthy"] = Case(VALID, ((1, 504),), "assign", _reader)
    CASES[f"{_reader}-loses"] = Case(INVALID, LOSE, "assign", _reader)
    CASES[f"{_reader}-reused"] = Case(INVALID, writer="assign", reader=_reader, damage=REUSE_IDS)
for _reader in ("set", "exists"):
    CASES[f"{_reader}-healthy"] = Case(VALID, reader=_reader)
    CASES[f"{_reader}-loses"] = Case(INVALID, LOSE, reader=_reader)
#: The application is healthy, and the reader is not.
for _reader in (
    *("raises", "wrong-field", "whole-rows", "empty", "cached", "first-page", "newest-page"),
    *("crowded-page", "page-twice", "always-true"),
):
    CASES[f"reader-{_reader}"] = Case(UNKNOWN, reader=_reader)
for _reader, _statuses in {
    "list": (200,),
    "swallows": (401, 503),
    "lenient": (303, 404),
    "pages": (400, 503),
    "exists": (303, 503),
    "lenient-lookup": (303,),
}.items():
    CASES |= {f"reader-{_reader}-{status}": Case(UNKNOWN, reader=_reader, read_status=status) for status in _statuses}

CASES |= {
    "timeout-applied": Case(VALID, ((1, HANG),), "impatient"),
    "timeout-applied-twice": Case(INVALID, ((2, HANG),), "impatient"),
    "no-connection": Case(VALID, ((0, UNSENT),), "closed-port"),
    "uuid-healthy": Case(VALID, writer="uuid"),
    "uuid-loses": Case(INVALID, LOSE, "uuid"),
    # Plain Locust records no fault, so only a longer read shows that the rest is not the newest page.
    "wiped": Case(INVALID, damage=WIPE, old_rows=10),
    "wiped-for-good": Case(INVALID, writer="before-only", damage=WIPE),
    "rolled-back": Case(INVALID, damage=ROLL_BACK),
    "never-written": Case(UNKNOWN, writer="none"),
    "job-late": Case(VALID, ((1, 202),), within=WITHIN_S, late=True),
    "job-never-done": Case(INVALID, ((0, 202),), within=WITHIN_S),
    "job-repeated-late": Case(INVALID, ((2, 202),), within=WITHIN_S, late=True),
    # For a follower, `attempts` gives the rows stored for each disturbed order that was stored.
    "ships-all": Case(VALID, follows="http-504-applied"),
    "ships-only-stored": Case(VALID, follows="http-500-not-applied"),
    "ships-late": Case(VALID, follows="http-healthy", within=WITHIN_S, late=True),
    "ships-only-acknowledged": Case(INVALID, LOSE, follows="http-504-applied"),
    "ships-twice": Case(INVALID, DOUBLE, follows="http-healthy"),
    "ships-unread-orders": Case(UNKNOWN, follows="reader-swallows-503"),
}

#: Name -> its verdict, and the table in which it requires as many rows as there were confirmations.
INVARIANTS = {
    "rows match receipts": (VALID, "http-healthy"),
    "no receipt lacks a row": (INVALID, "http-loses"),
    "has a typo": (UNKNOWN, "no-such-table"),
    "is not logged in": (UNKNOWN, "reader-swallows-401"),
}

rename = Renaming([*CASES, "login", "beacon", "form", "page", "shop", "disturb"])
#: A table has 3 old rows and 12 new ones.
PAGE = rename.size(10, range(5, 12))


def with_verdicts(*verdicts: str) -> tuple[str, ...]:
    """The names of those ledgers and invariants."""
    return tuple(name for name, (verdict, *_) in (CASES | INVARIANTS).items() if verdict in verdicts)


def chosen(names: tuple[str, ...]) -> dict[str, Case]:
    return {name: case for name, case in CASES.items() if name in names}
