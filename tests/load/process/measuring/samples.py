"""Samples of a generator's health."""

import numpy as np

from swarmproof.records.measurements.histogram import Histogram


def taken(lateness_us: list[int], cpu_share: float = 0.1) -> dict[str, object]:
    nothing = Histogram().pack()
    return {"lag": Histogram.of(np.array(lateness_us)).pack(), "unread": nothing, "cpu_share": cpu_share}
