"""LASTSAVE and the age of the data on disk follow a clock that was ahead, and is corrected."""

import time

import pytest

from persisted import info, ok, setting
from shifted_clocks import ShiftedCluster
from torc_cluster import wait_until

HOUR = 3600


def set_ahead(cluster, seconds):
    for node in cluster.nodes:
        node.set_ahead(seconds)


def has_saved_between(node, earliest, latest):
    shown = (ok(node, "LASTSAVE"), int(info(node)["rdb_last_save_time"]))
    return all(int(earliest) <= each <= latest for each in shown)


@pytest.fixture
def saved_ahead(request):
    with ShiftedCluster(2, ["--threads", 1, "--persist", request.param], steady=True) as cluster:
        for node in cluster.nodes:
            wait_until(lambda: setting(node, "persist") == request.param)
        set_ahead(cluster, HOUR)
        ok(cluster[0], "SAVE")
        for node in cluster.nodes:
            wait_until(lambda: ok(node, "LASTSAVE") > time.time() + HOUR / 2)
        yield cluster


@pytest.mark.parametrize("saved_ahead", ["snapshot", "everysec"], indirect=True)
def test_the_next_save_has_the_corrected_time(saved_ahead):
    set_ahead(saved_ahead, 0)
    corrected = time.time()
    ok(saved_ahead[0], "SET", "key", 1)
    ok(saved_ahead[0], "SAVE")
    for node in saved_ahead.nodes:
        wait_until(lambda: has_saved_between(node, corrected, time.time()))
        wait_until(lambda: int(info(node)["persist_age_ms"]) > 0)


@pytest.mark.parametrize("saved_ahead", ["snapshot"], indirect=True)
def test_the_last_save_ages_without_another_one(saved_ahead):
    set_ahead(saved_ahead, 0)
    for node in saved_ahead.nodes:
        assert has_saved_between(node, time.time() - HOUR / 2, time.time())
        wait_until(lambda: int(info(node)["persist_age_ms"]) > 0)
