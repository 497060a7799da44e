"""What the application's log says about one ledger."""

from collections import Counter, defaultdict
from typing import Any

from tests.workloads.ledger.truth.cases import CASES, INVALID, UNSENT, VALID


class Truth:
    """Sets of refs."""

    def __init__(self, log: list[dict[str, Any]], name: str) -> None:
        case = CASES[name]
        rows = Counter[str]()
        replies = defaultdict(list)
        for entry in log:
            if entry.get("name") == name and entry["event"] == "row":
                rows[entry["ref"]] += entry["change"]
            elif entry.get("name") == name and entry["event"] == "reply":
                replies[entry["ref"]].append(entry["reply"])
        confirmations = {201, 202} if case.within else {201}
        self.acknowledged = {ref for ref, got in replies.items() if confirmations & {*got}}
        self.refused = {ref for ref, got in replies.items() if {*got} <= {UNSENT, *case.refused}}
        self.indeterminate = {*replies} - self.acknowledged - self.refused
        self.retried = {ref for ref, got in replies.items() if len(got) > 1}
        self.found = {*+rows}
        self.lost = (Truth(log, case.follows).found if case.follows else self.acknowledged) - self.found
        self.duplicated = {ref for ref, count in rows.items() if count > 1}
        self.verdict = INVALID if self.lost or self.duplicated or self.refused & self.found else VALID
