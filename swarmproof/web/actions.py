"""What the live page's buttons do: they inject and heal faults, and make marks and take them back."""

from typing import Any, Final

from gevent.lock import BoundedSemaphore

from swarmproof.records.marks import MarkError, mark_now, take_back
from swarmproof.records.periods import parse_duration_s
from swarmproof.records.run import old_texts
from swarmproof.web.live_run import LiveRun

#: What the form offers; everything else of the catalogue is for `swarmproof fault`.
KINDS: Final = ("kill", "pause", "partition", "rolling-restart", "signal", "term", "kill-child", "link", "disconnect")
MAX_TARGET_CHARS: Final = 100

#: Two people who press at once: the second is told what the first did.
_one_at_a_time = BoundedSemaphore()


class BadRequest(Exception):
    """What was asked cannot be done; one sentence, and the HTTP status."""

    def __init__(self, sentence: str, status: int = 400) -> None:
        super().__init__(sentence)
        self.status = status


def carry_out(live: LiveRun, body: dict[str, Any]) -> str:
    """One action of a person; what came of it, as a sentence. Errors: BadRequest, ControlError."""
    if body.get("action") == "heal":
        healed = live.command({"command": "heal"}).get("healed")
        return f"healed: {', '.join(map(str, healed))}" if healed else "there was nothing to heal"
    if body.get("action") == "mark":
        return _mark(live, body.get("name"), body.get("for"))
    if body.get("action") == "take-back":
        return _take_back(live, body.get("mark"))
    kind, target, heal_after = body.get("action"), body.get("target"), body.get("heal_after")
    if kind not in KINDS:
        actions = ", ".join((*KINDS, "heal", "mark", "take-back"))
        raise BadRequest(f"unknown action {str(kind)[:MAX_TARGET_CHARS]!r}; choose from {actions}")
    if not live.is_loading:
        raise BadRequest("no test is running: start one to inject faults", 409)
    if not isinstance(target, str) or not target.strip() or len(target) > MAX_TARGET_CHARS or "@" in target:
        raise BadRequest("name a target: leader, follower, a node, or a server by its name")
    options = body.get("options", "")
    if not isinstance(options, str) or len(options) > MAX_TARGET_CHARS or "@" in options:
        raise BadRequest("write the options like signal=HUP, or latency=300ms from=app")
    if heal_after is not None:
        try:
            parse_duration_s(str(heal_after))
        except ValueError as error:
            raise BadRequest(str(error)) from error
    with _one_at_a_time:
        _refuse_if_in_vain(live, kind, target, options)
        target = f"{target} {options}".strip()
        reply = live.command({"command": "fault", "kind": kind, "target": target, "heal_after": heal_after})
    if not reply.get("took_effect"):
        raise BadRequest(f"{kind} {target} did not take effect: {reply.get('problem') or reply.get('observed')}", 409)
    return f"{kind} {reply.get('chosen')}: {reply.get('observed')}"


def _mark(live: LiveRun, name: object, length: object) -> str:
    """Record somebody else's fault. Errors: BadRequest."""
    if live.run is None or not live.is_loading:
        raise BadRequest("no test is running: start one to mark a fault", 409)
    try:
        for_s = 0.0 if length in (None, "") else parse_duration_s(str(length))
        with _one_at_a_time:
            mark = mark_now(live.run, name if isinstance(name, str) else "", for_s)
    except (ValueError, MarkError) as error:
        raise BadRequest(str(error)) from error
    return f'marked "{mark.target}" at {mark.elapsed_s:.1f} s'


def _take_back(live: LiveRun, number: object) -> str:
    """Errors: BadRequest."""
    if live.run is None or not live.is_loading:
        raise BadRequest("no test is running: a mark can be taken back only during its test", 409)
    try:
        mark = take_back(live.run, number if isinstance(number, int) else 0)
    except MarkError as error:
        raise BadRequest(str(error)) from error
    return f'took back "{mark.target}" at {mark.elapsed_s:.1f} s'


def _refuse_if_in_vain(live: LiveRun, kind: str, target: str, options: str) -> None:
    """Refuse at once, and in the page's terms, what the supervisor's status rules out. Errors: BadRequest."""
    status = live.status(fresh=True)
    if status.reply is None:
        return
    # Not at the top: without a supervisor, these pages also work on systems that cannot import its modules.
    from swarmproof.faults.catalogue import CATALOGUE
    from swarmproof.faults.selection import CLUSTER_SELECTORS, normal_target, split_target

    is_between_nodes = kind == "partition" and "from" not in f"{target} {options}".replace("=", " ").split()
    is_external = any(row.get("name") == target.strip() and row.get("kind") == "external" for row in status.nodes)
    if is_between_nodes and not (is_external or status.reply.get("links")):
        raise BadRequest(
            "a partition requires proxies between the nodes: set `links = true` in the plan's [[target]]", 409
        )
    selector, cluster = split_target(target)
    nodes = {row.get("name") for row in status.nodes if row.get("cluster") and cluster in (None, row["cluster"])}
    for fault in status.active:
        known = CATALOGUE.get(str(fault.get("kind")))
        victims = fault.get("chosen_names") or old_texts.chosen_names(str(fault.get("chosen")))
        # A cluster's roles may be out of date while one of its nodes is unresponsive.
        in_doubt = selector in CLUSTER_SELECTORS and not nodes.isdisjoint(victims)
        if known is not None and known.silences and (in_doubt or normal_target(target) in victims):
            raise BadRequest(
                f"{kind} {target} was refused: {fault['kind']} {fault['chosen']} is still active; "
                "wait until it is healed, or heal it",
                409,
            )
