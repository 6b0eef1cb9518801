"""Real clients of memcached, with the settings of docs/memcached.md. `pytest -s` shows what each saw."""

import collections
import contextlib
import re
import subprocess
import sys
import urllib.request

import pylibmc
import pymemcache
import pytest

import counters
from failover_setup import LIMIT_SECONDS, build_go, find_stuck, load_balancer
from torc_cluster import MEMCACHED_PORT, PATIENCE, ROOT, Cluster, free_port_base, parse_info, wait_until
from users import LockedCluster, add_user, http_get

PORT = ["--memcached-port", MEMCACHED_PORT]
PYTHON = [sys.executable, counters.FOLDER / "memcached.py"]
RUBY = ["ruby", counters.FOLDER / "memcached.rb"]
PHP = ["php", counters.FOLDER / "memcached.php"]
# A client chooses the server by its own hash of the key. With 24 keys it all but surely uses each of three.
KEYS_PER_NODE = 8


@pytest.fixture(scope="module")
def nodes():
    with Cluster(2, PORT, steady=True) as cluster:
        yield cluster.nodes


def addresses(nodes):
    return [f"127.0.0.1:{node.memcached_port}" for node in nodes]


def scripts(fault):
    """The name, the program and the protocol of each client."""
    dalli_has_meta = subprocess.run(["ruby", "-rdalli", "-e", "exit !!defined?(Dalli::Protocol::Meta)"],
                                    check=False).returncode == 0
    clients = [("pymemcache", PYTHON, "text"), ("Django", PYTHON, "text"), ("Dalli-binary", RUBY, "binary")]
    if dalli_has_meta and fault != "freeze":  # version 3.2.8 reads its lines without a timeout
        clients.append(("Dalli-meta", RUBY, "text"))
    if fault != "freeze":  # libmemcached never drops a server whose kernel accepts connections
        clients += [(f"{name}-{protocol}", program, protocol) for protocol in ("text", "binary")
                    for name, program in (("pylibmc", PYTHON), ("PHP", PHP))]
    return clients


@pytest.mark.failover
@pytest.mark.parametrize("fault", ["kill", "freeze"])
@pytest.mark.parametrize("language", ["scripts", "go"])
def test_no_value_is_missing_or_stale(language, fault, new_cluster, tmp_path):
    cluster = new_cluster(3, PORT)
    with contextlib.ExitStack() as stack:
        if language == "go":  # gomemcache never drops a server
            clients = [("gomemcache", build_go("gomemcache", tmp_path), "text")]
            port = stack.enter_context(load_balancer(cluster.nodes, tmp_path, "memcached_port"))
            servers = [f"127.0.0.1:{port}"]
        else:
            clients, servers = scripts(fault), addresses(cluster.nodes)
        running = [stack.enter_context(counters.counting(program, name, [protocol, "timeouts", *servers],
                                                         cluster, KEYS_PER_NODE))
                   for name, program, protocol in clients]
        assert not find_stuck(running), [counter.errors[:3] for counter in running]
        {"kill": cluster[0].kill_process, "freeze": cluster[0].pause}[fault]()
        stuck = find_stuck(running)
        if fault == "freeze":
            cluster[0].resume()  # with requests in its sockets
            cluster.wait_formed()
            stuck |= find_stuck(running)
        for counter in running:
            counter.stop(0 if counter.name in stuck else LIMIT_SECONDS * PATIENCE)

    for counter in running:
        print(f"\n{fault} {counter.name}: longest stall {counter.longest_stall:.2f} s,",
              f"{len(counter.errors)} errors", *sorted({error[:100] for error in counter.errors})[:3], end="")
    assert not stuck
    for counter in running:
        for count in counter.counts.values():
            assert count.missing == 0 and count.latest <= count.acknowledged + count.failed, counter.name


PHP_PAGES = {
    "cache": "%s $cache->add($_GET['key'], 0); echo $cache->increment($_GET['key']);",
    "session": "session_id($_GET['key']); session_start(); echo $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1;"}


@contextlib.contextmanager
def php_site(nodes, folder):
    """The manual's recipes in a web server of one process. Gives a function that counts a key at a page."""
    code, settings = (re.search(rf"```{language}\n(.*?)```", (ROOT / "docs/memcached.md").read_text(),
                                re.DOTALL)[1] for language in ("php", "ini"))
    for number, node in enumerate(nodes, 1):
        code = code.replace(f"'10.0.0.{number}', 11211", f"'127.0.0.1', {node.memcached_port}")
    for name, page in PHP_PAGES.items():
        (folder / f"{name}.php").write_text("<?php " + page.replace("%s", code))
    port = free_port_base(1)

    def count(page, key):
        """None if the request has failed."""
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/{page}.php?key={key}", timeout=60) as response:
            text = response.read()
        return int(text) if text.isdigit() else None

    with load_balancer(nodes, folder, "memcached_port") as balancer:
        (folder / "php.ini").write_text(
            settings.replace("balancer:11211", f"127.0.0.1:{balancer}") + "display_errors = On\n")
        with subprocess.Popen(["php", "-q", "-c", folder, "-t", folder, "-S", f"127.0.0.1:{port}"]) as server:
            try:
                wait_until(lambda: count("cache", "first"))
                yield count
            finally:
                server.kill()


@pytest.mark.failover
def test_php_in_a_web_server_while_each_node_is_killed_in_turn(new_cluster, tmp_path):
    cluster = new_cluster(3, PORT)
    keys = [f"key{number}" for number in range(3 * KEYS_PER_NODE)]
    counts = collections.Counter()

    def failures(page):
        failed = 0
        for key in keys:
            reply = count(page, key)
            assert reply in (None, counts[page, key] + 1), "an update was lost or doubled"
            counts[page, key] += reply is not None
            failed += reply is None
        return failed

    def is_used(node):
        before = parse_info(node.ask("INFO", "torc"))["memcached_sets"]
        return failures("cache") == 0 and parse_info(node.ask("INFO", "torc"))["memcached_sets"] != before

    with php_site(cluster.nodes, tmp_path) as count:
        for node in cluster.nodes:
            node.kill_process()
            assert failures("cache") <= 3 and failures("session") == 0
            node.start().wait_answers()
            cluster.wait_formed()
            wait_until(lambda: is_used(node), 30, "PHP takes the node back")
            wait_until(lambda: all(http_get(each, "/safe-to-stop").status == 200 for each in cluster.nodes))


@pytest.mark.parametrize("backend", ["PyMemcacheCache", "PyLibMCCache"])
def test_the_cache_of_django(nodes, backend):
    program = ROOT / "tests" / "clients" / "programs" / "django_memcached.py"
    subprocess.run([sys.executable, program, backend, *addresses(nodes)], timeout=60 * PATIENCE, check=True)


def test_a_client_for_elasticache_discovers_the_nodes(nodes):
    program = ROOT / "tests" / "clients" / "programs" / "memcached_discovery.js"
    subprocess.run(["node", program, *addresses(nodes)], timeout=60 * PATIENCE, check=True)


def test_a_program_changes_its_protocol_one_service_at_a_time(nodes):
    old, new = pymemcache.HashClient(addresses(nodes), default_noreply=False), nodes[0].client()
    assert old.set("visits", 1, expire=600) and new.incr("visits") == 2 and old.incr("visits", 1) == 3
    assert 0 < new.ttl("visits") <= 600
    _, token = old.gets("visits")
    assert new.set("visits", 3) and old.cas("visits", 4, token) is False


def test_pylibmc_logs_in_by_sasl(nodes):
    add_user(nodes[0], "shop", "+@all", "~shop:*")
    cache = pylibmc.Client(addresses(nodes[:1]), binary=True, username="shop", password="pw")
    assert cache.set("shop:cart", [1, 2]) and cache.get("shop:cart") == [1, 2]
    with pytest.raises(pylibmc.Error):
        cache.set("bank:account", 1)


def test_the_options_of_the_chart_serve_a_client_that_cannot_log_in(tmp_path):
    def options_of(values, pattern):
        rendered = (ROOT / f"tests/deploy/chart/{values}.rendered.yaml").read_text()
        return [word for option in re.findall(rf'- "?(--(?:{pattern})=[^"\n]*)', rendered)
                for word in option.replace("/etc/torc/secrets", str(tmp_path)).split("=")]

    for name in ("secret", "password"):
        (tmp_path / name).touch(0o600)
        (tmp_path / name).write_text(name * 8)
    options = options_of("default", "secret-file|requirepass-file") + options_of("full", "memcached-user")
    notes = (ROOT / "deploy/helm/torc/templates/NOTES.txt").read_text()
    with LockedCluster(2, [*PORT, *options], ["password" * 8], steady=True) as cluster:
        with pytest.raises(pymemcache.MemcacheClientError, match="unauthenticated"):
            pymemcache.Client(addresses(cluster.nodes)[0]).get("page")
        assert cluster[0].ask(*re.search("ACL .*", notes)[0].replace("{{ . }}", options[-1]).split()) == b"OK"
        one, other = (pymemcache.Client(each, default_noreply=False) for each in addresses(cluster.nodes))
        assert one.set("page", 1) and other.incr("page", 1) == 2
        with pytest.raises(pymemcache.MemcacheClientError, match="NOPERM"):
            one.flush_all()
