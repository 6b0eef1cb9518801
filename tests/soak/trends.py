"""What a soak measures, and whether a series of measurements only gets worse. Pure."""

import dataclasses
import itertools
import math
import statistics
from collections.abc import Sequence

SAMPLES_MIN = 12  # with fewer, not even a straight line is certain enough
CERTAINTY = 3.3  # standard deviations: independent noise gets so far in one series of 2000
# Of the rise from the second quarter to the fourth, a straight line makes half in the last step.
LAST_STEP_MIN = 1 / 3
NO_TREND = math.inf  # as an amount: no rise matters


@dataclasses.dataclass(frozen=True)
class Measure:
    name: str
    unit: str
    # A change matters if it exceeds both of these.
    amount: float
    share: float
    falls: bool = False  # less is worse


MEASURES = (
    Measure("memory", "MB resident", 4, 0.02),
    Measure("overhead", "MB", 2, 0.05),
    Measure("descriptors", "open", 3, 0),
    Measure("files", "in the node's folders", 3, 0),
    # They rise by design until the next checkpoint, which may take most of a run. So they have a limit.
    Measure("data files", "MB", NO_TREND, 0),
    # A log always grows, so what counts is how fast.
    Measure("log", "KB in a round", 2, 0.5),
    Measure("idle CPU", "% of a core", 1, 0.25),
    Measure("median latency", "ms", 0.5, 0.5),
    Measure("p99 latency", "ms", 5, 0.5),
    Measure("keys", "in the cluster", 0, 0.03, falls=True),
    Measure("hit ratio", "%", 2, 0, falls=True),
)


def certainty_of_rise(values: Sequence[float]) -> float:
    """The test of Mann and Kendall. It only compares values, so the outliers after faults do not sway it."""
    count = len(values)
    score = sum((later > earlier) - (later < earlier) for earlier, later in itertools.combinations(values, 2))
    return score / math.sqrt(count * (count - 1) * (2 * count + 5) / 18)


def judge(measure: Measure, values: Sequence[float]) -> str | None:
    """Says how the series gets worse, if it does so beyond its noise and has not levelled off.
    The first quarter is left out: pools and caches fill then."""
    if len(values) < SAMPLES_MIN:
        return None
    sign = -1 if measure.falls else 1
    bounds = [len(values) * quarter // 4 for quarter in (1, 2, 3, 4)]
    second, third, fourth = (statistics.median(values[start:end])
                             for start, end in itertools.pairwise(bounds))
    rise = sign * (fourth - second)
    if rise <= max(measure.amount, measure.share * second) or sign * (fourth - third) < LAST_STEP_MIN * rise:
        return None
    if sign * certainty_of_rise(values[bounds[0]:]) < CERTAINTY:
        return None
    return f"only {'falls' if measure.falls else 'grows'}: {second:.6g}, {third:.6g}, {fourth:.6g}"
