"""The dashboard, read and clicked in a real browser."""

import contextlib
import re

import pytest
from selenium.webdriver import ActionChains, Keys

from browser import Browser
from filling import fill, numbered
from http_port import fetch, repeat, scrape
from persisted import kill_all, persisting, start, wait_ready
from recovery import fast_arguments
from ring_tool import address, run, well
from starved import starved, wait_probed
from torc_cluster import encode, parse_info, slot_of, wait_until
from users import LockedCluster

MARKUP = "<img/src=x/onerror=alert(1)>"


@pytest.fixture(scope="module")
def browser():
    with Browser() as started:
        yield started


def row(node):
    return f"#nodes tr[data-address='{address(node)}']"


def gap_of(browser):
    """Where the first gap in the graph of the commands begins and ends, in percent. None if there is none."""
    return browser.execute_script("const gap = document.querySelector('#tile-commands .gap')?.getBBox();"
                                  "return gap && [gap.x, gap.x + gap.width]")


def paste_key(browser, name):
    """Returns the first line of the answer."""
    browser.execute_script("const input = document.getElementById('key'); input.value = arguments[0];"
                           "input.dispatchEvent(new Event('input'))", name)
    return browser.texts("#owners p")[0]


def test_a_healthy_cluster(cluster, browser):
    hot, big = MARKUP + " größe", b"big\r\ndashboard_node:\xff" + b"g" * 200
    owner = cluster.primary(hot)
    other = cluster[(owner.index + 1) % 3]
    other.client().mset({hot: "v", big: "x" * 500_000})
    browser.show(other)

    def shows_the_load():
        repeat(owner, 500, "GET", hot)
        repeat(owner, 100, "STRLEN", big)
        return hot in browser.texts("#hot-keys code") and "GET" in browser.texts("#commands code")

    wait_until(shows_the_load, 20)
    browser.wait_for("#tile-hitRatio strong", "100%")
    browser.wait_for("#tile-p99 strong", "s")
    browser.wait_for("#tile-busy strong", "%")
    browser.wait_for("#tile-waitNs strong", "s")
    browser.wait_for("#big-keys code", r"big\x0d\x0adashboard_node:\xffggg")
    browser.wait_for("#health", "Healthy")
    assert browser.texts("#nodes button") == [address(node) for node in cluster.nodes]
    assert f"{list(cluster.primaries().values()).count(owner):,}" in browser.texts(row(owner))[0]

    browser.one(row(other) + " button").click()
    assert browser.texts("#scope") == [f"Node {address(other)}"]
    assert hot not in browser.texts("#hot-keys code")
    browser.one("#show-all").click()
    assert browser.texts("#scope") == ["Cluster of 3 nodes"]

    for width in (320, 900):
        browser.resize(width)
        assert browser.execute_script("return document.documentElement.scrollWidth") <= width
    loaded = dict(browser.execute_script(
        "return performance.getEntries().filter(e => e.initiatorType).map(e => [e.name, e.encodedBodySize])"))
    assert all(url.startswith(browser.current_url) for url in loaded)
    assert sum(size for url, size in loaded.items() if not url.endswith("/figures")) < 100_000
    assert browser.get_log("browser") == []


def test_the_metrics_of_a_node_that_gets_only_forwarded_commands_agree(cluster, browser):
    owner = cluster.primary("key")
    other = cluster[(owner.index + 1) % 3]
    browser.show(other)

    def shows_the_load():
        repeat(other, 2000, "SET", "key", "value")
        shown = browser.execute_script("return document.querySelector(arguments[0])?.firstChild.textContent",
                                       row(owner) + " td[data-label='Commands/s']")
        return shown and (shown.endswith("k") or shown != "–" and float(shown) > 100)

    wait_until(shows_the_load, 20)
    busy, busiest = map(float, re.findall(r"([\d.]+)%", browser.texts("#tile-busy")[0])[:2])
    assert 0 < busy <= busiest


def test_the_curve_and_the_prefixes(new_cluster, browser):
    cluster = new_cluster(2, ["--memory", "1gb"])
    browser.show(cluster[0])
    browser.wait_for("#curve", "Not enough reads")
    client = cluster[0].client()
    client.mset({f"<img/src=x>:{number}": "v" for number in range(500)} | {"big:1": "x" * 100_000})
    repeat(cluster[0], 12000, "STRLEN", "big:1")
    repeat(cluster[1], 12000, "STRLEN", "big:1")
    browser.wait_for("#curve p", "Half the memory would cost nothing")
    assert browser.texts("#curve text.today") == ["1 GiB", "today 100%"]
    wait_until(lambda: browser.texts("#prefixes code") == ["big:", "<img/src=x>:"] and
               browser.texts("#prefixes td[data-label=Keys]") == ["1", "500"], 20)
    browser.resize(320)
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 320
    assert browser.get_log("browser") == []


def test_flash(new_cluster, browser, tmp_path):
    node = new_cluster(1, ["--memory", "1gb", "--flash-dir", str(tmp_path), "--flash-size", "16mb"])[0]
    node.ask("DEBUG", "FLASH-ALL", 1)
    node.client().mset({f"page:{number}": "v" * 8192 for number in range(256)} | {"tiny": 1})
    browser.show(node)
    browser.wait_for("#tile-memory", "2 MiB on flash")
    wait_until(lambda: browser.texts("#prefixes td[data-label='On flash']") == ["2 MiB", "0 B"], 20)
    for width in (320, 900):
        browser.resize(width)
        assert browser.execute_script("return document.documentElement.scrollWidth") <= width
    assert browser.get_log("browser") == []


def test_tenants(new_cluster, browser):
    cluster = new_cluster(2)
    browser.show(cluster[0])
    browser.wait_for("#health", "Healthy")
    assert browser.texts("#tenants-title") == []
    well(cluster, *"tenant set pages --prefix page: --yes".split())
    well(cluster, "tenant", "set", "s" * 32, *"--db 0 --evict never --limit 1mb --yes".split())
    for number in range(40):
        cluster[0].ask("SET", f"page:{number // 4}", "x")
    for number in range(40):
        cluster[0].ask("GET", f"page:{number}")
    for number in range(2):
        wait_until(lambda: "OOM" in str(cluster[0].ask("APPEND", f"session:{number}", "x" * 100_000)))
    wait_until(lambda: browser.texts("#tenants td[data-label=Refusals]") == ["0", "2"], 20)
    assert browser.texts("#tenants td[data-label=Limit]") == ["none", "1 MiB"]
    assert browser.texts("#tenants td[data-label='Hit ratio']")[0] == "25%"
    assert browser.texts("#tenants small") == ["follows --eviction", "never evicts"]
    browser.wait_for("#warnings", "s is full")
    browser.resize(320)
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 320
    assert browser.get_log("browser") == []


def test_the_cause_of_evictions_is_shown(new_cluster, browser):
    node = new_cluster(1)[0]
    wait_until(lambda: node.ask("TORC.TENANT", "SET", "pages", "DB", 0, "LIMIT", "64kb") == b"OK")
    browser.show(node)

    def is_shown():
        for number in range(40):
            node.ask("SET", number, "x" * 4000)
        return any("tenant: " in text for text in browser.texts("#tile-evictions"))

    wait_until(is_shown)
    wait_until(lambda: is_shown() and re.search(r"max [1-9]", browser.texts("#tile-evictions .axis")[0]))


def test_the_curve_leaves_out_sizes_that_the_kept_keys_do_not_fit(new_cluster, browser):
    cluster = new_cluster(1, ["--memory", "32mb", "--eviction", "none"])
    cluster[0].pin_overhead(1 << 20)
    for first in range(0, 5000, 50):
        cluster[0].client().mset({f"session:{first + number}": "x" * 3500 for number in range(50)})
    repeat(cluster[0], 12000, "STRLEN", "session:1")
    browser.show(cluster[0])
    browser.wait_for("#curve", "The kept keys would not fit into 16 MiB")
    assert "Half the memory would not hold the kept keys" in browser.texts("#curve p")[0]


def test_search_indexes_are_shown_while_there_are_any(cluster, browser):
    cluster[0].ask("FT.CREATE", MARKUP, "SCHEMA", "colour", "TAG", "price", "NUMERIC")
    cluster[0].ask("HSET", "key", "colour", "red")
    cluster[0].ask("HSET", "bad", "price", "dear")
    browser.show(cluster[1])
    browser.wait_for("#indexes code", MARKUP)
    browser.wait_for("#indexes small", "1 key · 1 failed")
    browser.wait_for("#warnings", "1 key could not be indexed")
    browser.wait_for("#memory li", "Search indexes")
    assert browser.texts("#health") == ["Healthy"]
    cluster[0].ask("FT.DROPINDEX", MARKUP)
    wait_until(lambda: not browser.one("#search").is_displayed(), 20)


def test_a_key_of_a_group_is_found_in_the_slot_of_the_group(new_cluster, browser):
    cluster = new_cluster(1)
    well(cluster, "group", "add", "jobs", "größe:", "--yes")
    browser.show(cluster[0])
    browser.one("#key").send_keys("größe:{tag}")
    browser.wait_for("#owners p", f"leads slot {slot_of('jobs')}")
    well(cluster, "group", "add", "kept", MARKUP, "b:", "--keep", "--yes")
    cluster[0].client().mset({"b:1": 1, "b:2": 2})
    browser.wait_for("#groups li", f"kept {MARKUP}* b:* · 2 keys · never evicted · {address(cluster[0])}")
    browser.wait_for("#groups li", "jobs größe:* · 0 keys")


def test_the_mode_of_persistence_and_the_parts_of_memory_are_shown(new_cluster, browser):
    node = new_cluster(1)[0]
    node.client().set("big", "x" * (40 << 20))
    browser.show(node)
    browser.wait_for("#persistence", "Persistence: off")
    wait_until(lambda: browser.texts("#memory li")[0].startswith("Keys and values"), 20)
    browser.wait_for("#memory li", "The process")
    assert not browser.one("#key-groups").is_displayed()
    assert node.ask("CONFIG", "SET", "persist", "everysec") == b"OK"
    browser.wait_for("#persistence", "Persistence: everysec, on disk as of")


@pytest.mark.failover
def test_pins_and_which_are_idle(new_cluster, browser):
    cluster = new_cluster(3, ["--copies", 1])  # a node with the only copy gives up its weight when it stops
    browser.show(cluster[0])
    browser.wait_for("#health", "Healthy")
    assert not browser.one("#pinned-slots").is_displayed()
    node = next(node for node in cluster.nodes[1:] if node is not cluster.primary("k"))
    well(cluster, "move", "key", "k", address(node), "--yes", "--watch")
    browser.wait_for("#pins", f"Slot {slot_of('k')} {address(node)}")
    browser.one("#key").send_keys("k")
    browser.wait_for("#owners", "which is pinned")
    assert node.terminate() == 0
    browser.wait_for("#pins", "idle: one of its nodes has no weight")
    browser.wait_for("#owners", "whose pin is idle")


def test_a_node_at_which_many_commands_wait_is_overloaded(new_cluster, browser):
    node = new_cluster(1)[0]
    # By default the commands get BUSY after 5 s, and a slow browser may not have looked by then.
    assert node.ask("CONFIG", "SET", "busy-reply-threshold", 60_000) == b"OK"
    browser.show(node)
    with contextlib.ExitStack() as stack:
        script, *waiters = (stack.enter_context(node.raw()) for _ in range(21))
        script.send(encode("EVAL", "while true do end", 1, "k"))
        wait_until(lambda: parse_info(node.ask("INFO", "torc"))["slots_held"] == "1")
        for waiter in waiters:
            waiter.send(encode("SET", "k", "v"))
        browser.wait_for("#warnings", f"({address(node)}) is overloaded")
        wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK")
    browser.wait_for("#health", "Healthy")


def test_a_lone_node_is_healthy_and_says_that_it_has_no_replica(new_cluster, browser):
    browser.show(new_cluster(1)[0])
    browser.wait_for("#warnings", "it has no replica")
    browser.wait_for("#health", "Healthy")


def test_the_keyboard_reaches_every_control(cluster, browser):
    def press(*keys):
        ActionChains(browser).send_keys(*keys).perform()

    def background():
        return browser.one("body").value_of_css_property("background-color")

    browser.prefer("dark")
    browser.show(cluster[0])
    browser.wait_for("#health", "Healthy")
    dark = background()
    press(Keys.TAB, Keys.ENTER)
    assert browser.texts("#health") == ["Paused"]
    press(Keys.ENTER, Keys.TAB, Keys.ENTER)
    browser.wait_for("#theme", "light")
    assert background() != dark

    key = "cart:{user:42}:x"
    press(Keys.TAB, key)
    assert browser.texts("#owners p")[0] == f"{address(cluster.primary(key))} leads slot {slot_of(key)}"

    press(Keys.TAB, Keys.TAB)
    before = browser.texts("#source")
    wait_until(lambda: browser.texts("#source") != before, what="a refresh, which must keep the focus")
    press(Keys.ENTER)
    assert browser.texts("#scope") == [f"Node {address(cluster[1])}"]


def test_a_key_group_is_advised(new_cluster, browser):
    cluster = new_cluster(2)
    browser.show(cluster[0])

    def is_advised():
        for number in range(200):
            transaction = cluster[0].client().pipeline()
            transaction.hset(f"{MARKUP}:{number}", "a", 1).lpush(f"{MARKUP}:new", 1).execute()
        return browser.texts("#warnings code")

    words = "group add img-src-x-onerro $'<img/src\\075x/onerror\\075alert(1)>:'"
    assert wait_until(is_advised, 30) in [[f"torc-ring -s {address(node)} {words}"] for node in cluster.nodes]
    assert browser.texts("#health") == ["Healthy"] and browser.texts("img:not(header *)") == []
    assert browser.get_log("browser") == []


@pytest.mark.failover
def test_a_recovery_names_the_node_that_it_waits_for(new_cluster, browser):
    cluster = persisting(new_cluster, 3, "everysec")
    kill_all(cluster)
    start(cluster.nodes[:2])
    browser.show(cluster[0])
    browser.wait_for("#warnings", f"({address(cluster[2])}), which is down")
    browser.wait_for(row(cluster[0]), "loading")
    start([cluster[2]])
    wait_ready(cluster)
    browser.wait_for(row(cluster[2]), "on disk")


@pytest.mark.failover
def test_slots_move_and_nodes_fail(new_cluster, browser):
    cluster = new_cluster(2, ["--cluster-name", MARKUP], room=3)
    first, second = cluster.nodes

    def limit_migration(rate):
        for node in (first, second):
            assert node.ask("CONFIG", "SET", "migration-rate", rate) == b"OK"

    first.client().mset({f"key:{number}": "x" * 4000 for number in range(1000)})
    limit_migration("16kb")
    third = cluster.add("--zone", MARKUP)
    browser.show(first)
    browser.wait_for("#moves li", f"{address(first)} → {address(third)}")
    assert browser.texts("h1") == [MARKUP] and MARKUP in browser.texts(row(third))[0]
    assert scrape(first).value("torc_cluster_slots_to_move") > 0
    limit_migration("1gb")
    cluster.wait_formed()
    wait_until(lambda: scrape(third).value("torc_ready") == 1)

    owned = sum(int(scrape(third).value(name)) for name in ("torc_slots_primary", "torc_slots_replica"))
    third.kill()
    browser.wait_for("#warnings", f"({address(third)}) is down")
    assert browser.texts("#nodes button")[0] == address(third)
    browser.wait_for("#warnings", f"{owned} slots have fewer than 2 copies")
    assert browser.texts("#migration") == []
    assert scrape(first).value("torc_cluster_slots_below_copies") == owned
    assert scrape(first).value("torc_cluster_nodes_down") == 1

    second.pause()  # no majority is left that could declare it down
    browser.wait_for(row(second), "silent")
    browser.wait_for("#warnings li:first-child", "No majority of the voters answers")
    browser.wait_for("#warnings li:first-child", "Do not stop")
    browser.wait_for("#ring", "0slots are served")
    browser.resize(360)
    assert browser.one(row(third)).location["y"] < browser.one("#tiles").location["y"]
    assert browser.texts("#health") == ["Failing"]
    assert scrape(first).value("torc_lease_remaining_seconds") == 0

    second.kill()
    first.kill()
    browser.wait_for("#health", "Disconnected")
    assert browser.texts("#nodes .pill") == ["unknown"] * 3


@pytest.mark.failover
def test_a_slow_node_is_named(new_cluster, browser):
    cluster = new_cluster(3)
    wait_probed(cluster)
    browser.show(cluster[0])
    with starved(cluster[2]):
        browser.wait_for(row(cluster[2]), "aside")
        browser.wait_for("#warnings", f"({address(cluster[2])}) is slow: 2 nodes waited")
        browser.wait_for("#warnings", "torc-ring links")


@pytest.mark.failover
def test_a_new_page_knows_what_happened_before(new_cluster, browser):
    cluster = new_cluster(3, ["--replace-after", 1800])
    first, second, dead = cluster.nodes
    wait_until(lambda: second.ask("ACL", "SETUSER", MARKUP, "on") == b"OK")

    def has_two_samples():
        repeat(first, 100, "GET", "key")
        return ";" in parse_info(fetch(first, "/dashboard/figures").encode())["history"]

    wait_until(has_two_samples, 50)
    dead.kill_process()
    wait_until(lambda: cluster.info(first)["cluster_nodes_down"] == "1", 20)
    browser.show(first)
    browser.wait_for("#absences", f"{address(dead)} has been down since")
    assert "or earlier" not in browser.texts("#absences")[0]
    browser.wait_for("#warnings", "will be rebuilt in 30 min")
    browser.wait_for("#events", f"has set the user {MARKUP}")
    (down,) = [text for text in browser.texts("#events .warning") if "is down" in text]
    assert address(dead) in down
    span, unit = browser.texts("#tile-commands .axis small")[0].split()
    assert unit == "min" or int(span) >= 15
    assert gap_of(browser)[0] == 0 and browser.texts("#gaps") != []
    browser.one(row(first) + " button").click()  # its own past is whole
    assert gap_of(browser) is None and browser.texts("#gaps") == []
    for tile in "keys", "evictions":
        assert browser.texts(f"#tile-{tile} .axis small")[0] == browser.texts("#tile-commands .axis small")[0]


def test_frequent_flushes_hide_no_other_event(new_cluster, browser):
    cluster = new_cluster(2)
    for node in cluster.nodes:
        assert node.ask("CONFIG", "SET", "clients-max", 777) == b"OK"
        repeat(node, 20, "FLUSHDB")
    browser.show(cluster[0])
    wait_until(lambda: "".join(browser.texts("#events")).count("has set clients-max") == 2, 30)
    assert browser.texts("#events")[0].count("FLUSHDB") == 5


@pytest.mark.failover
def test_without_a_majority_a_page_with_a_password_shows_the_findings(browser):
    with LockedCluster(3, ["--requirepass", "pw", *fast_arguments()], ["pw"]) as cluster:
        browser.show(cluster[0], "default:pw")
        browser.wait_for("#ring", "16,384slots are served")
        for node in cluster.nodes[1:]:
            node.pause()
        browser.wait_for("#warnings li:first-child", "No majority of the voters answers")
        browser.wait_for("#warnings li:last-child", "CLUSTERDOWN")
        assert browser.texts("#nodes .pill") == ["unknown"] * 3
        assert browser.texts("#ring .total") == ["–"]

        browser.refresh()
        browser.wait_for("#warnings li:first-child", "Do not stop or restart a node that still runs")
        assert browser.texts("#health") == ["Failing"]
        for node in cluster.nodes[1:]:
            node.resume()
        browser.wait_for("#ring", "16,384slots are served")
        browser.wait_for("#health", "Healthy")


@pytest.mark.failover
def test_an_open_page_marks_the_time_of_a_crash(new_cluster, browser):
    cluster = new_cluster(3)
    browser.show(cluster[0])
    # The page must have points of its own: the nodes' samples will lack those of the dead node.
    wait_until(lambda: browser.execute_script(
        "return document.querySelector('#tile-commands polyline:not(.partial)')?.points.length > 4"), 20)
    cluster[2].kill_process()
    browser.wait_for(row(cluster[2]), "down")
    wait_until(lambda: browser.texts("#tile-commands polygon ~ .gap ~ polygon"), 20, "a gap that has ended")


@pytest.mark.failover
def test_slots_that_began_empty_get_a_notice(new_cluster, browser):
    cluster = new_cluster(3)
    lost = 16384 - sum(cluster[0].client().info("torc")[name] for name in ("slots_primary", "slots_replica"))
    for node in cluster.nodes[1:]:
        node.pause()
    for node in cluster.nodes[1:]:
        node.kill()
    start(cluster.nodes[1:])
    browser.show(cluster[1])
    browser.wait_for("#warnings .notice", f"Up to {lost} slots began empty")
    cluster.wait_formed()
    assert f"note: up to {lost} slots began empty" in run(cluster, "status")[1]


@pytest.mark.failover
def test_a_ring_change_shows_its_progress(new_cluster, browser):
    cluster = new_cluster(2, room=3)
    fill(cluster[0], numbered("key:", 20000))
    for node in cluster.nodes:
        assert node.ask("CONFIG", "SET", "migration-rate", "200kb") == b"OK"
    cluster.add()
    browser.show(cluster[0])

    def progress():
        text, widths = browser.execute_script(
            "return [document.querySelector('#moves p')?.textContent ?? '',"
            "[...document.querySelectorAll('#moves .bar rect')].map(bar => bar.getAttribute('width'))]")
        found = re.match(r"([1-9]\d*) of (\d+) slots have moved .* About \d+ \w+ left", text.replace(",", ""))
        return found and (100 * int(found[1]) / int(found[2]), widths)

    percent, (width,) = wait_until(progress, 40)
    assert float(width.rstrip("%")) == pytest.approx(percent, abs=0.1)
    for node in cluster.nodes:
        assert node.ask("CONFIG", "SET", "migration-rate", "1gb") == b"OK"
    cluster.wait_formed()


def test_names_differ_take_one_line_and_lead_to_their_slots(new_cluster, browser):
    node = new_cluster(1)[0]
    names = [b"a b", b"a  b", b"a b ", "a\u00a0b".encode(), b"", b'""', b"\xff{\xfe}\x00", rb"\xff",
             b"n" * 900, "e\u0301".encode()]
    node.client().mset({name: "x" * (400_000 - 20_000 * rank) for rank, name in enumerate(names)})
    browser.show(node)

    def lists_all():
        for name in names:
            repeat(node, 300, "STRLEN", name)
        return len(browser.texts("#big-keys code")) == len(names)

    wait_until(lists_all, 30)
    shown, heights = zip(*browser.execute_script(
        "return [...document.querySelectorAll('#big-keys code')].map(e => [e.innerText, e.offsetHeight])"))
    assert shown[:4] == ("a b", r"a\x20\x20b", r"a\x20b\x20", r"a\xc2\xa0b") and len(set(shown)) == len(names)
    assert max(heights) < 2 * min(heights)
    for name, text in zip(names, shown):
        assert paste_key(browser, text).endswith(f"leads slot {slot_of(name)}"), name
    assert paste_key(browser, r"App\User").endswith("leads slot " + str(slot_of(r"App\User")))

    cut = "n" * 256 + "…"
    wait_until(lambda: repeat(node, 2000, "STRLEN", "n" * 900) and cut in browser.texts("#hot-keys code"), 20)
    assert "only the beginning" in paste_key(browser, cut)
    browser.resize(320)
    assert browser.execute_script("return document.documentElement.scrollWidth") <= 320


def test_the_totals_agree_with_status_and_leave_out_a_drained_node(new_cluster, browser):
    cluster = new_cluster(3, ["--memory", "256mb"])
    well(cluster, "group", "add", "jobs", "job:", "--yes")
    well(cluster, "move", "group", "jobs", address(cluster[1]), address(cluster[0]), "--yes", "--watch")
    fill(cluster[0], numbered("key:", 900), "x" * 20_000)
    browser.show(cluster[0])
    browser.wait_for("#pins", "key group jobs")
    browser.wait_for("#tile-memory", "of 768 MiB")
    well(cluster, "drain", address(cluster[2]), "--yes", "--watch")
    browser.wait_for("#tile-memory", "of 512 MiB")
    browser.wait_for("#tile-memory", "without 1 drained node")
    wait_until(lambda: browser.texts("#tile-keys strong") == ["900"], 20)

    def agree():
        keys, data = re.search(r"\nall +16384 +(\S+) +([\d.]+)M", run(cluster, "status")[1]).groups()
        shown = re.search(r"([\d.]+) MiB of data", browser.texts("#tile-memory")[0])[1]
        return keys == "900" and float(data) == pytest.approx(float(shown), abs=1)

    wait_until(agree, 20)
    assert " keys  data ops/s" in run(cluster, "status")[1]
