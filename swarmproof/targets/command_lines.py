"""Commands as a plan writes them: a command line, or a list of words. No shell runs them."""

import os
import re
import shlex
from collections.abc import Sequence
from typing import Final

_SHELL_OPERATORS: Final = frozenset({"&&", "||", "|", ">", ">>", "<", "&", ";"})


def split_words(command: str | Sequence[str]) -> list[str]:
    """Errors: ValueError for unbalanced quotes."""
    return shlex.split(command) if isinstance(command, str) else list(command)


def split_commands(value: object) -> list[list[str]]:
    """One command or a list of them, as the words of each. Errors: ValueError."""
    commands = value if isinstance(value, list) and not _is_one_command(value) else [value]
    return [words(command) for command in commands]


def _is_one_command(items: list[object]) -> bool:
    """`["python", "migrate.py"]` is one command, and `["python migrate.py", "python seed.py"]` are two."""
    words = [item for item in items if isinstance(item, str)]
    if not words or len(words) < len(items) or (" " in words[0] and not os.path.isfile(words[0])):
        return False
    if len(words) > 1 and (" " in words[1] or all(word.startswith("./") for word in words[:2])):
        raise ValueError('this may be one command or several; write [["program", "argument"]] or [["one"], ["two"]]')
    return True


def check_program(words: Sequence[str]) -> None:
    """Errors: ValueError if the command begins with something that only a shell understands."""
    program = words[0] if words else ""
    if program == "cd":
        raise ValueError("no shell runs it, so `cd` does not work; set the folder with the key `cwd`")
    if variable := re.match(r"(?:export )?([A-Za-z_]\w*)=", " ".join(words[:2])):
        raise ValueError(f'no shell runs it, so it cannot set {variable[1]}; use env = {{ {variable[1]} = "..." }}')
    if program in ("source", ".", "exec", "export"):
        raise ValueError(f"`{program}` needs a shell; use sh -c '...'")


def words(command: object) -> list[str]:
    if not isinstance(command, str | list) or not all(isinstance(word, str) for word in command):
        raise ValueError("a command is a string, or a list of strings")
    words = split_words(command)
    if not words:
        raise ValueError("the command is empty")
    check_program(words)
    if isinstance(command, str) and (operators := _SHELL_OPERATORS.intersection(words, command.split())):
        raise ValueError(f"{min(operators)} needs a shell; use sh -c '...', or a list of commands")
    return words
