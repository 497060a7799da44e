"""The limit on a process's open files, which include its sockets."""

try:
    import resource
except ImportError:  # Windows has no such limit
    resource = None  # type: ignore[assignment]


def raise_descriptor_limit() -> None:
    """As many sockets as the system lets us have without asking: ten thousand users need ten thousand."""
    if resource is None:
        return
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft != hard:
        try:
            resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        except ValueError, OSError:
            pass  # macOS names a limit that it does not grant; connecting will tell


def max_descriptors() -> int | None:
    """Return the hard limit, or None if there is none."""
    if resource is None:
        return None
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    return None if hard == resource.RLIM_INFINITY else hard


def allows_descriptors(count: int) -> bool:
    """Return whether this process may have so many files open."""
    return resource is None or not 0 <= resource.getrlimit(resource.RLIMIT_NOFILE)[0] < count
