"""What sessions saw that they cannot have seen: one that went back in time, or two that do not agree."""

from typing import Any

from swarmproof.judge.case import Case
from swarmproof.judge.counterexamples.explain import counterexample_of_rows
from swarmproof.judge.counterexamples.sentences import Wording
from swarmproof.judge.findings import BACK, CROSSED, Finding


def counterexample_of_session(case: Case, finding: Finding) -> dict[str, Any]:
    """As plain data, for findings BACK and CROSSED."""
    words = Wording(case, finding)
    rows = finding.rows
    if finding.kind == BACK:
        earlier, later = rows
        client = int(case.history.client[later])
        if words.is_read(earlier):
            sentence = f"{words.read(earlier)}; then {words.read_at(later)} gave client {client} {words.saw(later)}, "
            sentence += "which is older: it went back in time"
        else:
            sentence = f"{words.told(earlier)}; then {words.read_at(later)} gave the same client {words.saw(later)}, "
            sentence += "which is older: it did not see its own write"
    elif finding.kind == CROSSED and rows:
        one, other = (f"client {int(case.history.client[first])}" for first in (rows[0], rows[2]))
        sentence = (
            f"{one} had {words.name(rows[0])} before {words.name(rows[1])}, but {other} had {words.name(rows[2])} "
            f"before {words.name(rows[3])}: no single order explains both"
        )
    else:
        sentence = f"no single order of the writes to key {words.key} explains what each client saw in turn"
    return counterexample_of_rows(case, finding, sentence, rows)
