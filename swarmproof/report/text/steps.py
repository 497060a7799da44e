"""The lines of `swarmproof try`."""

from collections.abc import Iterator
from itertools import zip_longest
from typing import Final

from swarmproof.records.examples.exchange import page_text
from swarmproof.records.examples.steps import Request, Step

_NAME_WIDTH: Final = 20
_REQUEST_WIDTH: Final = 28
_LABEL_WIDTH: Final = 6
#: The length of a body without -v.
_BRIEF_CHARS: Final = 400
_BRIEF_UNREAD_CHARS: Final = 100


def step_lines(step: Step, *, is_verbose: bool = False, has_bodies: bool = True) -> list[str]:
    lines = [] if step.owner else list(step.notes)
    explained, problems = list(step.problems), list(step.problems)
    has_failed_request = any(request.exchange.error for request in step.requests)
    requests = step.requests if step.owner or step.has_failed or is_verbose else []
    for request, following in zip_longest(requests, requests[1:]):
        is_last = following is None
        if is_last and step.omitted_requests:
            lines.append(f"... {step.omitted_requests} more requests")
        # An exception or a reader's wrong result usually follows from the latest reply.
        is_suspect = bool(request.exchange.error or (is_last and step.problems and not has_failed_request))
        lines.append(_request_line(request, has_place=is_suspect or is_verbose))
        may_be_reply = request.is_push and following is not None and following.exchange.error
        if not request.was_sent:
            lines.append("not sent")
        elif has_bodies and (is_suspect or may_be_reply or is_verbose):
            lines += _bodies(request, is_verbose=is_verbose)
        error, status = request.exchange.error, request.exchange.status
        has_status = status >= "400" if request.is_http else bool(status and request.exchange.reply)
        if error and (problem := next((text for text in problems if text.startswith(error)), None)):
            lines += _labelled("error", problem)
            problems.remove(problem)
        elif error and not (has_status or any(text.startswith(error) for text in explained)):
            lines += _labelled("error", error if is_verbose else _brief(error))
            if not (status or request.exchange.reply):
                lines += _labelled("host", step.host)
            explained.append(error)
    for problem in problems:
        lines += _labelled("error", problem)
    if step.has_failed or step.user_number > 1:
        lines += _circumstances(step, is_verbose=is_verbose, has_bodies=has_bodies)
    lines += step.notes if step.owner else ()
    lines = lines or ["no request" if step.owner else "ok"]
    name = f"  {step.name}" if step.owner else step.name
    if len(name) >= _NAME_WIDTH:
        lines.insert(0, "")
    return [f"{'' if number else name:<{_NAME_WIDTH}} {line}".rstrip() for number, line in enumerate(lines)]


def _circumstances(step: Step, *, is_verbose: bool, has_bodies: bool) -> Iterator[str]:
    for label, text in step.details if has_bodies else ():
        line = text.replace("\n", " ")  # blanks within a value may be the mistake
        yield f"{label} {line if is_verbose else _cut(line, _BRIEF_CHARS)}"
    for file, numbers in step.feed_lines.items():
        yield from _labelled("feed", f"{file}, line{'s' * (len(numbers) > 1)} {', '.join(map(str, numbers))}")


def _request_line(request: Request, *, has_place: bool) -> str:
    exchange = request.exchange
    status = exchange.status or ("failed" if exchange.error else "ok")
    took = "" if request.took_ms is None else f"{request.took_ms:.0f} ms"
    notes = filter(None, (f"{request.count} times" if request.count > 1 else "", request.place if has_place else ""))
    return f"{_brief(exchange.request):<{_REQUEST_WIDTH}} {status:>6} {took:>8}   {'   '.join(notes)}"


def _bodies(request: Request, *, is_verbose: bool) -> Iterator[str]:
    exchange = request.exchange
    status_line = f"{exchange.status} {exchange.reason_phrase}" if exchange.reason_phrase else ""
    # Without a body, only the status line and the headers can show why a request was refused.
    shows_head = is_verbose or (request.is_http and exchange.error and exchange.status and not exchange.reply)
    for label, first_line, headers, body in (
        ("sent", "", exchange.request_headers, exchange.request_body),
        ("got", status_line, exchange.reply_headers, exchange.reply),
    ):
        head = [first_line, *(f"{name}: {value}" for name, value in headers)] if shows_head else []
        parts = (body.partition("\n")[0], body.partition("\n\n")[2]) if request.is_handshake else (body,)
        shown = body if is_verbose else _brief(" ".join(map(page_text, parts)))
        yield from _labelled(label, "\n".join(filter(None, [*head, shown])))
    if exchange.status == "401" and exchange.request_headers:
        sent = {name.lower() for name, _ in exchange.request_headers}
        if sent.isdisjoint(("authorization", "cookie")):
            yield "the request had no Authorization or Cookie header"
    for text in request.unread:
        yield from _labelled("got", text if is_verbose else _brief(text, _BRIEF_UNREAD_CHARS))


def _brief(text: str, chars: int = _BRIEF_CHARS) -> str:
    return _cut(" ".join(text.split()), chars)


def _cut(line: str, chars: int) -> str:
    return line if len(line) <= chars else f"{line[:chars]}…"


def _labelled(label: str, text: str) -> list[str]:
    return [f"{'' if number else label:<{_LABEL_WIDTH}}{line}" for number, line in enumerate(text.splitlines())]
