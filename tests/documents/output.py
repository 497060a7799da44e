"""Compares the output that a page shows with that of another run, whose figures differ."""

import re

#: A line that replaces any number of lines.
OMISSION = "..."
#: The console indents the rest of a long line to the column after its label.
_CONTINUATION = re.compile(r"\n {10}(?=\S)")
#: The time and the machine's name, with which Locust begins a line of its log.
_LOG_PREFIX = re.compile(r"^\[.+?\] \S+?/")
#: A random id, or a figure with its groups of thousands and its unit of time.
_FIGURE = re.compile(r"\br?[0-9a-fA-F]{8,}\b|\d+(?: \d{3}\b)*(?:\.\d+)?(?: ?(?:[mµu]?s|min)\b)?")
#: Three or more cells of a table, or headings such as `p#`. Which percentiles it has depends on its counts.
_CELLS = re.compile(r"(?: (?:p?#|–)(?!\S)){3,}")
#: Words that come and go with the timing of a run, by the label of their line. Figures are `#` here.
_BY_TIMING = {
    "failed": r"; # for other reasons.*",
    "verdict": r"(?<=did not recover): .*",
    "slowest": r"# of that waiting to be sent, ",
    "waiting": r", and it had not \w+ # of (them|their connections)",
    "clients": r" \(besides .*?\)|, # had an unknown outcome|, # \w+ left waiting[^,;]*|; .*",
    "lost": r", (all )?acknowledged .*",
    "recovery": r"(?<=within #).*|(?<=there was no fault).*",
    "test": r"(?<=# user)s| \(# failed\)|; # tasks? \w+ still running at the end|; the load generator [^;]*"
    r"|; # requests? pending at that time [^;]*",
}
#: Pairs of beginnings. On a busy machine, a run that passed can print the second in place of the first.
_WHEN_BUSY = (("next ", "next for reliable response times"), ("verdict VALID ", "verdict VALID but "))


def unwrapped(text: str) -> str:
    return _CONTINUATION.sub(" ", text)


def _wording(text: str) -> list[str]:
    lines = unwrapped(text).splitlines()
    split_lines = (_FIGURE.sub("#", _LOG_PREFIX.sub("", line)).split() for line in lines)
    texts = (re.sub(_BY_TIMING.get(words[0], "$"), "", " ".join(words)) for words in split_lines if words)
    return [_CELLS.sub(" #", text) for text in texts]


def first_missing(shown: str, printed: str) -> str | None:
    """Return the wording of the first shown line that was not printed, or not in this order."""
    lines = iter(_wording(printed))
    for wanted in _wording(shown):
        substitutes = tuple(busy for usual, busy in _WHEN_BUSY if wanted.startswith(usual))
        if wanted != OMISSION and not any(line == wanted or line.startswith(substitutes) for line in lines):
            return wanted
    return None
