"""The soak's judgement of trends, and its page. No nodes run here: ./dev soak --sabotage tries real ones."""

import math
import random
import sys

import pytest

from torc_cluster import ROOT

sys.path += [str(ROOT / "tests" / "soak"), str(ROOT / "bench")]

import soak_week  # noqa: E402 (found by the line above)
from soak_application import Holdings  # noqa: E402
from soak_cluster import disk_limit  # noqa: E402
from soak_report import Report, Round  # noqa: E402
from trends import MEASURES, NO_TREND, SAMPLES_MIN, judge  # noqa: E402

pytestmark = pytest.mark.quick
each_measure = pytest.mark.parametrize("measure", [each for each in MEASURES if each.amount != NO_TREND],
                                       ids=lambda measure: measure.name)
LEVEL = 100


def series(measure, shape, noise=0.0, count=120, seed=0):
    """shape(0 to 1) and the noise count in the least changes that matter, in the bad direction."""
    rng = random.Random(seed)
    unit = max(measure.amount, measure.share * LEVEL) * (-1 if measure.falls else 1)
    return [LEVEL + unit * (shape(place / count) + rng.gauss(0, noise)) for place in range(count)]


@each_measure
def test_a_figure_that_only_gets_worse_is_found(measure):
    assert judge(measure, series(measure, lambda time: 10 * time, noise=0.5)).startswith(
        "only falls" if measure.falls else "only grows")
    assert judge(measure, series(measure, lambda time: 10 * time, count=SAMPLES_MIN))
    assert judge(measure, series(measure, lambda time: 20 * max(0, time - 0.6), noise=0.2)), "it begins late"
    assert judge(measure, series(measure, lambda time: 10 * time + 5 * (time * 20 % 1))), "a saw that rises"


@each_measure
def test_noise_is_no_trend(measure):
    for seed in range(10):
        for count in (SAMPLES_MIN, 60):
            assert not judge(measure, series(measure, lambda time: 0, noise=10, count=count, seed=seed))


@each_measure
def test_a_figure_that_levels_off_is_no_trend(measure):
    assert not judge(measure, series(measure, lambda time: 20 * min(time, 0.6), noise=0.3))
    assert not judge(measure, series(measure, lambda time: 20 * (1 - math.exp(-5 * time))))
    assert not judge(measure, series(measure, lambda time: 10 * (time > 0.4), noise=0.3))


@each_measure
def test_an_improvement_or_a_tiny_change_is_no_trend(measure):
    assert not judge(measure, series(measure, lambda time: -time))
    assert not judge(measure, series(measure, lambda time: time))


def test_only_data_files_may_rise_for_a_whole_run():
    """They grow between two checkpoints, and have a limit instead."""
    rise = range(0, 1000, 10)
    assert [each.name for each in MEASURES if not each.falls and not judge(each, rise)] == ["data files"]


def test_the_limit_of_the_data_files_is_that_of_the_manual():
    assert "four times the node's data, plus 64 MB" in (ROOT / "docs" / "persistence.md").read_text()
    megabytes = {"used_memory": 160, "compressed_bytes_before": 60, "compressed_bytes_after": 20}
    assert disk_limit({name: str(size << 20) for name, size in megabytes.items()}) == 864 << 20


def report_of(count):
    report = Report("./dev soak --seed 7", hours=2, requests=1234)
    report.faults["kill"] = count
    for number in range(1, count + 1):
        sample = {(measure.name, "node"): 0 for measure in MEASURES} | {("descriptors", "node"): 5 * number}
        report.rounds.append(Round(number / 10, "kill", sample))
    return report


def test_the_page_marks_the_chart_of_a_finding():
    report = report_of(20)
    report.problems.append(("history", "read <b>"))
    page = report.page()
    assert page.count("<svg") == len(MEASURES)
    assert page.count('class="bad"') == page.count('class="bad"><figcaption><b>descriptors') == 1
    assert "read &lt;b&gt;" in page
    assert report.summary().splitlines()[-4:] == [
        "hours:     2.00", "requests:  1234", "faults:    20 (kill 20)", "findings:  2"]


@pytest.mark.parametrize("count", [0, 1, SAMPLES_MIN - 1])
def test_a_short_run_says_that_it_has_judged_no_trend(count):
    report = report_of(count)
    assert report.findings() == [] and "NOT judged" in report.page()


def test_the_manual_has_a_bound_for_each_event_of_the_week():
    assert set(soak_week.allowed_falls()) == {
        soak_week.RESTART, soak_week.JOIN, soak_week.REMOVAL, soak_week.GROUP, soak_week.RESTORE}


def test_the_week_finds_a_fall_of_the_keys_or_of_the_hits():
    before = Holdings(keys=1000, hit_ratio=0.5, hot_ratio=1)
    soak_week.check_fall(before, Holdings(keys=901, hit_ratio=0.451, hot_ratio=1), allowed=0.1)
    with pytest.raises(AssertionError, match="899 of 1000 keys"):
        soak_week.check_fall(before, Holdings(keys=899, hit_ratio=0.5, hot_ratio=1), allowed=0.1)
    with pytest.raises(AssertionError, match="from 0.500 to 0.449"):
        soak_week.check_fall(before, Holdings(keys=1000, hit_ratio=0.449, hot_ratio=1), allowed=0.1)
