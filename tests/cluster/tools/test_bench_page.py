"""The page of torc-bench --html, read in a real browser."""

import subprocess

import pytest

from bench_tool import commands, run_bench, run_bench_at, running_bench
from browser import Browser
from mock_cache import MockCache
from torc_cluster import BENCH, wait_until

MARKUP = "</pre><img/src=x/onerror=alert(1)>&lt;"


@pytest.fixture(scope="module")
def browser():
    with Browser() as started:
        yield started


def figures(browser, chart):
    """What the pointer shows for the chart's first line, step by step."""
    return [text.splitlines()[1].split(": ")[1] for text in browser.texts(f"#{chart} rect")]


@pytest.mark.failover
def test_the_failover_of_a_frozen_node_can_be_seen(new_cluster, browser, tmp_path):
    cluster = new_cluster(3)
    frozen = cluster.primary("count")
    other = cluster[(frozen.index + 1) % 3]

    def wait_for_writes():
        def count():
            reply = other.ask("INCRBY", "count", 0)
            return 0 if isinstance(reply, Exception) else reply

        wait_until(count, 30)
        before = count()
        wait_until(lambda: count() > before + 200, 30)

    with running_bench([frozen.port], "--mode", "direct", "--keys", 100, "--rate", 400, "--timeout", 500,
                       "--threads", 2, "--verify", "--html", tmp_path / "page.html",
                       "--weight", 1, *commands("GET __key__"),
                       "--weight", 1, *commands("INCR count")) as report:
        wait_for_writes()
        frozen.pause()
        wait_until(lambda: frozen not in cluster.primaries(other).values(), 30)
        wait_for_writes()
    frozen.resume()
    assert report["errors"]["(timed out)"] > 0 and "(wrong value)" not in report["errors"]

    browser.get((tmp_path / "page.html").as_uri())
    assert browser.texts("h2") == ["Throughput", "Latency", "Hits", "Errors", "Details"]
    errors = figures(browser, "errors")
    failed = [step for step, figure in enumerate(errors) if figure != "0"]
    assert len(browser.texts("#throughput rect.failed")) == len(failed) > 0
    good = [step for step, figure in enumerate(figures(browser, "throughput"))
            if figure != "0" and step not in failed]
    assert any(good[0] < step < good[-1] for step in failed)
    assert set(figures(browser, "hits")) - {"–"} == {"100 %"}
    for chart in ("throughput", "latency", "errors"):
        line, picture = (browser.one(f"#{chart} {part}").rect for part in (".line", "svg"))
        assert line["width"] > picture["width"] / 2 and 5 < line["height"] < picture["height"]
    assert browser.get_log("browser") == []


@pytest.mark.slow
def test_markup_stays_text_and_nothing_is_fetched(cluster, browser, tmp_path):
    run_bench(cluster, tmp_path, *commands(MARKUP), "--no-load", "--requests", 5,
              "--html", tmp_path / "page.html", code=1)
    browser.resize(400)
    browser.get((tmp_path / "page.html").as_uri())
    assert browser.texts("pre")[0].count(MARKUP) == 2  # the command, and the server's error
    assert browser.find_elements("css selector", "img, script, [src], [href]") == []
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 400
    assert browser.get_log("browser") == []


@pytest.mark.slow
def test_the_page_of_a_check_shows_its_counts(browser, tmp_path):
    with MockCache() as cache:
        cache.set = cache.values.setdefault  # keeps only the first version
        run_bench_at(cache.port, tmp_path, "--check", "--keys", 1, "--clients", 1, "--ratio", "1:0",
                     "--requests", 7, "--html", tmp_path / "page.html", code=4)
    browser.get((tmp_path / "page.html").as_uri())
    assert dict(zip(browser.texts("#check dt"), browser.texts("#check dd")))["lost writes"] == "7"
    assert browser.texts("#check .warning") == ["7"]


@pytest.mark.slow
def test_compared_runs_have_their_own_colours_and_names(cluster, browser, tmp_path):
    names = ["a.json", "b.json", "c.json", "<img src=x onerror=alert(1)>&lt;"]
    for number, name in enumerate(names, 1):
        run_bench(cluster, tmp_path, "--keys", 10, "--rate", 1000, "--requests", 250 * number)
        (tmp_path / "bench.json").rename(tmp_path / name)
    subprocess.run([BENCH, "compare", *names, "--html", "page.html"], cwd=tmp_path, check=True, timeout=60)
    browser.resize(400)
    browser.get((tmp_path / "page.html").as_uri())
    assert browser.texts("thead th")[1:] == browser.texts("#p99 header span") == names
    assert "requests is 250 in a.json" in browser.texts(".warning")[0]
    lines = browser.find_elements("css selector", "#throughput .line")
    assert len({line.value_of_css_property("stroke") for line in lines}) == 4
    assert all(line.rect["width"] > 10 for line in lines)
    assert browser.find_elements("css selector", "img, script, [src], [href]") == []
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 400
    assert browser.get_log("browser") == []
