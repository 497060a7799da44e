"""Why no request is sent to a path, and which option changes that."""

from dataclasses import dataclass
from enum import Enum, auto


class SkipKind(Enum):
    SIDE_EFFECT = auto()
    NO_DELETE = auto()
    TOO_MANY = auto()
    PARENT_SKIPPED = auto()
    NO_PARENT = auto()
    EXCLUDED = auto()
    #: A reference cannot be followed, or the path or the body is of a kind that is never sent.
    UNSUPPORTED = auto()
    NO_READ = auto()
    NO_CREATE = auto()


@dataclass(frozen=True)
class Skip:
    kind: SkipKind
    reason: str
    #: With `--include` of this pattern, the resource is tried.
    include: str = ""
    #: With a `--parameter` for each of these placeholders, it needs no parent that is skipped or missing.
    parameters: tuple[str, ...] = ()
    #: The pattern for an `--include` that it needs besides those parameters.
    further_include: str = ""

    def __str__(self) -> str:
        return self.reason
