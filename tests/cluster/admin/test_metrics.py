"""/metrics, and the alert rules and dashboards that read it."""

import base64
import json
import re
import ssl

import pytest
import yaml

from http_port import Metrics, repeat, scrape
from secure_cluster import Keys, TlsCluster, http_get
from torc_cluster import ROOT, SLOT_COUNT, encode, parse_info, wait_until

DEPLOY = ROOT / "deploy" / "monitoring"
METRIC = re.compile(r"\b(?:redis|torc)_(?!exporter)\w+")
# What Grafana's dashboard 763 queries: contrib/grafana_prometheus_redis_dashboard.json of redis_exporter.
DASHBOARD_763 = """
    redis_up redis_uptime_in_seconds redis_connected_clients redis_blocked_clients redis_memory_used_bytes
    redis_memory_max_bytes redis_commands_total redis_commands_duration_seconds_total redis_db_keys
    redis_db_keys_expiring redis_keyspace_hits_total redis_keyspace_misses_total redis_expired_keys_total
    redis_evicted_keys_total redis_net_input_bytes_total redis_net_output_bytes_total"""


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """A node of a cluster with TLS, a secret, and users."""
    keys = Keys(tmp_path_factory.mktemp("keys"))
    with TlsCluster(keys, 2, ["--secret-file", keys.secret], password="admin-password") as cluster:
        assert cluster[0].ask("ACL", "SETUSER", "scraper", "on", ">pw", "+info") == b"OK"
        assert cluster[0].ask("ACL", "SETUSER", "viewer", "on", ">pw", "+info", "%R~*") == b"OK"
        yield cluster[0]


def get_as(login, node, path):
    header = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()}
    return http_get(node, path, node.cluster.context, header)


def scrape_secured(node):
    return Metrics(get_as("scraper:pw", node, "/metrics")[1].decode())


def test_the_page_and_the_metrics_need_tls_and_a_login(secured):
    for path in ["/metrics", "/", "/dashboard/main.js", "/dashboard/ring", "/dashboard/figures"]:
        assert b"https" in http_get(secured, path, None)[1].lower()
        assert http_get(secured, path, secured.cluster.context)[0] == 401
        assert get_as("scraper:pw", secured, path)[0] == (200 if path == "/metrics" else 403)
        assert get_as("viewer:pw", secured, path)[0] == 200
    assert get_as("viewer:pw", secured, "/dashboard/../http.c")[0] == 404
    wait_until(lambda: get_as("viewer:pw", secured, "/dashboard/figures")[1].count(b"state:fresh") == 2)


def test_failed_logins_refused_rates_and_the_certificate(secured):
    assert get_as("scraper:wrong", secured, "/metrics")[0] == 401
    with secured.raw() as raw:
        expiry = ssl.cert_time_to_seconds(raw.socket.getpeercert()["notAfter"])
        raw.command("TORC.LIMIT", "SET", "PREFIX", "slow:", 1)
        refused = sum("LIMITED" in str(raw.attempt("GET", "slow:1")) for _ in range(20))
    metrics = scrape_secured(secured)
    assert metrics.value("redis_acl_access_denied_auth_total") == 1
    assert metrics.value("torc_rate_limited_commands_total") == refused > 0
    assert metrics.value("torc_tls_certificate_expiry_timestamp_seconds") == expiry


def test_every_metric_that_is_named_anywhere_exists(secured):
    secured.ask("no-such-command")
    metrics = scrape_secured(secured)
    files = [DEPLOY / "alerts.yml", DEPLOY / "grafana.json", ROOT / "docs" / "monitoring.md",
             ROOT / "docs" / "slow-commands.md", ROOT / "node" / "admin" / "README.md",
             ROOT / "node" / "admin" / "metric_table.c"]
    named = set(METRIC.findall(DASHBOARD_763 + " " + " ".join(file.read_text() for file in files)))
    # Those need --memory or --metrics-prefixes: see test_usage.py.
    named = {name for name in named if not name.startswith(("torc_curve_", "torc_prefix_"))}
    # Those need a probe that was answered, or a slow node: see test_ring_links.py.
    named = {name for name in named if not name.startswith(("torc_link_", "torc_cluster_node_trouble"))}
    # Those need a tenant: see test_tenants.py.
    named = {name for name in named if not name.startswith("torc_tenant_")}
    # Those need flash: see flash/test_seen.py.
    named = {name for name in named if not name.startswith("torc_flash_")}
    named.remove("redis_slowlog_last_id")  # of redis_exporter alone; slow-commands.md warns of it
    # A field of INFO in the table, and a metric that needs persistence: see test_persistence_commands.py.
    assert named - metrics.names == {"torc_feature_level", "torc_cluster_persist_age_seconds"}
    assert all(family.documentation and family.samples for family in metrics.families)
    series = [(sample.name, *sample.labels.items()) for sample in metrics.samples]
    assert len(series) == len(set(series))
    assert json.loads((DEPLOY / "grafana.json").read_text())["panels"]


def test_every_alert_has_a_row_in_the_runbook():
    (group,) = yaml.safe_load((DEPLOY / "alerts.yml").read_text())["groups"]
    rows = re.findall(r"^\| `(Torc\w+)` \|", (ROOT / "docs" / "alerts.md").read_text(), re.MULTILINE)
    assert [rule["alert"] for rule in group["rules"]] == rows


def test_counters_count_what_clients_did(cluster):
    node = cluster.primary("k")
    node.ask("CONFIG", "RESETSTAT")
    node.ask("SET", "k", "v", "EX", 1000)
    repeat(node, 2000, "GET", "k")
    repeat(node, 7, "GET", "{k}:absent")
    repeat(node, 3, "LPUSH", "k", "v")
    metrics = scrape(node)
    assert metrics.value("redis_commands_total", cmd="get") == 2007
    assert metrics.value("redis_keyspace_hits_total") == 2000
    assert metrics.value("redis_keyspace_misses_total") == 7
    assert metrics.value("redis_commands_failed_calls_total", cmd="lpush") == 3
    assert metrics.value("redis_errors_total", err="WRONGTYPE") == 3
    assert metrics.value("redis_db_keys_expiring", db="db0") == 1
    assert 500 < metrics.value("redis_db_avg_ttl_seconds", db="db0") <= 1000
    assert metrics.value("torc_hottest_key_calls_per_second") > 0

    usec = node.client().info("commandstats")["cmdstat_get"]["usec"]
    assert metrics.value("redis_commands_duration_seconds_total", cmd="get") == usec / 1e6
    buckets = [sample.value for sample in metrics.all("redis_commands_latencies_usec_bucket", cmd="get")]
    assert buckets == sorted(buckets)
    assert 1800 < buckets[-1] == metrics.value("redis_commands_latencies_usec_count", cmd="get") <= 2200


def test_the_histogram_is_in_microseconds(cluster):
    cluster[0].ask("CONFIG", "RESETSTAT")
    cluster[0].ask("ECHO", "x" * 100_000)
    metrics = scrape(cluster[0])
    usec = metrics.value("redis_commands_latencies_usec_sum", cmd="echo")
    for bucket in metrics.all("redis_commands_latencies_usec_bucket", cmd="echo"):
        bound = float(bucket.labels["le"])
        assert usec <= bound * 1.07 if bucket.value == 1 else usec >= bound  # times are known within 6 %


def test_keys_are_counted_right_after_a_flush(cluster):
    node = cluster.primary("k")
    node.client().mset({f"key:{number}": 1 for number in range(300)})
    # By then the nodes have counted their copies, which they do once a second.
    wait_until(lambda: all(one.client().info()["db0"]["keys"] == 300 for one in cluster.nodes))
    node.ask("FLUSHALL")
    node.ask("SET", "k", "v")
    assert scrape(node).value("redis_db_keys", db="db0") == 1


def test_plain_info_at_a_node_without_keys_waits_for_no_other_node(new_cluster):
    cluster = new_cluster(3)
    primary = cluster.primary("k")
    assert primary.ask("MSET", "{k}1", 1, "{k}2", 1) == b"OK"
    other = next(node for node in cluster.nodes if node is not primary)
    wait_until(lambda: parse_info(other.ask("INFO")).get("db0", "").startswith("keys=2,"))
    assert other.ask("CONFIG", "SET", "proxy-timeout-ms", 60000) == b"OK"
    primary.pause()
    try:
        assert parse_info(other.ask("INFO"))["db0"].startswith("keys=2,")
    finally:
        primary.resume()


def test_avg_ttl_weighs_each_key_alike(cluster):
    """One slot has a quarter of the keys that expire, and theirs is the longer time."""
    client, day_ms = cluster[0].client(), 86_400_000
    pipeline = client.pipeline(transaction=False)
    for number in range(3000):
        pipeline.set(f"short:{number}", 1, px=day_ms).set(f"lasting:{number}", 1)
    for number in range(1000):
        pipeline.set(f"{{long}}:{number}", 1, px=5 * day_ms)
    pipeline.execute()
    assert 1.9 * day_ms < client.info("keyspace")["db0"]["avg_ttl"] < 2.2 * day_ms
    client.flushall()
    client.set("lasting", 1)
    assert client.info("keyspace")["db0"]["avg_ttl"] == 0


def test_the_nodes_add_up_to_the_cluster(cluster):
    cluster[0].client().mset({f"key:{number}": 1 for number in range(300)})
    pages = [scrape(node) for node in cluster.nodes]
    assert sum(page.value("redis_db_keys", db="db0") for page in pages) == 300
    assert sum(page.value("torc_slots_primary") for page in pages) == SLOT_COUNT
    assert pages[0].value("torc_cluster_slots_below_copies") == 0
    others = {parse_info(node.ask("INFO", "torc"))["node_id"] for node in cluster.nodes[1:]}
    assert {sample.labels["replica"] for sample in pages[0].all("torc_replication_lag_bytes")} == others


def test_odd_names_stay_labels(new_cluster):
    name = 'a"}\\n,b="'
    node = new_cluster(1, ["--cluster-name", name, "--zone", "\\"])[0]
    assert scrape(node).value("torc_node_info", cluster_name=name, zone="\\") == 1


def test_a_script_holds_its_slot(cluster):
    node = cluster.primary("k")
    with node.raw() as raw:
        raw.send(encode("EVAL", "while true do end", 1, "k"))
        wait_until(lambda: scrape(node).value("torc_slots_held") == 1)
        wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK")
        raw.reply()
    wait_until(lambda: scrape(node).value("torc_slots_held") == 0)


def test_waiting_for_a_slot_counts_and_waiting_for_a_value_does_not(cluster):
    def waited():
        return scrape(node).value("torc_command_wait_seconds_total")

    def wait_now():
        return int(parse_info(node.kept_raw().command("INFO", "load"))["command_wait_usec"])

    node = cluster.primary("k")
    with node.raw() as popper, node.raw() as script:
        popper.send(encode("BLPOP", "a", "b", "c", 0))
        wait_until(lambda: parse_info(node.ask("INFO", "clients"))["blocked_clients"] == "1")
        wait_until(lambda: wait_now() < 1000)
        before = waited()
        script.send(encode("EVAL", "while true do end", 1, "k"))
        wait_until(lambda: waited() > before + 0.2 and wait_now() >= 1000)
        wait_until(lambda: node.ask("SCRIPT", "KILL") == b"OK")
        script.reply()
    metrics, info = scrape(node), parse_info(node.ask("INFO", "load"))
    assert 0 < metrics.value("torc_workers_busy_seconds_total") <= int(info["total_workers_busy_usec"]) / 1e6


def test_big_keys_are_found_measured_again_and_dropped(cluster):
    node = cluster.primary("k")

    def biggest():
        return scrape(node).value("torc_biggest_key_bytes")

    with node.client(db=3) as client:
        # No command names these keys, so only the scan can find them. There are more than the list holds.
        client.eval("for i = 1, 15 do redis.call('SET', '{k}' .. i, ('x'):rep(i * 70000)) end", 1, "k")
        wait_until(lambda: biggest() == client.memory_usage("{k}15"))
        client.delete(*(f"{{k}}{number}" for number in range(2, 16)))
        wait_until(lambda: 70000 <= biggest() < 140000)
        client.set("{k}1", "small")
        assert biggest() == 0
