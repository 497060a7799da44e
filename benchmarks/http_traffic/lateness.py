"""How late the requests of an open loop arrived, from the server's times alone.

The n-th request is due n / rate after the start. No request is early, so the most punctual one gives the start. A
dropped request shifts all later ones for good, whereas a backlog is caught up. A lasting shift is therefore put down to
drops, but only to as many as the tool admits: otherwise a tool that slowly falls behind would seem punctual.
"""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray


def lateness_ms(times_s: Sequence[float], rate: int, dropped: int, start_s: float, end_s: float) -> NDArray[np.float64]:
    """Return the lateness of each request that was due in a window; infinite for those that never arrived.

    `times_s` and `dropped` cover the whole run, and the window counts from the start of its schedule.
    """
    late_ms = np.full(round(end_s * rate), np.inf)
    if times_s:
        ranks = np.arange(len(times_s))
        behind_s = np.sort(times_s) - min(times_s) - ranks / rate
        behind_s -= behind_s.min()
        lasting_s = np.minimum.accumulate(behind_s[::-1])[::-1]
        skipped = np.minimum(np.rint(lasting_s * rate), dropped).astype(int)
        numbers = ranks + skipped
        wanted = numbers < len(late_ms)
        late_ms[numbers[wanted]] = np.maximum(behind_s - skipped / rate, 0)[wanted] * 1000
    return late_ms[round(start_s * rate) :]


def percentile_ms(late_ms: NDArray[np.float64], percent: float) -> float:
    """Return a percentile without interpolation, which is undefined for infinite values."""
    return float(np.percentile(late_ms, percent, method="higher"))
