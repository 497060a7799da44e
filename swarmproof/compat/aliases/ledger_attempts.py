"""The released `Attempt` of a ledger, whose flags are a `CallOutcome` now."""

from typing import Any

from swarmproof.protocols.grpc_codes import is_standard_read
from swarmproof.records.histories.block_traces import GRPC_OK
from swarmproof.records.tracking.call_outcomes import GRPC, READING, Answer, CallOutcome, Decision, Delivery, Kind
from swarmproof.workloads.ledger.recording.attempts import BlockAttempt


class Attempt(BlockAttempt):
    """Takes the released fields. Setting one changes the record."""

    def __init__(  # noqa: PLR0917
        self,
        method: str,
        path: str,
        depth: int = 1,
        refs: set[str] | None = None,
        status: int | None = None,
        unsent: bool = False,
        failed: bool = False,
        is_http: bool = True,
        reported: bool = False,
        peer: tuple[str, int] | None = None,
        query: str = "",
        body: bytes = b"",
        location: str = "",
        previous_hop: BlockAttempt | None = None,
        is_unobserved: bool = False,
    ) -> None:
        kind = Kind.UNSEEN if is_unobserved else Kind.GRPC if method == GRPC else Kind.HTTP
        call = CallOutcome(kind, method, path, query=query, request=body, peer=peer, location=location)
        call.only_reads = is_standard_read(path) if method == GRPC else method in READING
        call.is_reported, call.previous_hop = reported, previous_hop.call if previous_hop else None
        super().__init__(call, depth, refs or set())
        for name, value in (("status", status), ("is_http", is_http), ("unsent", unsent), ("failed", failed)):
            setattr(self, name, value)

    def __getattr__(self, name: str) -> Any:
        if name == "call":
            raise AttributeError(name)
        if name == "is_http":
            return self.call.kind is not Kind.EVENT
        return getattr(self.call, _RENAMED.get(name, name))

    def __setattr__(self, name: str, value: Any) -> None:
        if name in BlockAttempt.__dataclass_fields__:
            super().__setattr__(name, value)
        elif name == "failed":
            self.call.decision = Decision.FAILED if value else None
        elif name not in ("status", "is_http", "unsent"):
            setattr(self.call, _RENAMED.get(name, name), value)
        elif name == "status" and value is not None:
            answer = {2: Answer.REPLY, 3: Answer.REDIRECT}.get(2 if value == GRPC_OK else value // 100, Answer.ERROR)
            self.call.code, self.call.answer, self.call.delivery = value % GRPC_OK, answer, Delivery.ANSWERED
        elif name == "is_http" and not value:
            self.call.kind, self.call.answer = Kind.EVENT, Answer.REPLY
        elif name == "unsent" and value:
            self.call.delivery = Delivery.NOT_SENT

    def note_cut(self) -> None:
        self.call.delivery = Delivery.CUT

    def is_continued_by(self, method: str, path: str) -> bool:
        return self.call.is_continued_by(CallOutcome(Kind.HTTP, method, path))

    def result(self) -> str:
        return self.stored().result()


_RENAMED = {"body": "request", "reported": "is_reported"}


def keep_scope_methods(owner: Any) -> None:
    """Give `Scope` the methods with which a client added its requests."""

    def begin(scope: Any, method: str, url: str, *content: object) -> Attempt:
        added, _ = scope.by_call[scope.begin_http(method, url, *content)]
        attempt = Attempt.__new__(Attempt)
        BlockAttempt.__init__(attempt, added.call, added.depth, added.refs)
        return attempt

    def search(scope: Any, attempt: BlockAttempt, *content: object) -> None:
        for part in content:
            scope.add_part(attempt.call, part)

    owner.begin, owner.search = begin, search
    owner.add_body = lambda scope, attempt, data: scope.add_part(attempt.call, data, is_body=True)
    owner.attempts = property(lambda scope: [attempt for attempt, _ in scope.by_call.values()])
