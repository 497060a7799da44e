"""What a `Resource` adds to the events of its ledger (ledgers.py). The ids of that ledger are the objects' paths.

Each is a `resource` event whose value is a dict, and whose "note" is one of:

    plan      {"races": [...], "has_list": bool, "unchecked": [[field, why]], "source": "file:line", "edits_all": bool,
              "ignored": [field], "upserts": bool, "unsent": [[request, why]], "proved": [field],
              "variables": [those of the login]}, written before the load, so that a missing result is noticed
    proof     the fields of `ResourceProof` that the checks rely on. If it has "places", the ledger's reads during the
              load have their values by place, and not by field
    failure   {"request", "reply", "status"}: the exchange at which the proof failed
    blocked   {"request", "status"}: a mixed load sent no create, because that of a parent had failed
    absence   {"path", "status"}: a mixed load took an object for lost, and did not count its read as a failure
    skip      {"path", "what", "why", "fields", "removes"}: something that cannot be checked; it lasts as long as its
              request. "removes" says that the request is expected to remove the object, unless the event fails
    partial   {"path", "method", "fields", "form"}: an update that may replace its object omits these fields; it lasts
              as long as its request. "form" is a digest of the method, the query and the names of the members
    links     {"mentions": [Mention]}: the objects that a request concerns; it lasts as long as the request
    seen      {"kind", "cause", "path", "is_absent", "changed", "states": {place: digest}}: how reads of one differed
              before and after the request
    states    {"path", "states": [digest], "live", "deleted"}: in the final read, the members that a deletion changes
              were not all as in a new object; with the numbers of those that were, and of those as in a deleted one
    initial   {"member", "digest"}: a create has sent this value, which may be that of a deleted object
    race      {"race", "pairs", "tried", "violations", "errors", "example", "why_not", "problem", "lost"}
    left      {"paths": [...]}: swarmproof's own objects that it could not delete
    cleaned   {"paths": [...]}: all that remains after the clean-up of a mixed load; it supersedes "left"
    list      {"strangers": [{field: digest}], "problem", "present", "shown"}: the listed objects that no
              create is known to have made; and how many of the final read's objects it shows with a unique text
"""

from typing import Any, Final, NamedTuple

from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LEDGER, RESOURCE
from swarmproof.records.histories.operations import OK

PLAN: Final = "plan"
PROOF: Final = "proof"
FAILURE: Final = "failure"
BLOCKED: Final = "blocked"
ABSENCE: Final = "absence"
SKIP: Final = "skip"
PARTIAL: Final = "partial"
LINKS: Final = "links"
SEEN: Final = "seen"
STATES: Final = "states"
INITIAL: Final = "initial"
RACE: Final = "race"
LIST: Final = "list"
LEFT: Final = "left"
CLEANED: Final = "cleaned"

#: In a read during the load, a place with this suffix has the unique text that was found within its value.
UNWRAPPED: Final = "..text"

#: What a skip concerns: some or all fields of an object, the object, all objects under a path, or any object.
FIELDS: Final = "fields"
OBJECT: Final = "object"
CHILDREN: Final = "children"
#: A request has only listed objects.
LISTS: Final = "lists"
#: Up to 0.2.0, an object that refers to what the request removes.
REFERRER: Final = "referrer"
ANY: Final = "any"
#: Nothing is at stake but coverage; and the resource's declaration is wrong.
NOTHING: Final = "nothing"
DOUBT: Final = "doubt"
SHARED: Final = "several users edited them at once, which only the races judge; give each object one writer"
QUERY: Final = "a DELETE had a query, which may change its meaning"

#: The kinds of link: a DELETE of what objects refer to, a member of an edit, and any other writing request.
DELETION: Final = "deletion"
EDIT: Final = "edit"
ACTION: Final = "action"
#: What the script declares to remove objects: the link, or only its request and not the member with the reference.
EXACT: Final = "exact"
REQUEST: Final = "request"

FIELD_RACE: Final = "fields"
DELETE_RACE: Final = "delete"
ETAG_RACE: Final = "etag"
#: By race, its kind of observation.
RACE_KINDS: Final = {FIELD_RACE: "field race", DELETE_RACE: "delete race", ETAG_RACE: "etag race"}
UNCHECKED_PART: Final = "unchecked part"
UNPROVED_EDITS: Final = "unproved edits"
HIDDEN_OBJECTS: Final = "hidden objects"
RACE_ERRORS: Final = "race errors"
UNTRIED_RACE: Final = "untried race"
#: Fewer overlapping pairs without a finding are no pass. So many find a race of 15 % with a probability of 96 %.
MIN_PAIRS: Final = 20
#: The environment variable that names the search, such as "explore", in whose runs no race is tried.
SEARCH_VARIABLE: Final = "SWARMPROOF_SEARCH"


class Link(NamedTuple):
    """One way in which requests concern objects. `cause` is a request or a member, in the form of `removed_by=`."""

    kind: str
    cause: str
    declared: str = ""
    #: The member that is edited, or that has the reference.
    member: str = ""
    #: The collections and members between an id in the request and the object; "" if the request has its path.
    chain: str = ""
    #: The edit's value may be a duration or a date.
    may_expire: bool = False
    is_refused: bool = False


class Mention(NamedTuple):
    """An object that a request concerns. Those of one group are treated alike, unless their traits differ."""

    link: Link
    path: str
    group: str = ""
    traits: tuple[str, ...] = ()
    #: In a chain, the ref of its create, and the path of the object that it refers to.
    ref: str = ""
    via: str = ""


def begin_note(log: EventLog, name: str, note: str, **values: Any) -> int:
    """Return the number for `EventLog.complete`. The values must hold no secret."""
    return log.invoke(0, LEDGER, RESOURCE, name, {"note": note, **values}, final=True)


def add_note(log: EventLog, name: str, note: str, **values: Any) -> None:
    log.complete(begin_note(log, name, note, **values), OK)
    log.flush()
