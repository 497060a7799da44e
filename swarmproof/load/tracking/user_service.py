"""Follows whether one user is being served, and turns the periods in which it is not into `Interruption`s.

Each route is followed separately, because a user's pages may work while its orders fail, and its pings may go on after
its ticks have stopped. Nothing here reads a clock or knows of faults.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass
from typing import Any, Final

from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.class_service import ClassService
from swarmproof.load.tracking.internal_errors import internal_errors
from swarmproof.load.tracking.push_rhythm import PushRhythm, StreamOfPushes
from swarmproof.records.service.interruptions import Activity, Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.rhythm import HISTORY, LONG_NS, overdue_after_ns
from swarmproof.records.service.routes import NEW_PAGES, route_of

#: Names with ids would otherwise fill the memory of each user. Further ones only take the slower path.
_MAX_WORKING: Final = 64

_FAILURE: Final = InterruptionKind.FAILURE
_WAIT: Final = InterruptionKind.WAIT
_PUSH: Final = InterruptionKind.PUSH
_REDIRECT: Final = InterruptionKind.REDIRECT
_OLD_MESSAGES: Final = InterruptionKind.OLD_MESSAGES
#: A user has at most one open interruption of each kind and route.
_Key = tuple[InterruptionKind, str]
_CONNECTION: Final = (InterruptionKind.CONNECTION, "")


@dataclass(slots=True)
class _RouteReplies:
    """The successes of one route. The limit of request names bounds the number of routes."""

    #: How many in a row have taken an ordinary time, and how long the slow one before them took.
    ordinary: int = 0
    slow_ns: int = 0
    #: Where the latest one led, and where they had led before an open redirect. "" is the requested page.
    destination: str | None = None
    usual_destination: str = ""


class UserService:
    """For a reply within `LONG_NS` whose name is in `working`, a client may set `served_ns` and skip `note_reply`."""

    __slots__ = (
        "_backlog",
        "_closed_ns",
        "_connected_ns",
        "_copies",
        "_counted_s",
        "_destination",
        "_disconnected_ns",
        "_failed_ns",
        "_gap_ns",
        "_gaps",
        "_idle_since_ns",
        "_is_settled",
        "_name",
        "_noticed_s",
        "_open",
        "_path",
        "_reconnected",
        "_replaced_ns",
        "_replies",
        "_rhythms",
        "_row_ns",
        "_rowless_ns",
        "_seen_ns",
        "_settled",
        "_shared",
        "_was_asleep",
        "empty_tasks",
        "has_one_route",
        "is_asleep",
        "served_ns",
        "tried_ns",
        "working",
    )

    def __init__(self, shared: ClassService, is_asleep: Callable[[], bool] = bool) -> None:
        self._shared = shared
        self.is_asleep = is_asleep
        #: The latest successful reply or push, and the latest other sign that the user sends or listens.
        self.served_ns = self.tried_ns = 0
        self.working: set[str] = set()
        self._copies: tuple[dict[str, Any], ...] = ()
        #: The tasks that have sent nothing since `active_ns`.
        self.empty_tasks = 0
        #: Whether any reply ends the failures of all names. The engine does not know the names in a batch.
        self.has_one_route = False
        self._replies: dict[str, _RouteReplies] = {}
        self._rhythms: dict[str, PushRhythm] = {}
        self._open: dict[_Key, Interruption] = {}
        #: The redirect of the reply that is noted next, with and without its ids folded.
        self._destination = self._path = ""
        #: Like `working`, for names that are always redirected: the path, and its destination.
        self._settled: dict[str, tuple[str, str]] | None = None
        self._is_settled = False
        #: The interruption that a new connection has ended, until the user is served again.
        self._reconnected: Interruption | None = None
        self._noticed_s: float | None = None
        #: The arguments of the latest `note_backlog`, until that stream or connection is replaced.
        self._backlog: tuple[str, int, int] | None = None
        self._closed_ns = self._connected_ns = self._failed_ns = self._idle_since_ns = self._counted_s = 0
        #: When a connection was last lost, or closed by the script, and the same for the one before the latest.
        self._disconnected_ns = self._replaced_ns = 0
        self._was_asleep = False
        #: When it last got a queue's row, and when it began a wait that has brought none.
        self._row_ns = self._rowless_ns = 0
        #: The value of `served_ns` at the latest report, how often it has changed, and its longest ordinary step.
        self._seen_ns = self._gaps = self._gap_ns = 0
        #: One of the requests or pushes that have served it.
        self._name = ""

    @classmethod
    def unrecorded(cls) -> UserService:
        """Return one that keeps no interruptions, for a client outside a recorded load."""
        service = cls(ClassService(""))
        service.close(1)
        return service

    @property
    def active_ns(self) -> int:
        return max(self.served_ns, self.tried_ns)

    @property
    def lacks_row(self) -> bool:
        """Whether it has had nothing to send since its last request, because a queue was empty."""
        return self._rowless_ns > self.active_ns

    @property
    def able_since_ns(self) -> int:
        """Since when it could have sent another request."""
        return max(self.active_ns, self._row_ns)

    @property
    def is_closed(self) -> bool:
        return bool(self._closed_ns)

    @property
    def is_disconnected(self) -> bool:
        return _CONNECTION in self._open

    @property
    def _has_history(self) -> bool:
        """Whether it has been served regularly, by any routes."""
        return self._gaps >= HISTORY - 1

    # -- requests --------------------------------------------------------------------------------------------------

    def note_reply(self, name: str, call_ns: int, return_ns: int) -> None:
        """A request has succeeded. A `catch_response` block reports it only after all that happened within."""
        if return_ns - call_ns < LONG_NS and name in self.working and return_ns >= self.served_ns:
            self.served_ns = return_ns
            return
        if self._is_settled:
            self._is_settled = False
            if self._settled and return_ns - call_ns < LONG_NS and return_ns >= self.served_ns:
                self.served_ns, self._destination = return_ns, ""
                return
        if self._closed_ns:
            if not self._shared.name:  # it is `unrecorded`
                self._trust(name)
            return
        self._wake(return_ns)
        route, self._name = self._route(name), name
        replies = self._replies.get(route) or self._replies.setdefault(route, _RouteReplies())
        self._note_wait(name, call_ns, return_ns)
        self._learn(route, replies, return_ns - call_ns)
        if self._open:
            self._resume(route, return_ns)
        if self._reconnected and return_ns >= self._connected_ns:
            self._settle_reconnection(return_ns)
        destination, self._destination = self._destination, ""
        if destination != replies.destination or (destination and self._open):
            self._follow(name, replies, destination, call_ns, return_ns)
        self.served_ns = max(return_ns, self.served_ns)
        # A block from before the latest failure has not ended it, so the next reply must come here too.
        if replies.ordinary >= HISTORY and return_ns >= self.tried_ns:
            if not destination:
                self._trust(name)
            elif not self._open and len(settled := self._settled or {}) < _MAX_WORKING:
                self._settled, settled[name] = settled, (self._path, destination)

    def repeat_redirect(self, name: str, path: str) -> str:
        """A shortcut for `note_redirect`. Returns "" and notes nothing, unless this name usually leads to this path."""
        if not (self._settled and (known := self._settled.get(name)) and known[0] == path):
            return ""
        self._path, self._destination = known
        self._is_settled = True
        return self._destination

    def note_redirect(self, name: str, path: str) -> str:
        """The reply that is noted next led to this unrelated page. Returns the destination to count it under."""
        self.working.discard(name)
        self._path, self._is_settled = path, False
        page, mark, parameters = path.partition("?")
        destination = self._shared.fold_destination(route_of(name), route_of(page) + mark + parameters)
        self._destination = "" if destination == NEW_PAGES else destination
        return destination

    def related_destination(self, name: str, page: str) -> str:
        """Return the destination to count a form under that led to a related page. That interrupts nothing."""
        return self._shared.fold_destination(f"related {name}", page)

    def is_redirect_unusual(self, route: str) -> bool:
        """Whether the redirect that was just noted begins or continues an interruption."""
        return not self._closed_ns and self._destination not in ("", self._usual_destination(route, self._destination))

    def _usual_destination(self, route: str, default: str) -> str:
        if (replies := self._replies.get(route)) is None or replies.destination is None:
            return self._shared.first_destinations.setdefault(route, default)
        return replies.usual_destination if (_REDIRECT, route) in self._open else replies.destination

    def note_failure(self, name: str, call_ns: int, return_ns: int) -> None:
        """A request or a push has failed."""
        route = self._route(name)
        self._fail((_FAILURE, route), name, call_ns, return_ns, route in self._replies or route in self._rhythms)

    def note_cancelled(self, name: str, call_ns: int, at_ns: int) -> None:
        """A request was abandoned, usually because the user is stopped."""
        if not self._closed_ns:
            self.note_activity(at_ns)
            self._note_wait(name, call_ns, at_ns)

    def note_auxiliary(self, name: str, at_ns: int) -> None:
        """Something has succeeded that is no service, such as a subscription, a ping or a message without a reply."""
        if not self._closed_ns:
            self.note_activity(at_ns)
            if not self.has_one_route:
                self._replies.setdefault(route := route_of(name), _RouteReplies())
                self._end((_FAILURE, route), at_ns)

    def note_activity(self, at_ns: int) -> None:
        try:
            if not self._closed_ns:
                self._wake(at_ns)
                self.tried_ns = max(at_ns, self.tried_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def begin_row_wait(self, at_ns: int) -> None:
        self._rowless_ns = at_ns

    def end_row_wait(self, at_ns: int, *, has_row: bool) -> None:
        if has_row:
            self._row_ns, self._rowless_ns = at_ns, 0

    def note_empty_task(self, at_ns: int) -> None:
        try:
            if self.lacks_row:
                return
            if not self.empty_tasks:
                self._idle_since_ns = self.active_ns or at_ns
                self.forget_working()
            self.empty_tasks += 1
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _wake(self, at_ns: int) -> None:
        shared = self._shared
        if not (self.served_ns or self.tried_ns):
            shared.active_users += 1
            shared.watched.add(self)
        if self.empty_tasks:
            self.empty_tasks, shared.longest_idle_ns = 0, max(shared.longest_idle_ns, at_ns - self._idle_since_ns)

    def _route(self, name: str) -> str:
        return "" if self.has_one_route else route_of(name)

    def share_working(self, copy: dict[str, Any]) -> None:
        """Have a client's copy of `working` emptied with it, once."""
        if self._closed_ns:
            return
        if len(self._copies) >= _MAX_WORKING:  # each visitor has a new client
            self.forget_working()
        self._copies += (copy,)

    def forget_working(self) -> None:
        """Have the next reply of each name passed to `note_reply`."""
        self.working.clear()
        self._settled = None
        for copy in self._copies:
            copy.clear()
        self._copies = ()

    def _trust(self, name: str) -> None:
        if len(self.working) < _MAX_WORKING:
            self.working.add(name)

    def _learn(self, route: str, replies: _RouteReplies, took_ns: int) -> None:
        """After a slow reply, further ones are usual for this user only, and only until quick ones are back."""
        usual_ns = self._shared.usual_ns.get(route, took_ns)
        if took_ns > overdue_after_ns(usual_ns):
            replies.ordinary, replies.slow_ns = 0, max(replies.slow_ns, took_ns)
            self.forget_working()
            return
        # Most short replies of a known route skip this method. Those that reach it often come from the end of an
        # outage, and would make the longer waits of this and every later outage look ordinary.
        if took_ns >= LONG_NS or route not in self._shared.known_routes:
            self._shared.usual_ns[route] = max(usual_ns, took_ns)
        replies.ordinary += HISTORY if self.has_one_route else 1
        if replies.ordinary >= HISTORY:
            replies.slow_ns = 0
            self._shared.known_routes.add(route)

    def _note_wait(self, name: str, call_ns: int, until_ns: int) -> None:
        """Open an interruption if the request was overdue."""
        if until_ns - call_ns < LONG_NS or (route := self._route(name)) not in self._shared.usual_ns:
            return
        replies = self._replies.get(route) or _RouteReplies()
        usual_ns = max(self._shared.usual_ns[route], replies.slow_ns)
        if (overdue_ns := call_ns + overdue_after_ns(usual_ns)) >= until_ns:
            return
        # Other routes can supply the history, unless this one has been slow and may be a long poll.
        was_regular = replies.ordinary >= HISTORY or (self._has_history and not replies.slow_ns)
        row = self._extend((_WAIT, route), name, call_ns, overdue_ns, was_regular)
        row.last_s, row.usual_s = until_ns / NS_PER_S, usual_ns / NS_PER_S

    def _fail(self, key: _Key, name: str, call_ns: int, return_ns: int, was_regular: bool) -> None:
        if not self._closed_ns:
            rhythm = self._rhythms.get(key[1])
            if rhythm is not None and rhythm.last_ns > return_ns:  # a stream fails with the times of its head
                call_ns = return_ns = rhythm.last_ns
            self.note_activity(return_ns)
            self._extend(key, name, call_ns, return_ns, was_regular).failures += 1
            if was_regular:
                self._failed_ns = return_ns

    def _resume(self, route: str, at_ns: int) -> None:
        self._count_unserved(at_ns)
        at_s, ended = at_ns / NS_PER_S, ((_FAILURE, route), (_WAIT, route), _CONNECTION)
        is_diverted = self._destination and self.is_redirect_unusual(route)
        for key, row in list(self._open.items()):
            if is_diverted and row.destination == self._destination and key[1] != route:
                continue  # one more route that leads to the login page
            if row.kind is not _PUSH and row.last_s <= at_s:
                row.resumed_s = row.resumed_s or at_s
                if key in ended:
                    self._end(key, at_ns)

    def _follow(self, name: str, replies: _RouteReplies, destination: str, call_ns: int, return_ns: int) -> None:
        """Compare where a request has led with where the previous one did."""
        route, previous = self._route(name), replies.destination
        key, replies.usual_destination = (_REDIRECT, route), self._usual_destination(route, destination)
        replies.destination = destination
        if destination != previous:
            self._settled = None  # other names may share the route
            self._end(key, return_ns)
        if destination and destination != replies.usual_destination:
            row = self._extend(key, name, call_ns, return_ns, previous is not None)
            row.destination, row.failures = destination, row.failures + 1

    # -- connections and pushes ------------------------------------------------------------------------------------

    def note_connection(self, at_ns: int) -> None:
        if not self._closed_ns:
            if self.is_disconnected:
                self._reconnected = self._take(_CONNECTION, at_ns)
                for rhythm in self._rhythms.values():
                    rhythm.expect_snapshot(at_ns)
            for key in [key for key in self._open if key[0] is _OLD_MESSAGES]:
                self._end(key, at_ns)
            self._backlog = None
            self._connected_ns, self._replaced_ns = at_ns, self._disconnected_ns
            self.listen(at_ns)

    def note_connection_failure(self, name: str, began_ns: int, at_ns: int) -> None:
        if row := self._reconnected:
            row.has_relapsed, row.end_s = True, max(row.end_s, at_ns / NS_PER_S)
            self._settle_reconnection()
        self._disconnected_ns = at_ns
        self._fail(_CONNECTION, name, began_ns, at_ns, bool(self.served_ns or self._connected_ns))

    def _settle_reconnection(self, served_ns: int = 0) -> None:
        if row := self._reconnected:
            self._reconnected, row.resumed_s = None, served_ns / NS_PER_S or None
            self._shared.ended.add(row)

    def note_push(self, name: str, at_ns: int) -> None:
        """A push, or an event of a stream, has arrived."""
        if self._closed_ns:
            return
        route = route_of(name)
        rhythm = self._rhythms.get(route) or self._new_rhythm(name, at_ns)
        is_ordinary = rhythm.is_regular and at_ns - rhythm.last_ns <= rhythm.usual_ns
        if not is_ordinary or self._open or self.empty_tasks or self._reconnected:
            self._wake(at_ns)
            self._name = name
            self._note_gap(route, rhythm, at_ns)
            self._end((_FAILURE, route), at_ns)
            self._end(_CONNECTION, at_ns)
            if rhythm.is_regular or at_ns - self._connected_ns >= LONG_NS:  # otherwise it may be a greeting
                self._settle_reconnection(at_ns)
        rhythm.last_ns = at_ns
        if at_ns >= self.served_ns:  # noqa: PLR1730 - quicker than `max`
            self.served_ns = at_ns
        rhythm.paused_ns = rhythm.excused_ns = 0

    def note_old_message(self, name: str, open_ns: int, at_ns: int) -> None:
        """The script has taken a message from a stream or connection that has ended, and was open until `open_ns`."""
        if not self._closed_ns and at_ns - open_ns >= LONG_NS:
            self.note_activity(at_ns)
            self._extend((_OLD_MESSAGES, route_of(name)), name, open_ns, at_ns, True)
            if self._backlog:  # the end may have waited behind it
                self.note_backlog(name, self._backlog[1], open_ns)

    def note_backlog(self, name: str, opened_ns: int, at_ns: int) -> None:
        """The script has taken a message that had waited, from a stream or connection that began at `opened_ns`."""
        self._backlog = name, opened_ns, at_ns

    def listen(self, at_ns: int, topic: str | None = None) -> None:
        """The script waits for the pushes of this topic, or for any."""
        try:
            self.note_activity(at_ns)
            for rhythm in self._rhythms.values():
                rhythm.ask_again(topic)
                if rhythm.topic is not StreamOfPushes and (topic is None or rhythm.topic in (None, topic)):
                    rhythm.resume(at_ns)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def stop_listening(self, at_ns: int, names: Collection[str] | None = None, topic: str | None = None) -> None:
        """The script expects no more pushes of these names, or of any, until it listens to `topic` again."""
        try:
            routes = None if names is None else set(map(route_of, names))
            if routes is None:
                self._disconnected_ns = at_ns
            for route, rhythm in self._rhythms.items():
                if rhythm.topic is not StreamOfPushes and (routes is None or route in routes) and not self._closed_ns:
                    rhythm.leave(at_ns, topic)
                    rhythm.pause(at_ns, topic)
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def note_end_of_pushes(self, name: str, at_ns: int, topic: str) -> None:
        """The server has ended a subscription in order. The user may still be unserved, but no wait is open."""
        if rhythm := self._rhythms.get(route_of(name)):
            rhythm.left_ns, rhythm.left_topic = max(at_ns, rhythm.last_ns), topic

    def begin_stream(self, name: str, stream: StreamOfPushes, at_ns: int) -> None:
        if self._open and not self._closed_ns:
            self._end((_OLD_MESSAGES, route_of(name)), at_ns)
        if self._backlog and route_of(self._backlog[0]) == route_of(name):
            self._backlog = None
        self.read_stream(name, stream, at_ns)

    def read_stream(self, name: str, stream: StreamOfPushes, at_ns: int) -> None:
        if not self._closed_ns:
            rhythm = self._rhythms.get(route_of(name)) or self._new_rhythm(name, at_ns)
            rhythm.resume(at_ns)
            if self._failed_ns > self._connected_ns:  # it replaces a stream that failed
                rhythm.expect_snapshot(at_ns)
            rhythm.stream, rhythm.topic, self._connected_ns = stream, StreamOfPushes, at_ns

    def leave_stream(self, name: str, stream: StreamOfPushes, at_ns: int) -> None:
        rhythm = self._rhythms.get(route_of(name))
        if rhythm is not None and rhythm.stream in (stream, None) and not self._closed_ns:
            rhythm.pause(at_ns, StreamOfPushes)

    def _new_rhythm(self, name: str, at_ns: int) -> PushRhythm:
        route = route_of(name)
        return self._rhythms.setdefault(route, PushRhythm(name, at_ns, self._shared.peers[route]))

    def _note_gap(self, route: str, rhythm: PushRhythm, at_ns: int) -> None:
        if not rhythm.peers.has_repeated and max(self._connected_ns, self._disconnected_ns) < rhythm.last_ns < at_ns:
            rhythm.peers.has_repeated = True
        if rhythm.is_overdue(at_ns):
            self._note_silence(route, rhythm, at_ns)
        if (row := self._open.get((_PUSH, route))) is None:
            if self._failed_ns <= rhythm.last_ns or rhythm.is_regular:  # an outage must not create a rhythm
                rhythm.learn(rhythm.silence_ns(at_ns))
        elif row.resumed_s is None:
            self._count_unserved(at_ns)
            row.resumed_s = at_ns / NS_PER_S
            if self._connected_ns > max(rhythm.last_ns, at_ns - overdue_after_ns(rhythm.usual_ns)):
                # They came as soon as it had reconnected, which it may have put off for a think time.
                row.last_s = max(row.first_s, self._failed_ns / NS_PER_S)
            row.last_s = min(row.last_s, row.resumed_s)
        elif at_ns - (resumed_ns := int(row.resumed_s * NS_PER_S)) >= LONG_NS:  # more than one burst has come
            # A silence is a lull only if no failure or new connection has followed the last push before it.
            if max(self._failed_ns, self._connected_ns) + rhythm.usual_ns < row.first_s * NS_PER_S:
                rhythm.learn_lull(resumed_ns - int(row.first_s * NS_PER_S))
            self._end((_PUSH, route), resumed_ns)

    def _note_silence(self, route: str, rhythm: PushRhythm, now_ns: int) -> None:
        overdue_ns = rhythm.last_ns + rhythm.excused_ns + overdue_after_ns(rhythm.usual_ns)
        is_new = (_PUSH, route) not in self._open
        row = self._extend((_PUSH, route), rhythm.name, rhythm.last_ns + rhythm.usual_ns, overdue_ns, True)
        row.last_s = ((rhythm.paused_ns or now_ns) - rhythm.usual_ns) / NS_PER_S
        if is_new:
            row.served_s, row.usual_s = rhythm.last_ns / NS_PER_S, rhythm.usual_ns / NS_PER_S

    def _is_in_gap(self, route: str, rhythm: PushRhythm, now_ns: int) -> bool:
        """Whether it is waiting for a regular push, and no interruption shows since when."""
        row = self._open.get((_PUSH, route)) if self._open else None
        if row and row.resumed_s is None and rhythm.news_ns == rhythm.last_ns:
            return False
        waited_ns = now_ns - rhythm.news_ns - rhythm.excused_ns
        return rhythm.is_regular and waited_ns > LONG_NS and rhythm.is_listening(now_ns)

    def _gap(self, rhythm: PushRhythm, now_ns: int, ending: InterruptionEnd) -> Interruption:
        news_s, now_s = rhythm.news_ns / NS_PER_S, now_ns / NS_PER_S
        times = news_s + rhythm.excused_ns / NS_PER_S, news_s, now_s, now_s, now_s
        row = Interruption(self._shared.name, InterruptionKind.GAP, rhythm.name, ending, *times)
        row.usual_s, row.previous_s, row.activity = rhythm.usual_ns / NS_PER_S, self._noticed_s, Activity.WAITING
        return row

    def _count_gap(self, route: str, rhythm: PushRhythm, now_ns: int) -> None:
        key, gaps = (route, rhythm.news_ns // NS_PER_S), self._shared.gaps
        if key in gaps:
            gaps[key].users += 1
        else:
            gaps[key] = self._gap(rhythm, now_ns, InterruptionEnd.OPEN)

    # -- interruptions ---------------------------------------------------------------------------------------------

    def _extend(self, key: _Key, name: str, first_ns: int, at_ns: int, was_regular: bool) -> Interruption:
        """Return the open interruption, or a new one, which has lasted until `at_ns`."""
        at_s = at_ns / NS_PER_S
        self.forget_working()
        if (row := self._open.get(key)) is None:
            noticed_s = max(at_s, self._noticed_s or at_s)  # in order, so that one of them is the user's first
            times = first_ns / NS_PER_S, noticed_s, at_s, at_s
            row = self._open[key] = Interruption(self._shared.name, key[0], name, InterruptionEnd.OPEN, *times)
            row.served_s, row.was_regular = self.served_ns / NS_PER_S or None, was_regular
            row.previous_s, self._noticed_s = self._noticed_s, noticed_s
        elif row.resumed_s is not None:
            row.resumed_s, row.has_relapsed = None, True
        row.last_s = max(row.last_s, at_s)
        return row

    def _end(self, key: _Key, at_ns: int) -> None:
        if key in self._open:
            row = self._take(key, at_ns)
            row.resumed_s = row.resumed_s or row.end_s
            self._shared.ended.add(row)

    def _take(self, key: _Key, at_ns: int) -> Interruption:
        """End an open interruption, and return it."""
        self._count_unserved(at_ns)
        row = self._open.pop(key)
        row.ending, row.end_s = InterruptionEnd.SERVED, max(at_ns / NS_PER_S, row.last_s)
        row.activity, row.is_primary = Activity.BUSY, False
        return row

    def _count_unserved(self, until_ns: int) -> None:
        """Count the user for the seconds that have ended while it was unserved, also if that shows only now.

        The time after another route has resumed it counts only when it fails again, or stops without a success.
        """
        if (until_s := until_ns // NS_PER_S) <= self._counted_s:
            return
        rows = (row for row in self._open.values() if row.resumed_s is None or self._closed_ns)
        if begins_s := [row.first_s for row in rows if row.leaves_unserved]:
            for second in range(max(self._counted_s, int(min(begins_s))), until_s):
                self._shared.unserved[second] += 1
            self._counted_s = until_s

    def open_interruptions(self, now_ns: int) -> Collection[Interruption]:
        """Bring the open interruptions up to date, and return them. They change when the user next runs."""
        now_ns = self._closed_ns or now_ns
        if self.served_ns != self._seen_ns:
            # A step across a failure or an interruption is not ordinary.
            if self._seen_ns > max(self._failed_ns, (self._noticed_s or 0) * NS_PER_S):
                self._gaps, self._gap_ns = self._gaps + 1, max(self._gap_ns, self.served_ns - self._seen_ns)
            self._seen_ns = self.served_ns
        for route, rhythm in self._rhythms.items():
            if now_ns - rhythm.last_ns > LONG_NS and rhythm.is_regular and rhythm.is_up_to_date:
                if rhythm.is_overdue(now_ns):
                    self._note_silence(route, rhythm, now_ns)
                if not self._closed_ns and self._is_in_gap(route, rhythm, now_ns):
                    self._count_gap(route, rhythm, now_ns)
        if not self._open:
            if self._closed_ns:
                self._shared.watched.discard(self)
            return ()
        self._count_unserved(now_ns + NS_PER_S * bool(self._closed_ns and self._shared.stopped_ns))
        rows = self._open.values()
        primary = max(rows, key=lambda row: (row.leaves_unserved, row.was_regular, row.last_s))
        activity = self._activity()
        for (kind, route), row in self._open.items():
            row.end_s, row.is_primary, row.activity = max(now_ns / NS_PER_S, row.last_s), row is primary, activity
            if kind is _PUSH:
                row.activity = Activity.WAITING if self._rhythms[route].is_listening(now_ns) else Activity.ASLEEP
        return rows

    def _activity(self) -> Activity:
        if any(row.kind is _WAIT and row.resumed_s is None for row in self._open.values()):
            return Activity.WAITING
        if self.lacks_row:
            return Activity.ASLEEP
        if self.empty_tasks:
            return Activity.IDLE
        return Activity.ASLEEP if self._was_asleep or self.is_asleep() else Activity.BUSY

    def close(self, at_ns: int) -> None:
        """The user begins to stop. What `on_stop` sends does not show whether it was served."""
        try:
            if not self._closed_ns:
                self._closed_ns, self._was_asleep, self.is_asleep = at_ns, self.is_asleep(), bool
                self.forget_working()
                self._note_final_silence()
                self._note_final_backlog()
                if self._rhythms or self._reconnected:
                    self._note_final_waits(at_ns)
                    self._note_open_waits(min(at_ns, self._shared.stopped_ns or at_ns))
        except Exception as error:
            internal_errors.add_and_log(error)
            raise

    def _note_final_backlog(self) -> None:
        if self._backlog:
            name, opened_ns, read_ns = self._backlog
            times = opened_ns / NS_PER_S, opened_ns / NS_PER_S, read_ns / NS_PER_S, self._closed_ns / NS_PER_S
            row = Interruption(self._shared.name, InterruptionKind.BACKLOG, name, InterruptionEnd.EXCUSED, *times)
            self._shared.ended.add(row)

    def _note_final_waits(self, at_ns: int) -> None:
        """Record what it had not got yet: its next regular pushes, or anything on its new connection."""
        is_counted = bool(self.open_interruptions(at_ns))
        for route, rhythm in sorted(self._rhythms.items(), key=lambda item: item[1].news_ns):
            if rhythm.is_up_to_date and self._is_in_gap(route, rhythm, at_ns):
                row = self._gap(rhythm, at_ns, InterruptionEnd.EXCUSED)
                row.is_primary, is_counted = not is_counted, True
                self._shared.ended.add(row)
        if self._reconnected:
            self._reconnected.is_primary = not is_counted
            self._settle_reconnection()

    def _note_open_waits(self, end_ns: int) -> None:
        """Record the last wait for each push, however irregular, for the limits. A stream records its own."""
        for rhythm in self._rhythms.values():
            if rhythm.topic is StreamOfPushes:
                continue
            waited_ns, is_due = rhythm.open_wait_ns(end_ns), rhythm.peers.has_repeated
            if not is_due and rhythm.history_ns and rhythm.last_ns < self._replaced_ns:  # once per connection
                waited_ns = max(min(waited_ns, (rhythm.paused_ns or end_ns) - self._connected_ns), 0)
                is_due = waited_ns > LONG_NS
            self._shared.open_waits.append((rhythm.name, waited_ns, end_ns, is_due))

    def _note_final_silence(self) -> None:
        overdue_ns = max(self.served_ns, self._row_ns) + overdue_after_ns(self._gap_ns)
        if not self._has_history or overdue_ns >= self._closed_ns or self.has_one_route:
            return
        is_explained = any(row.leaves_unserved for row in self.open_interruptions(self._closed_ns))
        if not is_explained and self._activity() is not Activity.ASLEEP:
            row = self._extend((InterruptionKind.SILENCE, ""), self._name, self.served_ns, overdue_ns, True)
            row.last_s, row.usual_s = (self._closed_ns - self._gap_ns) / NS_PER_S, self._gap_ns / NS_PER_S
            self._shared.watched.add(self)

    def leave(self, ending: InterruptionEnd, at_ns: int, *, is_still_counted: bool = False) -> None:
        """The user has ended before the test. `is_still_counted`: it is among the running users of this second."""
        self.close(at_ns)
        for row in self.open_interruptions(at_ns):
            row.ending = ending
            self._shared.ended.add(row)
        if is_still_counted:
            self._count_unserved(at_ns + NS_PER_S)
        self._open.clear()
        self._rhythms.clear()
