"""What a `Resource` adds to the events of its ledger (ledgers.py). The ids of that ledger are the objects' paths.

Each is a `resource` event whose value is a dict, and whose "note" is one of:

    plan      {"races": [...], "has_list": bool}, written before the load, so that a missing result is noticed
    proof     the fields of `ResourceProof` that the checks rely on
    skip      {"path", "what", "why", "fields", "removes"}: something that cannot be checked; it lasts as long as its
              request. "removes" says that the request is expected to remove the object, unless the event fails
    link      {"request", "chain", "group", "basis", "objects": [[path, ref, path that it refers to, traits]]}: objects
              that refer to an id in the path of a request, through a chain of collections and members
    race      {"race", "pairs", "tried", "violations", "errors", "example", "why_not", "problem", "lost"}
    left      {"paths": [...]}: swarmproof's own objects that it could not delete
    cleaned   {"paths": [...]}: all that remains after the clean-up of a mixed load; it supersedes "left"
    list      {"strangers": [{field: digest}], "problem"}: the listed objects that no create is known to have made
"""

from typing import Any, Final

from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LEDGER, RESOURCE
from swarmproof.records.histories.operations import OK

PLAN: Final = "plan"
PROOF: Final = "proof"
SKIP: Final = "skip"
LINK: Final = "link"
RACE: Final = "race"
LIST: Final = "list"
LEFT: Final = "left"
CLEANED: Final = "cleaned"

#: What a skip concerns: some or all fields of an object, the object, all objects under a path, or any object.
FIELDS: Final = "fields"
OBJECT: Final = "object"
#: Only the existence of an object.
HIDDEN: Final = "hidden"
#: An object, if it ends up otherwise than expected: a request below its path may be an action, or make a child.
BELOW: Final = "below"
CHILDREN: Final = "children"
#: An edit sent "members" that are not checked; and a request has only listed objects.
MEMBERS: Final = "members"
LISTS: Final = "lists"
#: Up to 0.2.0, an object that refers to what the request removes.
REFERRER: Final = "referrer"
ANY: Final = "any"
#: Nothing is at stake but coverage; and the resource's declaration is wrong.
NOTHING: Final = "nothing"
DOUBT: Final = "doubt"
SHARED: Final = "several users edited them at once, which only the races judge; give each object one writer"
QUERY: Final = "a DELETE had a query, which may change its meaning"

#: The basis of a link: the script declares it, or only its request; a DELETE names the id, or a number that may be
#: it; any other request.
DECLARED: Final = "declared"
EXPECTED: Final = "expected"
NAMED: Final = "named"
LIKELY: Final = "likely"
POSSIBLE: Final = "possible"

FIELD_RACE: Final = "fields"
DELETE_RACE: Final = "delete"
ETAG_RACE: Final = "etag"
#: By race, its kind of observation.
RACE_KINDS: Final = {FIELD_RACE: "field race", DELETE_RACE: "delete race", ETAG_RACE: "etag race"}
UNCHECKED_PART: Final = "unchecked part"
UNPROVED_EDITS: Final = "unproved edits"
UNTRIED_RACE: Final = "untried race"
#: Fewer overlapping pairs without a finding are no pass. So many find a race of 15 % with a probability of 96 %.
MIN_PAIRS: Final = 20
#: The environment variable that names the search, such as "explore", in whose runs no race is tried.
SEARCH_VARIABLE: Final = "SWARMPROOF_SEARCH"


def begin_note(log: EventLog, name: str, note: str, **values: Any) -> int:
    """Return the number for `EventLog.complete`. The values must hold no secret."""
    return log.invoke(0, LEDGER, RESOURCE, name, {"note": note, **values}, final=True)


def add_note(log: EventLog, name: str, note: str, **values: Any) -> None:
    log.complete(begin_note(log, name, note, **values), OK)
    log.flush()
