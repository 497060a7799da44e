"""The paths and members of the cases, which a seed replaces with random words."""

from tests.support.truth.renaming import Renaming

WORDS = [
    "private",
    "accounts",
    "login",
    "closed",
    "maintenance",
    "away",
    "back-soon",
    "old",
    "rows",
    "latest",
    "form",
    "register",
    "status",
    "buy",
    "thanks",
    "sales",
    "checkout",
    "receipts",
    "gate",
    "denied",
    "session",
    "sold",
]
rename = Renaming(WORDS)
