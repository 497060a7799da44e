"""Failures by reason, from Locust's errors and the scenario's exceptions. Callers must escape the messages.

Numbers with many values (ids, times) are folded into `#`; those with few (status codes) are retained.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from swarmproof.core.yielding import interruptible
from swarmproof.records.examples.exchange import LINE_CHARS, Exchange
from swarmproof.records.examples.folding import Shapes
from swarmproof.records.examples.selection import Words, words_of
from swarmproof.records.examples.stored import Example
from swarmproof.records.run.load_info import LoadInfo, RequestError, UserError
from swarmproof.report.numbers import some
from swarmproof.report.terminal import printable

#: The console and the files for CI have so many reasons. The report has all.
MOST_ROWS: Final = 20
#: A reason that is told is cut to this: the first words of a page of HTML say as much as all of it.
MOST_CHARS: Final = 200

_QUOTED_REPLIES: Final = 2
_PUNCTUATION: Final = re.compile(r"\\t|\\r|\W")
#: The members of an RPC error that its text already has.
_ERROR_MEMBER: Final = re.compile(r'"code": -?\d+, "message":|"message":')
#: Locust keeps only an error's text, in which HTTP libraries repeat the request. `requests` ends with its name.
_FOR_URL: Final = re.compile(r""" for url: .*?(?=(?:['"]\))?$)""")
_URL_PATH: Final = re.compile(r"""(://[^\s/'"]+|with url: )/[^\s'"]*""")


@dataclass(frozen=True, slots=True)
class Failure:
    """What failed `count` times for the same reason: requests ("envelope echo"), or a task ("Echo.echo, mine.py:9")."""

    operation: str
    text: str
    count: int
    #: What the server replied in the examples of this failure.
    replies: tuple[Exchange, ...] = ()
    #: Of an exception, the request before it with its reply.
    preceded_by: str = ""


def failures_of(load: dict[str, Any], examples: Sequence[Example] = ()) -> list[Failure]:
    """Of run.json's `load`, one for each reason, the most frequent first. What cannot be read is left out."""
    info = LoadInfo.from_json(load)
    return failures_from(info.errors, info.user_errors, examples)


def failures_from(
    errors: Sequence[RequestError], user_errors: Sequence[UserError], examples: Sequence[Example]
) -> list[Failure]:
    """Return one failure for each reason, the most frequent first."""
    raised = (
        Failure(_joined(", ", one.task, one.line), _joined(": ", one.exception, one.message), one.count)
        for one in user_errors
        if one.count is not None
    )
    failures = folded([*request_failures(errors, examples), *raised])
    before = replies_before_exceptions(examples)
    return [
        replace(failure, preceded_by=before[failure.operation]) if failure.operation in before else failure
        for failure in failures
    ]


def request_failures(errors: Sequence[RequestError], examples: Sequence[Example]) -> Iterator[Failure]:
    """Yield a failure for each row of Locust's table, with its whole text."""
    return _with_replies(errors, [error.error for error in interruptible(errors)], examples)


def replies_before_exceptions(examples: Sequence[Example]) -> dict[str, str]:
    """Describe the latest reply before an exception, by the exception's task and line."""
    texts = {}
    for example in interruptible(sorted(examples, key=lambda example: example.at_ns)):
        exchange = example.exchange
        if example.is_exception and (exchange.status or exchange.reply):
            body = cut(exchange.reason, MOST_CHARS // 2) or f"with no {'text' if exchange.reply else 'body'}"
            texts[example.operation] = _joined(
                " ", cut(exchange.request, MOST_CHARS // 2), "got", exchange.status, body
            )
    return texts


def _with_replies(
    errors: Sequence[RequestError], texts: Sequence[str], examples: Sequence[Example]
) -> Iterator[Failure]:
    """Yield a failure for each row of Locust's table, with the text to show and the replies of its examples."""
    replies = defaultdict[tuple[str, str], list[Exchange]](list)
    for example in interruptible(examples):
        replies[_row_key(example.operation, example.exchange.error)].append(example.exchange)
    for error, text in zip(interruptible(errors), texts, strict=True):
        operation = _joined(" ", error.type, error.operation)
        if error.count is not None:
            yield Failure(operation, text, error.count, tuple(replies[_row_key(operation, error.error)]))


def _row_key(operation: str, error: str) -> tuple[str, str]:
    """A worker reports an error's text in quotes and with escapes, and an example has only its start."""
    return printable(operation)[:MOST_CHARS], _PUNCTUATION.sub("", printable(error[:LINE_CHARS]))[: MOST_CHARS // 2]


def with_replies(text: str, replies: Iterable[Exchange]) -> str:
    """Return an error's text, cut, and then the different replies that say more than it does."""
    stated, distinct, variants = set(words_of(text)), dict[Words, str](), set[Words]()
    for exchange in replies:
        reply = exchange.content or exchange.reason
        unstated = set(words_of(_ERROR_MEMBER.sub("", reply))) - stated
        if "N" in stated:  # the errors of our clients have it in place of each number
            unstated = set(filter(str.isalpha, unstated))
        if unstated:
            distinct.setdefault(words_of(reply, 0), exchange.reason)
            variants.add(words_of(reply))
    if not (quoted := list(distinct.values())[:_QUOTED_REPLIES]):
        return cut(text)
    more = ", or others" if len(variants) > len(quoted) else ""
    quotes = " or ".join(cut(reply, MOST_CHARS // len(quoted)) for reply in quoted)
    return f"{cut(text)}, reply: {quotes}{more}"


def failures_by_cause(errors: Sequence[RequestError], examples: Sequence[Example] = ()) -> dict[str, list[Failure]]:
    """Group failed requests whose errors differ only in the request's name or URL."""
    trimmed = [(error.operation, _FOR_URL.sub("", error.error)) for error in errors]
    name_counts = Counter(text for _, text in set(trimmed))
    general, texts = [], defaultdict[str, set[str]](set)
    for name, text in trimmed:
        cause = _URL_PATH.sub(r"\1…", text)
        # A text that several requests share has a name only by chance, as in "redirected to /login".
        if name and name_counts[text] == 1:
            cause = _without_word(cause, name)
        texts[cause].add(text)
        general.append(cause)
    shown = [cause if len(texts[cause]) > 1 else min(texts[cause]) for cause in general]
    groups = defaultdict[str, list[Failure]](list)
    for failure in folded(_with_replies(errors, shown, examples)):
        groups[failure.text].append(failure)
    return groups


def _without_word(text: str, word: str) -> str:
    return re.sub(rf"(?<![\w/]){re.escape(word)}(?![\w/])", "…", text) if word in text else text


def _joined(separator: str, *parts: object) -> str:
    return separator.join(str(part) for part in parts if part)


def folded(failures: Iterable[Failure]) -> list[Failure]:
    """One for each reason, the most frequent first."""
    failures, shapes = list(failures), Shapes(MOST_CHARS)
    for failure in interruptible(failures):  # the first texts of a shape cannot yet show where it varies
        shapes.fold(failure.operation, failure.text)
    counts: dict[tuple[str, str], int] = defaultdict(int)
    replies: dict[tuple[str, str], tuple[Exchange, ...]] = defaultdict(tuple)
    for failure in interruptible(failures):
        # What nobody is shown makes no difference.
        key = failure.operation, shapes.fold(failure.operation, failure.text)[: MOST_CHARS + 1]
        counts[key] += failure.count
        replies[key] = tuple(dict.fromkeys(replies[key] + failure.replies))
    found = [Failure(*key, count, replies[key]) for key, count in counts.items()]
    return sorted(found, key=lambda failure: (-failure.count, failure.operation, failure.text))


def failure_rows(failures: Sequence[Failure], most: int = MOST_ROWS) -> list[tuple[int, str, str]]:
    """Count, operation and reason for people to read: cut, and a last row for all that are not shown."""
    rows = [
        (
            failure.count,
            failure.operation,
            _joined(", after ", with_replies(failure.text, failure.replies), failure.preceded_by),
        )
        for failure in interruptible(failures[:most])
    ]
    if others := failures[most:]:
        rows.append((sum(failure.count for failure in others), "", f"in {some(len(others), 'more row')} of the report"))
    return rows


def failure_lines(failures: Sequence[Failure]) -> list[str]:
    """`405 × envelope connect: connection refused`, for a terminal or a log."""
    rows = failure_rows(failures)
    width = max((len(f"{count:,}") for count, _, _ in rows), default=0)
    return [
        printable(f"{f'{count:,}'.replace(',', ' '):>{width}} × {f'{operation}: ' if operation else ''}{text}")
        for count, operation, text in rows
    ]


def cut(text: str, chars: int = MOST_CHARS) -> str:
    return text if len(text) <= chars else text[: chars - 1] + "…"
