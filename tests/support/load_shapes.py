"""A load that lasts until the test's server has seen enough, however slow the machine is."""

from pathlib import Path

_UNTIL_LOGGED = """
import locust, pathlib

class UntilLogged(locust.LoadTestShape):
    def tick(self):
        log = pathlib.Path({log!r})
        is_done = log.exists() and log.read_text().count({word!r}) >= {count}
        return None if is_done or self.get_run_time() > 60 else ({users}, {users})
"""


def until_logged(log: Path, word: str, count: int, *, users: int) -> str:
    """Return a load shape for a locustfile. It ends when `log` has `word` so many times, or after a minute."""
    return _UNTIL_LOGGED.format(log=str(log), word=word, count=count, users=users)
