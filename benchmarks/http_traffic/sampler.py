"""A sampling profiler, loaded as a second locustfile. It runs from SIGUSR1 to SIGUSR2, and writes profile.txt.

cProfile loses track at greenlet switches, and overstates short functions. Here time in C counts for the calling line.
"""

import atexit
import os
import signal
import time
from collections import Counter
from pathlib import Path
from types import CodeType, FrameType

_FOLDER = Path(os.environ.get("TRAFFIC_FOLDER", "."))
_INTERVAL_S = 0.0005
_own: Counter[CodeType] = Counter()
_inclusive: Counter[CodeType] = Counter()
_lines: Counter[tuple[CodeType, int]] = Counter()
_last_ns = 0


def _schedule(*_: object) -> None:
    global _last_ns
    _last_ns = time.thread_time_ns()
    signal.setitimer(signal.ITIMER_REAL, _INTERVAL_S)  # the CPU timers tick too slowly for runs of seconds


def _sample(_: int, frame: FrameType | None) -> None:
    spent_ns = time.thread_time_ns() - _last_ns
    if frame is not None:
        _own[frame.f_code] += spent_ns
        _lines[frame.f_code, frame.f_lineno] += spent_ns
    while frame is not None:
        _inclusive[frame.f_code] += spent_ns
        frame = frame.f_back
    _schedule()


def _write() -> None:
    def name(code: CodeType) -> str:
        return f"{code.co_qualname}  {'/'.join(Path(code.co_filename).parts[-2:])}"

    total = _own.total()
    text = ["   own  incl.  function"]
    text += [f"{ns / total:6.1%} {_inclusive[code] / total:6.1%}  {name(code)}" for code, ns in _own.most_common(45)]
    text += ["   own  line"]
    text += [f"{ns / total:6.1%}  {name(code)}:{line}" for (code, line), ns in _lines.most_common(20)]
    (_FOLDER / "profile.txt").write_text("\n".join(text), encoding="utf-8")


signal.signal(signal.SIGALRM, _sample)
signal.signal(signal.SIGUSR1, _schedule)
signal.signal(signal.SIGUSR2, lambda *_: signal.signal(signal.SIGALRM, lambda *_: None))
atexit.register(_write)
(_FOLDER / "sampler.pid").write_text(str(os.getpid()), encoding="ascii")
