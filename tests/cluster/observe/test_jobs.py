"""Background jobs: each runs at its own pace, and INFO and the metrics show them."""

import time

from http_port import scrape
from torc_cluster import parse_info, wait_until

KEYS = 300000


def jobs(node):
    """The figures of each job, by its name."""
    lines = node.ask("INFO", "jobs", direct=True).decode().split()[2:]
    pairs = (line.removeprefix("job_").split(":") for line in lines)
    return {name: {item.split("=")[0]: int(item.split("=")[1]) for item in items.split(",")}
            for name, items in pairs}


def test_hurried_expiry_does_not_hurry_the_search_for_idle_clients(new_cluster):
    node = new_cluster(1, ["--threads", 1, "--idle-timeout", 3600])[0]
    assert node.ask("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"OK"
    for first in range(0, KEYS, 50000):
        script = "for i = ARGV[1], ARGV[1] + 49999 do redis.call('SET', KEYS[1] .. i, '', 'PX', 1) end"
        assert node.ask("EVAL", script, 1, "{tag}", first) is None
    assert node.ask("DBSIZE") == KEYS

    began = time.monotonic()
    assert node.ask("CONFIG", "RESETSTAT") == b"OK"
    assert node.ask("DEBUG", "SET-ACTIVE-EXPIRE", 1) == b"OK"
    wait_until(lambda: node.ask("DBSIZE") == 0, 60)
    calls = {name: job["calls"] for name, job in jobs(node).items()}
    seconds = time.monotonic() - began

    assert calls["idle_clients"] <= seconds + 2
    assert calls["links"] <= 100 * seconds + 2
    assert calls["expiry"] > calls["links"]


def test_info_and_the_metrics_show_each_job(cluster):
    node = cluster[0]
    assert not [name for name in parse_info(node.ask("INFO")) if name.startswith("job_")]
    assert "job_expiry" in parse_info(node.ask("INFO", "everything"))
    wait_until(lambda: jobs(node)["memory"]["max_usec"] > 0)
    before = jobs(node)
    metrics = scrape(node)
    after = jobs(node)
    for name in before:
        calls = metrics.value("torc_job_calls_total", job_name=name)
        assert before[name]["calls"] <= calls <= after[name]["calls"]
        for field, metric in (("usec", "duration_seconds_total"), ("max_usec", "longest_seconds")):
            shown = round(metrics.value(f"torc_job_{metric}", job_name=name) * 1e6)
            assert before[name][field] <= shown <= after[name][field]
