"""A node takes options as operators know them from Redis, Kubernetes and their shell."""

import shutil

import pytest

from http_port import fetch
from persisted import ok, setting
from released_tenants import listed
from ring_tool import well
from secure_cluster import Keys, TlsCluster, security
from torc_cluster import pairs, run_node, wait_until

LINES = r"""
memory 2Gi
metrics-prefixes bücher:,本:
tenant "a" --db=1 --prefix='it'\''s a' --prefix "b \"#" --prefix c'd --prefix --e=f --limit="1 MiB" # it's
group 'jobs' "x y" 'z' --keep
"""


def test_units_quotes_and_utf8(new_cluster, tmp_path):
    (tmp_path / "torc.conf").write_text(LINES)
    cluster = new_cluster(1, ["--config", tmp_path / "torc.conf", "--threads", 1])
    node = cluster[0]
    assert setting(node, "maxmemory") == str(2 << 30)
    assert wait_until(lambda: listed(node, b"name", b"db", b"prefixes", b"limit")) == [
        [b"a", 1, [b"--e=f", b'b "#', b"c'd", b"it's a"], 1 << 20]]
    group, = wait_until(lambda: ok(node, "TORC.GROUP", "LIST"))
    assert pairs(group)[b"prefixes"] == [b"x y", b"z"]
    assert 'torc_prefix_reads_total{prefix="bücher:"}' in fetch(node, "/metrics")
    ok(node, "CONFIG", "SET", "maxmemory", "1tb")
    well(cluster, "tenant", "set", "b", "--db=2", "--limit", "2GiB", "--yes")
    assert [b"b", 2 << 30] in listed(node, b"name", b"limit")


@pytest.mark.parametrize("line, reason", [
    ("tenant a --prefix 'b", "a quote is not closed"), ('group a "b', "a quote is not closed"),
    ("tenant a --db= 1", "there is no database ''"), ("tenant a --prefix ''", "prefix"),
    ("tenant a --db 1 --escaped=no", "'--escaped'"), ("group a ''", "write group NAME PREFIX")])
def test_a_wrong_line_is_named(tmp_path, line, reason):
    (tmp_path / "torc.conf").write_text(line)
    code, output = run_node("--config", tmp_path / "torc.conf", "--check-config")
    assert code == 2 and reason in output.split("torc.conf:1: ")[1]


def test_setting_the_same_path_reloads_a_certificate(tmp_path):
    keys = Keys(tmp_path)
    certificate, key = keys.pair("node")
    with TlsCluster(keys, 1, ["--threads", 1]) as cluster:
        node = cluster[0]
        ok(node, "CONFIG", "SET", "tls-cert-file", certificate, "tls-key-file", key,
           "tls-ca-cert-file", keys.ca, "tls-auth-clients", "no", "tls-port", node.tls_port)
        wait_until(lambda: security(node)["tls_cert_loads"] > 1)
        assert "needs a restart" in str(node.ask("CONFIG", "SET", "tls-cert-file", keys.ca))
        assert "immutable" in str(node.ask("CONFIG", "SET", "tls-auth-clients", "yes"))
        assert "of its own" in str(node.ask("CONFIG", "SET", "requirepass", "", "timeout", 0))
        shutil.copy(keys.pair("client")[1], key)
        assert "--tls-key" in str(node.ask("CONFIG", "SET", "tls-key-file", key))
