"""What the commands of this benchmark share."""

import argparse
import resource
import signal
import sys
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from typing import Final

from benchmarks.http_traffic import nginx
from benchmarks.http_traffic.tools import find
from benchmarks.http_traffic.traffic import InvalidRun

MOST_FILES: Final = resource.getrlimit(resource.RLIMIT_NOFILE)[1]


@contextmanager
def benchmarking() -> Iterator[None]:
    """Prepare this process for measuring, and exit with code 2 if a run is invalid."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (MOST_FILES, MOST_FILES))
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the temporary folder is removed
    try:
        find(nginx.PROGRAM)
        yield
    except InvalidRun as problem:
        print(problem, file=sys.stderr)
        sys.exit(2)


def some_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = list(dict.fromkeys(text.split(",")))
        if not set(names) <= set(known):
            raise argparse.ArgumentTypeError(f"choose from {','.join(known)}")
        return names

    return parse
