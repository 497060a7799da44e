"""Chooses the key `ready` of a generated plan's target."""


def ready_key(fixed_port: int | None, *, speaks_http: bool) -> str:
    """A server such as gunicorn listens long before it answers, which would count as a late recovery."""
    if speaks_http:
        return f"http:{fixed_port or '{port}'}"
    return f"tcp:{fixed_port}" if fixed_port else "tcp"
