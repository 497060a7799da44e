"""Too little memory, told in a sentence: threads that cannot start would otherwise be waited for."""

import mmap
import threading
from typing import Any

#: What a command with one thread for each of its tasks takes at least, measured on Linux.
LEAST_BYTES = 240 * 1024 * 1024

#: A stack, and what the C library sets aside for a thread's own memory.
ONE_THREAD_BYTES = 72 * 1024 * 1024

_SIGNS = ("can't start new thread", "failed to map segment", "Cannot allocate memory")

OUT_OF_MEMORY = (
    "there is no memory for another thread or process; end other programs, or raise the limit "
    "(`ulimit -v`, `ulimit -u`)"
)


def check_memory(least_bytes: int = LEAST_BYTES) -> None:
    """Reserve what is needed at least, and give it back untouched: it costs microseconds. Errors: MemoryError."""
    is_unix = hasattr(mmap, "MAP_PRIVATE")
    options: dict[str, Any] = {"flags": mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS} if is_unix else {}
    try:
        mmap.mmap(-1, least_bytes, **options).close()
    except OSError as error:
        raise MemoryError from error


def is_out_of_memory(error: BaseException) -> bool:
    """Whether a lack of memory is behind it: threads and imports have no exception of their own for that."""
    if isinstance(error, MemoryError) or any(sign in str(error) for sign in _SIGNS):
        return True
    try:
        check_memory(ONE_THREAD_BYTES)
    except MemoryError:
        return True
    return False


def start_or_run(thread: threading.Thread) -> None:
    """Start it; where the system has no room for one more, do its work here and now."""
    try:
        thread.start()
    except RuntimeError, MemoryError:
        thread.run()


def join(thread: threading.Thread) -> None:
    """Wait for its end, if it was ever started."""
    if thread.ident is not None:
        thread.join()
