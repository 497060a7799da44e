"""Numbers and durations in the sentences of findings."""

import math

from swarmproof.core.units import NS_PER_S


def grouped(number: int) -> str:
    """Separate the thousands: 118 204."""
    return f"{number:,}".replace(",", " ")


def plural(count: int, thing: str) -> str:
    """`1 read`, `1 204 reads`."""
    return f"{grouped(count)} {thing}{'' if count == 1 else 's'}"


def share(count: int, total: int, thing: str) -> str:
    """`1 of 1 key is`, `2 of 5 keys are`."""
    return f"{grouped(count)} of {plural(total, thing)} {'is' if count == 1 else 'are'}"


def lasting(time_ns: int) -> str:
    """Three digits and a unit, for a sentence: `3.21 s`, `412 ms`; of a history that counts ticks `7 ns`."""
    for unit, unit_ns in (("s", 1_000_000_000), ("ms", 1_000_000), ("us", 1_000)):
        if time_ns >= unit_ns:
            units = time_ns / unit_ns
            return f"{units:.{2 if units < 9.995 else 1 if units < 99.95 else 0}f} {unit}"
    return f"{time_ns} ns"


def lasting_s(time_s: float) -> str:
    """As `lasting`, for seconds."""
    return lasting(round(time_s * NS_PER_S))


def mark_outage(at_s: float) -> str:
    """Return the step that marks an outage, never later than its start. `report.advice.next_steps` adds `--run`."""
    command = f'swarmproof mark "outage" --at {max(math.floor(10 * at_s), 0) / 10:.1f}'
    return f"if somebody caused the outage, as by a failover, run `{command}` to judge it as a fault"
