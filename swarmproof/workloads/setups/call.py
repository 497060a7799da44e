"""Calls a setup's function, and explains its failure. In `swarmproof try`, each of its two parts is a step."""

import contextlib
import inspect
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any, NamedTuple

from gevent import GreenletExit

from swarmproof.core.message import ProblemError
from swarmproof.core.script_objects import attribute_of
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.rehearsal.journal import script_lines
from swarmproof.load.rehearsal.variables import script_frames
from swarmproof.load.script.exchanges import RawExchange
from swarmproof.load.script.feed_errors import FeedUsedUp
from swarmproof.load.script.observers import observing
from swarmproof.load.setups.registry import SETUPS, SetupError
from swarmproof.records.examples.exchange import safe_line
from swarmproof.workloads.setups.client import SetupClient

if TYPE_CHECKING:
    from locust.env import Environment


class Declaration(NamedTuple):
    name: str
    function: Callable[..., Any]
    takes_client: bool
    has_yield: bool
    host: str | None
    user: type | None


class FunctionCall:
    """The `SetupCall` of one function in one test."""

    def __init__(self, declared: Declaration, environment: Environment) -> None:
        self._declared, self._client = declared, SetupClient(environment, declared.host, declared.user)
        self._generator: Any = None
        self.needs_clean_up = False

    def run(self) -> None:
        declared = self._declared
        with self._step(f"setup {declared.name}"):
            value = declared.function(self._client) if declared.takes_client else declared.function()
            if declared.has_yield and inspect.isgenerator(value):
                self._generator = value
                value = self._advance()
            self._client.raise_unseen_error()
            SETUPS.store(declared.name, value)

    def clean_up(self) -> None:
        self._client.resume()
        with self._step(f"clean-up {self._declared.name}"):
            try:
                self._advance()
            except RuntimeError as error:  # Python turns a generator's StopIteration into this
                if not (isinstance(error.__cause__, FeedUsedUp) and error.__cause__.is_queue):
                    raise
            if self.needs_clean_up:
                self._generator.throw(SetupError("a @setup yields only once; yield a list to give several rows"))
            self._client.raise_unseen_error()

    def _advance(self) -> Any:
        """Return what the function yields or returns next."""
        self.needs_clean_up = False
        try:
            value = next(self._generator)
        except StopIteration as end:
            return end.value
        self.needs_clean_up = True
        return value

    @contextlib.contextmanager
    def _step(self, name: str) -> Iterator[None]:
        journal = Rehearsal.journal
        with journal.step(name) if journal else contextlib.nullcontext() as step:
            try:
                with observing():
                    yield
            except GreenletExit:
                if step:
                    step.note("not finished", was_tried=False)
                raise
            except BaseException as error:
                if journal and step:
                    if isinstance(error, SetupError):  # the reply would only show the value
                        step.captures.clear()
                    journal.on_exception(error, title=_title(error))
                raise
            else:
                for capture in step.captures if step else ():
                    capture.raw.error = ""  # the function has caught it
            finally:
                self._client.suspend()

    def explain(self, error: BaseException, *, has_bodies: bool) -> str:
        raw = None if isinstance(error, SetupError) else self._client.exchange
        if attribute_of(response := attribute_of(error, "response"), "status_code") is not None:
            raw = RawExchange("", "", response)
        credentials = raw.credentials() if raw else None
        texts = [_title(error), *script_lines(reversed(script_frames(error)))]
        lines = [safe_line(text, credentials=credentials) for text in texts]
        if raw and credentials:
            exchange, body = raw.redacted(credentials), raw.redacted(credentials, is_detailed=True).request_body
            reply = f"{exchange.status} {exchange.reason if has_bodies else ''}".strip()
            lines.append(f"sent  {exchange.request} {safe_line(body) if has_bodies else ''}".rstrip())
            lines += [f"to    {safe_line(raw.origin)}"] if raw.origin else []
            lines += [f"got   {reply}"] if reply else []
        return "\n  ".join(lines)


def _title(error: BaseException) -> str:
    if isinstance(error, ProblemError):
        return error.problem.text
    return str(error) if isinstance(error, SetupError) else ": ".join(filter(None, (type(error).__name__, str(error))))
