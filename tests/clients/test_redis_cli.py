"""redis-cli: plain, following redirections, and its own check of a cluster."""

import re
import subprocess

from seeds import generator
from torc_cluster import PATIENCE, key_for, wait_until

LIMIT = 30 * PATIENCE


def redis_cli(port, *words, input_text=None):
    done = subprocess.run(["redis-cli", "-p", str(port), *map(str, words)], text=True,
                          input=input_text if input_text is not None else "",
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=LIMIT,
                          check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout.rstrip("\n")


def test_plain(cluster):
    ports = [node.port for node in cluster.nodes]
    assert redis_cli(ports[0], "set", "hello", "world") == "OK"
    assert redis_cli(ports[1], "get", "hello") == "world"
    assert redis_cli(ports[2], "mset", "a", 1, "b", 2, "c", 3) == "OK"
    assert redis_cli(ports[0], "mget", "a", "b", "c").splitlines() == ["1", "2", "3"]
    assert redis_cli(ports[1], "incrby", "a", 41) == "42"
    assert redis_cli(ports[2], "expire", "a", 1000) == "1"
    assert 900 < int(redis_cli(ports[0], "ttl", "a")) <= 1000
    assert redis_cli(ports[1], "dbsize") == "4"
    assert redis_cli(ports[2], "get", "absent") == ""


def test_resp3(cluster):
    assert redis_cli(cluster[0].port, "-3", "set", "three", "3") == "OK"
    assert redis_cli(cluster[1].port, "-3", "get", "three") == "3"


def test_commands_from_standard_input(cluster):
    names = [f"stdin:{i}" for i in range(200)]
    text = "".join(f"set {name} {i}\n" for i, name in enumerate(names))
    assert redis_cli(cluster[0].port, input_text=text).splitlines() == ["OK"] * 200
    text = "".join(f"get {name}\n" for name in names)
    assert redis_cli(cluster[1].port, input_text=text).splitlines() == [str(i) for i in range(200)]


def test_mass_insertion(cluster):
    text = "".join(f"SET pipe:{i} {i}\r\n" for i in range(5000))
    assert "errors: 0, replies: 5000" in redis_cli(cluster[2].port, "--pipe", input_text=text)
    assert redis_cli(cluster[0].port, "dbsize") == "5000"


def test_scan_option(cluster):
    cluster[0].client().mset({f"scan:{i}": i for i in range(300)})
    found = redis_cli(cluster[1].port, "--scan", "--pattern", "scan:*").splitlines()
    assert set(found) == {f"scan:{i}" for i in range(300)}


def test_following_redirections(cluster):
    rng = generator(5)
    for _ in range(20):
        name = f"redirect:{rng.randrange(10**6)}"
        port = rng.choice(cluster.nodes).direct_port
        assert redis_cli(port, "-c", "set", name, name).splitlines()[-1] == "OK"
        port = rng.choice(cluster.nodes).direct_port
        assert redis_cli(port, "-c", "get", name).splitlines()[-1] == name


def test_cluster_check_counts_each_key_once(new_cluster):
    cluster = new_cluster(3)
    client = cluster[0].client()
    client.mset({f"key:{number}": number for number in range(300)})
    for port in (cluster[0].port, cluster[0].direct_port):
        assert "300 keys in 3 masters" in redis_cli(port, "--cluster", "check", f"127.0.0.1:{port}")
    assert client.dbsize() == 300


def test_cluster_check(cluster):
    text = redis_cli(cluster[0].port, "--cluster", "check", f"127.0.0.1:{cluster[1].direct_port}")
    assert "[OK] All nodes agree about slots configuration." in text
    assert "[OK] All 16384 slots covered." in text
    assert "[ERR]" not in text and "[WARNING]" not in text


def test_info_sections(cluster):
    text = redis_cli(cluster[0].port, "info")
    for section in ("# Server", "# Clients", "# Memory", "# Stats", "# Cluster", "# Keyspace"):
        assert section in text


# What the template of Zabbix takes from INFO (templates/db/redis in its repository), but for used_memory_lua.
MONITORED = """
aof_current_rewrite_time_sec aof_enabled aof_last_bgrewrite_status aof_last_rewrite_time_sec
aof_last_write_status aof_rewrite_in_progress aof_rewrite_scheduled blocked_clients cluster_enabled
connected_clients connected_slaves evicted_keys expired_keys instantaneous_input_kbps
instantaneous_ops_per_sec instantaneous_output_kbps keyspace_hits keyspace_misses latest_fork_usec loading
master_repl_offset mem_fragmentation_ratio migrate_cached_sockets process_id pubsub_channels
pubsub_patterns rdb_bgsave_in_progress rdb_changes_since_last_save rdb_current_bgsave_time_sec
rdb_last_bgsave_status rdb_last_bgsave_time_sec rdb_last_save_time redis_mode redis_version
rejected_connections repl_backlog_active repl_backlog_first_byte_offset repl_backlog_histlen
repl_backlog_size role sync_full sync_partial_err sync_partial_ok tcp_port total_commands_processed
total_connections_received total_net_input_bytes total_net_output_bytes uptime_in_seconds used_cpu_sys
used_cpu_sys_children used_cpu_user used_cpu_user_children used_memory used_memory_peak
used_memory_rss
"""


def test_info_has_what_monitoring_reads(cluster):
    names = {line.split(":")[0] for line in redis_cli(cluster[0].port, "info").splitlines()}
    assert set(MONITORED.split()) <= names


def add_small_keys(cluster):
    """300 small keys. Returns a name for one more, which the first node does not lead."""
    cluster[0].client().mset({f"small:{number}": "v" for number in range(300)})
    primaries = cluster.primaries()
    return key_for(lambda slot: primaries[slot] is cluster[2])


def first_lines(port, count, *words):
    """Of a mode that never ends."""
    command = ["timeout", str(LIMIT), "stdbuf", "-oL", "redis-cli", "-p", str(port), "-i", "0.05", *words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        lines = [process.stdout.readline() for _ in range(count)]
        process.terminate()
    return lines


def test_bigkeys_and_memkeys_see_each_key_of_the_cluster_once(cluster):
    key = add_small_keys(cluster)
    cluster[0].ask("SET", key, "v" * 5000)
    for mode, size in (("--bigkeys", 5000), ("--memkeys", cluster[2].ask("MEMORY", "USAGE", key))):
        report = redis_cli(cluster[0].port, mode)
        assert "Sampled 301 keys" in report
        assert re.search(rf"Biggest string found \W+{key}\W+ has {size} bytes", report), report


def test_hotkeys_finds_the_hot_key_of_another_node(cluster):
    client = cluster[0].client()
    key = add_small_keys(cluster)
    client.config_set("maxmemory-policy", "allkeys-lfu")
    try:
        names = client.keys()
        wait_until(lambda: [client.object("FREQ", name) for name in names], what="all nodes count accesses")
        client.flushall()
        add_small_keys(cluster)
        client.set(key, "v")
        client.mget([key] * 2000)
        report = redis_cli(cluster[0].port, "--hotkeys")
    finally:
        client.config_set("eviction", "s3fifo")
    assert "Sampled 301 keys" in report
    assert re.search(r'hot key found with counter: \d+\s+keyname: "(.*)"', report)[1] == key


def test_hotkeys_works_with_a_limit_and_the_default_policy(cluster):
    client = cluster[0].client()
    before = client.config_get("maxmemory")["maxmemory"]
    try:
        for node in cluster.nodes:
            node.client().config_set("maxmemory", "1gb")
        key = add_small_keys(cluster)
        client.set(key, "v")
        client.mget([key] * 10)
        report = redis_cli(cluster[0].port, "--hotkeys")
    finally:
        for node in cluster.nodes:
            node.client().config_set("maxmemory", before)
    assert re.search(r'hot key found with counter: 8\s+keyname: "(.*)"', report)[1] == key


def test_stat_counts_the_keys_of_the_cluster(cluster):
    add_small_keys(cluster)
    wait_until(lambda: first_lines(cluster[0].port, 3, "--stat")[2].split()[0] == "300", what="300 keys")


def test_stat_adds_up_all_nodes_on_request(new_cluster):
    cluster = new_cluster(3)
    asked, other = cluster[0].client(), cluster[1].client()
    for number in range(1000):
        other.set(number, "x" * 10000)
    idle = [cluster[2].client(client_name="idle") for _ in range(20)]
    assert all(client.ping() for client in idle)
    assert asked.info()["connected_clients"] < 20 and "nodes_summed" not in asked.info()

    other.config_set("info-scope", "cluster")
    keys, memory, clients, _, requests = first_lines(cluster[0].port, 3, "--stat")[2].split()[:5]
    used = sum(node.client().info("memory")["used_memory"] for node in cluster.nodes)
    assert (keys, memory) == ("1000", f"{used / 2**20:.2f}M")
    assert int(clients) >= 23 and int(requests) > 1020
    assert (asked.info()["nodes_summed"], asked.info()["used_memory_human"]) == (3, memory)
    assert asked.info("default")["used_memory"] < used / 2
    assert cluster[0].client(direct=True).info()["used_memory"] < used / 2


def test_latency_history(cluster):
    least, most, mean, samples = first_lines(cluster[0].port, 1, "--latency-history")[0].split()
    assert float(least) <= float(mean) <= float(most) and int(samples) > 0
