"""What users and servers wrote stays text on a terminal, whatever is in it."""

from swarmproof.records.plain_text import printable

__all__ = ["printable", "printable_lines"]


def printable_lines(text: str) -> str:
    """`printable` for a text of several lines."""
    return "\n".join(map(printable, text.split("\n")))
