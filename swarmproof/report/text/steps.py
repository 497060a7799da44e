"""The lines of `swarmproof try`."""

import json
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import zip_longest
from typing import Any, Final

from swarmproof.records.examples.steps import DENIED, HTML_MARK, Request, Step
from swarmproof.records.periods import show_s
from swarmproof.records.plain_text import printable

_NAME_WIDTH: Final = 20
_REQUEST_WIDTH: Final = 28
_LABEL_WIDTH: Final = 6
#: The length of a body without -v.
_BRIEF_CHARS: Final = 400
_BRIEF_UNREAD_CHARS: Final = 100
_OUTLINE_DEPTH: Final = 5
#: HTTP defines these statuses by headers: Authorization, Allow, Accept, If-Match, Content-Type and Retry-After.
_ABOUT_HEADERS: Final = (*DENIED, "405", "406", "412", "415", "428", "429")


def step_lines(
    step: Step, *, is_verbose: bool = False, has_bodies: bool = True, earlier: Sequence[Step] = ()
) -> list[str]:
    """`earlier` has the failed steps that were shown. Their failures are not explained again."""
    earlier = () if is_verbose else earlier
    lines = [] if step.owner else list(step.notes)
    explained, problems = list(step.problems), list(step.problems)
    shown = {_failure(request) for other in earlier for request in other.requests}
    requests = step.requests if step.owner or step.has_failed or is_verbose else []
    for request, following in zip_longest(requests, requests[1:]):
        if following is None and step.omitted_requests:
            lines.append(f"... {step.omitted_requests} more requests")
        error, status = request.exchange.error, request.exchange.status
        is_suspect = _is_suspect(request, step)
        lines.append(_request_line(request, has_place=is_suspect or is_verbose))
        if request.diverted_to and not error:
            lines.append(f"REDIRECTED away from {request.name} to {request.diverted_to}")
        if error and _failure(request) in shown and not is_verbose:
            lines[-1] = f"{lines[-1].rstrip()}   as above"
            explained.append(error)
            continue
        shown.add(_failure(request))
        precedes_failure = following and following.exchange.error and not following.pushes
        is_new_push = request.is_push and precedes_failure and following and _failure(following) not in shown
        if not request.was_sent:
            lines.append("not sent")
        elif has_bodies and (is_suspect or is_new_push or is_verbose):
            lines += _bodies(request, is_verbose=is_verbose)
        has_status = status >= "400" if request.is_http else bool(status and request.exchange.reply)
        needs_host = is_suspect and request.is_http and status == "404"
        quoting = (text for text in problems if (text.startswith(error) if step.owner else error in text))
        if error and (problem := next(quoting, None)):
            lines += [*_labelled("error", problem), *_why_unanswered(request)]
            problems.remove(problem)
        elif error and not (has_status or request.is_consequence or any(text.startswith(error) for text in explained)):
            lines += _labelled("error", error if is_verbose else _brief(error))
            lines += _why_unanswered(request)
            needs_host = not (status or request.exchange.reply)
            explained.append(error)
        if needs_host:
            lines += [line for line in _labelled("host", request.origin or step.host) if line not in lines]
    tracebacks = {text for other in earlier for text in other.problems if "\n" in text}
    for problem in problems:
        lines += _labelled("error", f"{problem.splitlines()[0]} (as above)" if problem in tracebacks else problem)
    if problems and tracebacks.issuperset(problems):
        step = replace(step, details=[])
    if step.has_failed or step.user_number > 1:
        lines += _circumstances(step, is_verbose=is_verbose, has_bodies=has_bodies)
    lines += step.notes if step.owner else ()
    if step.skipped_sleep_s:
        advice = "; if the server needs that time, raise --task-timeout" if step.has_failed else ""
        lines.append(f"skipped {show_s(step.skipped_sleep_s)} of sleep{advice}")
    lines = lines or ["no request" if step.owner else "ok"]
    name = f"  {step.name}" if step.owner else step.name
    if len(name) >= _NAME_WIDTH:
        lines.insert(0, "")
    return [f"{'' if number else name:<{_NAME_WIDTH}} {line}".rstrip() for number, line in enumerate(lines)]


def _failure(request: Request) -> tuple[object, ...]:
    exchange = request.exchange
    return request.origin, request.sent, request.got, exchange.error, *map(tuple, exchange.request_headers)


def _is_suspect(request: Request, step: Step) -> bool:
    """Return whether its bodies may explain why the step failed."""
    if request.exchange.error or not step.problems:
        return bool(request.exchange.error)
    if request.is_evidence or (not step.owner and request.exchange.status in DENIED):
        return True
    is_denied = any(other.exchange.status in DENIED for other in step.requests)
    if request.is_login and (is_denied or request.exchange.status >= "400"):
        return True
    # An exception or a reader's wrong result usually follows from the latest reply.
    return request is step.requests[-1] and not any(
        other.exchange.error or other.is_evidence for other in step.requests
    )


def _why_unanswered(request: Request) -> Iterator[str]:
    if request.lacks_tls:
        yield "the server did not answer in TLS; check the host's scheme and port"
    if count := request.push_count:
        messages = f"{count} message{'s' * (count > 1)}"
        yield f"{messages} came while it waited; {request.reply_matcher} accepted none as a reply"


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
    has_failed = request.is_http and exchange.status and (exchange.error or exchange.status >= "400")
    shows_head = is_verbose or (has_failed and (not exchange.reply or exchange.status in _ABOUT_HEADERS))
    if is_verbose:
        body, reply = exchange.request_body, f"{HTML_MARK} {exchange.reply}" if request.is_stripped else exchange.reply
    else:
        body = exchange.request_body.partition("\n")[0] if request.is_handshake else exchange.request_body
        body, reply = _cut(body.replace("\n", " "), _BRIEF_CHARS), _brief(request.plain_reply)
    sent_head = [f"{name}: {value}" for name, value in exchange.request_headers]
    reply_head = [status_line, *(f"{name}: {value}" for name, value in exchange.reply_headers)]
    yield from _labelled("sent", "\n".join(filter(None, [*(sent_head if shows_head else ()), body])))
    if has_failed and body and sent_head and not shows_head:
        types = (value for name, value in exchange.request_headers if name.lower() == "content-type")
        yield from _labelled("type", next(types, "no Content-Type header"))
    yield from _labelled("wrote", request.encoded if is_verbose else _both_ends(request.encoded, _BRIEF_CHARS))
    label = "push" if request.is_push else "got"
    yield from _labelled(label, "\n".join(filter(None, [*(reply_head if shows_head else ()), reply])))
    if not is_verbose and len(reply) > _BRIEF_CHARS:
        yield from _labelled("shape", _cut(_shape(exchange.comparable), _BRIEF_CHARS))
    if exchange.status == "401" and exchange.request_headers:
        sent = {name.lower() for name, _ in exchange.request_headers}
        if sent.isdisjoint(("authorization", "cookie")):
            yield "the request had no Authorization or Cookie header"
    for text in request.pushes:
        yield from _labelled("push", text if is_verbose else _brief(text))
    for text in request.unread:
        yield from _labelled("read", text if is_verbose else _both_ends(text, _BRIEF_UNREAD_CHARS))


def _shape(reply: str) -> str:
    """Return the names and list lengths of a JSON reply, or "" for any other."""
    try:
        return printable(_outline(json.loads(reply), _OUTLINE_DEPTH))
    except ValueError, RecursionError:
        return ""


def _outline(value: Any, depth: int) -> str:
    if isinstance(value, dict) and depth:
        members = (f"{name}: {_outline(item, depth - 1)}".removesuffix(": ") for name, item in value.items())
        return f"{{{', '.join(members)}}}"
    if isinstance(value, list) and depth:
        return f"[{len(value)} × {_outline(value[0], depth - 1) or '…'}]" if value else "[]"
    return ""


def _both_ends(text: str, chars: int) -> str:
    """A message's length is at its start, and its terminator at its end."""
    return text if len(text) <= chars else f"{text[: chars - chars // 4]}…{text[-(chars // 4) :]}"


def _brief(text: str, chars: int = _BRIEF_CHARS) -> str:
    return _cut(" ".join(text.split()), chars)


def _cut(line: str, chars: int) -> str:
    return line if len(line) <= chars else f"{line[:chars]}…"


def _labelled(label: str, text: str) -> list[str]:
    return [f"{'' if number else label:<{_LABEL_WIDTH}}{line}" for number, line in enumerate(text.splitlines())]
