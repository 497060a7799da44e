"""The exit codes of every command, of a run under plain Locust, and of a verdict."""

from typing import Final

EXIT_VALID: Final = 0
EXIT_INVALID: Final = 1
EXIT_UNKNOWN: Final = 2
EXIT_HARNESS: Final = 3  # could not be started, could not judge, a user's mistake
EXIT_THRESHOLD: Final = 4  # valid, and a threshold was missed
EXIT_INTERRUPTED: Final = 130  # 128 + SIGINT, as shells have it
EXIT_TERMINATED: Final = 143  # 128 + SIGTERM

#: From the best result to the worst. A proven violation outranks a harness error.
BY_SEVERITY: Final = (EXIT_VALID, EXIT_THRESHOLD, EXIT_UNKNOWN, EXIT_HARNESS, EXIT_INVALID)


def worst(*exit_codes: int) -> int:
    """The most severe of the exit codes of several results."""
    return max(exit_codes, key=BY_SEVERITY.index)
