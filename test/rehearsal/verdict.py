"""Judges the measurements of a rehearsal. Each check returns a summary, or fails an assertion."""
from __future__ import annotations

import math
import statistics

from gauges import DESCRIPTORS, DISK, MEMORY, Series
from script import NETWORK_OUTAGE, SLOW_QUORUM, SPARED_MACHINES, STARVED
from timeline import Timeline

BYSTANDER_EVERY_S = 0.2
PROMPT_S, PROMPT_SHARE = 2.0, 0.99
# Growth is measured between these two fractions of the run. Both begin after script.SPARE_FROM.
WINDOWS = (0.4, 0.7), (0.7, 1.0)
GROWTH_FACTOR, GROWTH_ALLOWED = 1.1, {MEMORY: 4, DESCRIPTORS: 4, DISK: 8}
LONG_LIVED = [*(f"machine {i}" for i in SPARED_MACHINES), "gateway 1"]


def check_latency(timeline: Timeline, calls: Series) -> str:
    """`calls` has the start and duration of each cycle of acquire and release. A blocked bystander
    sends nothing, so the requests that were due meanwhile count too (coordinated omission)."""
    waits = sorted(seconds - n * BYSTANDER_EVERY_S for began, seconds in calls
                   for n in range(math.ceil(seconds / BYSTANDER_EVERY_S))
                   if not timeline.overlaps(due := began + n * BYSTANDER_EVERY_S,
                                            min(due + PROMPT_S, began + seconds),
                                            SLOW_QUORUM, STARVED, NETWORK_OUTAGE))
    share = sum(wait <= PROMPT_S for wait in waits) / len(waits)
    text = (f"{share:.2%} of {len(waits):,} locks within {PROMPT_S:g} s; median "
            f"{statistics.median(waits) * 1000:.0f} ms, 99th percentile "
            f"{waits[len(waits) * 99 // 100]:.2f} s, maximum {waits[-1]:.2f} s")
    assert share >= PROMPT_SHARE, f"only {text}"
    return text


def check_level(timeline: Timeline, gauge: str, daemons: dict[str, Series]) -> str:
    """Compares the lowest deciles, because a leak raises them and a burst of load does not."""
    def floor(series: Series, low: float, high: float) -> float:
        return statistics.quantiles([value for at, value in series if
                                     low <= (at - timeline.began) / timeline.seconds < high],
                                    n=10)[0]
    floors = {name: [floor(daemons[name], *window) for window in WINDOWS]
              for name in LONG_LIVED if name in daemons}
    text = "; ".join(f"{name}: {a:.0f}, then {b:.0f}" for name, (a, b) in floors.items())
    assert all(b <= a * GROWTH_FACTOR + GROWTH_ALLOWED[gauge] for a, b in floors.values()), \
        f"it keeps growing: {text}"
    return f"{text}; peak {max(value for series in daemons.values() for _, value in series):.0f}"
