"""Each case is a collection of application.py, a script of users.py, and what must be said about it."""

from typing import NamedTuple

from tests.support.truth.renaming import Renaming

ROUNDS = 4
#: One for each kind of client, each with another kind of login.
USERS = 3
SECRET = "hunter2hunter2"


class Case(NamedTuple):
    script: str = "edit"
    verdict: str = "valid"
    #: A part of the reason, or of what is not checked.
    says: str = ""
    options: dict = {}  # noqa: RUF012
    #: The verdicts of its races. Without any, it has none.
    races: dict = {}  # noqa: RUF012


_HOLDS, _FAILS = (dict.fromkeys(("fields", "delete", "etag"), verdict) for verdict in ("valid", "invalid"))

_WITH_SCOPE = {"scope": lambda client: {"folder": 7}, "example": lambda scope: {"title": "own", **scope}}
_ONE_FIELD = {"fields": ["body"], "example": lambda: {"title": "own"}}

#: These run with workers and in the web UI too.
CORE = ("etag-login", "etag-racy", "damaged-login", "damaged-soft", "emptied", "duplicates", "hangs", "nested-twin")
CORE += ("reuse-put", "trims", "cached", "upsert", "racy-shared", "others", "actions", "noid")
CORE += ("deleted-scope", "turns-a", "turns-b", "idempotent", "idempotent-read", "undeletable", "leaky")
CORE += ("put-merges", "put-merges-damaged", "put-merges-both", "put-damaged", "put-three", "put-mixes", "deaf")

CASES = {
    "etag-login": Case(races=_HOLDS),
    "etag-racy": Case(races=_FAILS),
    "damaged-login": Case("damage", "invalid"),
    "damaged-soft": Case("damage", "invalid"),
    "damaged-forbidden": Case("damage", "invalid"),
    "damaged-chosen": Case("damage", "invalid"),
    "defaults-rewound": Case("restore_with_default", "invalid"),
    "defaults-etag": Case("restore_with_default", "invalid"),
    "emptied": Case("lose_all", "invalid"),
    "deleted": Case("delete_all"),
    "deleted-scope": Case("delete_all", options=_WITH_SCOPE),
    "idempotent": Case("lose_and_delete", says="3 deleted objects"),
    "idempotent-read": Case("read_and_delete"),
    "idempotent-all": Case("delete_all", "unknown", "12 of 12 objects"),
    "idempotent-absent": Case("lose_read_and_delete", "unknown", "3 objects may be lost"),
    "undeletable": Case("delete_all", options={"refused": 409}),
    "undeletable-many": Case("delete_two", "unknown", "409", races={"fields": "valid"}),
    "leaky": Case("create", options=_ONE_FIELD, races={"delete": "unknown"}),
    "contended-locked": Case(races={"fields": "valid", "delete": "valid"}),
    "contended-locked-sloppy": Case(races={"fields": "invalid", "delete": "valid"}),
    "contended": Case(races={"fields": "valid", "delete": "valid"}),
    "duplicates": Case("duplicate", "invalid", options={"list": "GET /duplicates"}),
    "turns-a": Case("create"),
    "turns-b": Case("create"),
    "retries": Case("retry", options={"list": "GET /retries"}),
    "hangs": Case("hang"),
    "auditor-login": Case(options={"login": lambda client: client.headers.update(Authorization="Bearer auditor")}),
    # The soundness traps.
    "nested-twin": Case("two_parents", "unknown", "does not lead to it"),
    "reuse-put": Case("replace", says="replaces the whole object", races={"delete": "valid"}),
    "chosen-put": Case("replace", says="also succeeds after the deletion", races={"": ""}),
    "put-merges": Case("put_in_part"),
    "put-merges-damaged": Case("put_in_part", "invalid"),
    "put-merges-read-damaged": Case("put_in_part", "invalid", options={"within": 1}),
    "put-merges-both": Case("put_in_part", says="of 12 objects"),
    "put-twice": Case("put_twice", says="of 12 objects"),
    "put-twice-read": Case("put_twice", says="of 12 objects"),
    "put-twice-merges-damaged": Case("put_twice", "invalid"),
    "put-three": Case("put_twice", "unknown"),
    "put-three-merges": Case("put_twice", options={"fields": ["title", "body", "folder"]}),
    "put-three-merges-damaged": Case("put_twice", "invalid", options={"fields": ["title", "body", "folder"]}),
    "put-mixes": Case("put_in_part", "unknown", "11 objects may be lost or wrong"),
    "put-derives": Case("put_in_part", says="of 12 objects"),
    "deaf": Case("rename", "invalid", options={"example": lambda: {"title": "own"}}),
    "put-default": Case("put_in_part", says="of 12 objects"),
    "put-read": Case("put_in_part", says="of 12 objects"),
    "put-damaged": Case("put_in_part", "invalid"),
    "partly": Case("partly_applied"),
    "ignored": Case("set_state", "unknown", "the field state", options={"fields": ["title", "state"]}),
    "trims": Case("pad", "unknown", "no edit could be checked: the application may store"),
    "trims-silent": Case("pad", "unknown", "another form"),
    "moves": Case("rename", "unknown", "moves the object"),
    "forbidden": Case(),
    "ended-login": Case("log_out", "unknown", "the login may have ended"),
    "soft": Case(),
    "sticky": Case(verdict="unknown", says="does not look absent"),
    "async": Case("create", "unknown", "within="),
    "async-within": Case("create", options={"within": 1}),
    "upsert": Case("upsert", "unknown", "upsert"),
    "unique": Case("own_names"),
    "nested": Case("delete_parent", says="DELETE /nested/{id}"),
    "referrers": Case("delete_referred"),
    "namesakes": Case("delete_namesake"),
    **{
        f"cascade-{way}": Case("cascade", says=f"3 objects of cascade-{way}: ")
        for way in ("grandparent", "collection", "upper", "alias", "children", "moved")
    },
    "cascade-purge": Case("cascade", says="3 objects of cascade-purge: "),
    "cascade-single": Case("cascade_once"),
    "soft-single": Case("cascade_once"),
    "late-several": Case("cascade"),
    "late-purge": Case("cascade", "unknown", 'removed_by=["POST /folders/{id}/purge"]'),
    "late-single": Case("cascade_once", "unknown", 'removed_by=["DELETE /folders/{id}"]'),
    "declared-request": Case("cascade_once", options={"removed_by": ["DELETE /folders/{id}"]}),
    "declared-purge": Case("cascade", options={"removed_by": ["POST /folders/{id}/purge"]}),
    "declared-single": Case("cascade_once", options={"parent": {"folder_id": "/folders/{id}"}}),
    "quantities": Case("lose_with_quantity", "invalid"),
    "declared-quantities": Case("lose_with_quantity", "invalid", options={"parent": {}}),
    "polymorphic": Case("cascade_of_one_kind", "unknown"),
    "trees": Case("cascade_in_tree"),
    "cascade-field": Case("cascade", says="3 objects of cascade-field: ", options={"fields": ["title", "folder_id"]}),
    "cascade-text": Case("cascade", says="3 objects of cascade-text: ", options={"fields": ["title", "folder"]}),
    "left-parent": Case("move_and_lose", "invalid"),
    "kept-parent": Case("lose_after_refused_cascade", "unknown", "but was refused"),
    "absent-before": Case("read_damage_and_cascade", "unknown", "3 objects may be lost"),
    "intact-before": Case("read_damage_and_cascade", says="3 objects of intact-before: "),
    "shown": Case("publish_and_lose", "invalid"),
    "hidden": Case("hide_some"),
    "hidden-lossy": Case("hide_some", "invalid"),
    "hidden-all": Case("hide_all", "unknown", "12 of 12 objects"),
    "late-hidden": Case("hide_some", "unknown", 'removed_by=["isArchived=True"]'),
    "declared-hidden": Case("hide_some", options={"removed_by": ["isArchived=True"]}),
    "declared-hidden-lossy": Case("hide_some", "invalid", options={"removed_by": ["isArchived=True"]}),
    "stars": Case("unstar_and_lose", "invalid"),
    "queries": Case("delete_with_query"),
    "queries-undone": Case("delete_with_query", "unknown", "a DELETE had a query"),
    "documents": Case("damage_document", "invalid"),
    "etag-refusals": Case("outdated_etag"),
    "cached": Case("read_cached"),
    "busy": Case("create", "unknown", "429"),
    "resets": Case("edit", "unknown", "the field title"),
    "noid": Case("create", "unknown", "id="),
    "racy-shared": Case("two_writers", "unknown", "one writer"),
    # Requests that cannot be mapped.
    "forms": Case("send_form", says="no JSON object"),
    "patches": Case("send_json_patch", says="no JSON object"),
    "others": Case("other_client", says="another HTTP client"),
    "actions": Case("archive", options={"removed_by": ["POST /actions/{id}/archive"]}),
    "actions-undeclared": Case("archive", says="/actions-undeclared/{id}/archive"),
    "declared-comment": Case("comment_once_and_lose", "invalid", options={"harmless": ["POST /{any}/{id}/comments"]}),
    "searches": Case("search_and_lose", "invalid"),
    "bulk": Case("delete_in_bulk", "unknown", 'harmless=["POST /bulk/drop"]'),
    "comments": Case("comment_and_lose", "invalid"),
    "comment": Case("comment_once_and_lose", "unknown", 'harmless=["POST /comment/{id}/comments"]'),
    "given-ids": Case("choose_id"),
    "cached-then-deleted": Case("read_cached_and_delete", "unknown", "may be lost"),
    "cleared": Case("clear", "unknown", "DELETE /cleared"),
    "rejected": Case("reject", says="the script failed"),
    "unused": Case("nothing", "unknown", "created no object"),
}

_SEGMENTS = ("orgs", "folders", "items", "notes", "children", "purge", "archive", "star", "comments", "search", "drop")
_MEMBERS = ("title", "body", "state", "folder", "folder_id", "quantity", "kind", "published", "isArchived", "deleted")
rename = Renaming([*CASES, *_SEGMENTS, *_MEMBERS])
