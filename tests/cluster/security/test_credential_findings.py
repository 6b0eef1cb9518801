"""What status, the dashboard and the metrics say of certificates and of the cluster secret."""

import signal
import time

import pytest

from findings import of_dashboard, of_status
from http_port import Metrics
from secure_cluster import Keys, TlsCluster, http_get, security, write_secrets
from torc_cluster import wait_until

DAY = 86400
YEAR = 365 * DAY


@pytest.fixture(name="keys")
def keys_fixture(tmp_path):
    return Keys(tmp_path)


def status(node):
    return dict(of_status(f"rediss://127.0.0.1:{node.tls_port}", "--tls-ca", node.cluster.keys.ca))


def page(node, path):
    return http_get(node, path, node.cluster.context)[1]


def dashboard(node):
    return dict(of_dashboard(page(node, "/dashboard/figures")))


def metric(node, name):
    return Metrics(page(node, "/metrics").decode()).value(name)


def test_an_open_bus_and_failed_reloads_are_named_until_they_are_fixed(keys):
    gauges = ("torc_secret_optional", "torc_tls_reload_failed", "torc_secret_reload_failed")
    with TlsCluster(keys, 1, ["--secret-file", keys.secret, "--secret-mode", "accept"]) as cluster:
        node = cluster[0]
        for path, gauge, text in ((keys.pair("node")[0], gauges[1], "previous certificate"),
                                  (keys.secret, gauges[2], "previous secret")):
            good = path.read_text()
            write_secrets(path, "half")
            node.signal(signal.SIGHUP)
            wait_until(lambda: metric(node, gauge) == 1)
            assert text in status(node)["reload-failed"]
            write_secrets(path, good.strip())
            node.signal(signal.SIGHUP)
            wait_until(lambda: metric(node, gauge) == 0)
        assert "secret-not-required" in status(node).keys() & dashboard(node).keys()
        assert metric(node, gauges[0]) == 1
        assert node.ask("CONFIG", "SET", "secret-mode", "require") == b"OK"
        assert [metric(node, gauge) for gauge in gauges] == [0, 0, 0]
        assert list(status(node)) == ["one-voter"]


@pytest.mark.long(cases=["upper", "trusted", "unrelated"])
@pytest.mark.parametrize("short", ["lower", "upper", "trusted", "unrelated"])
def test_an_authority_that_expires_is_named_if_the_certificate_depends_on_it(keys, short):
    for name, issuer in (("unrelated", "ca"), ("trusted", "ca"), ("upper", "trusted"), ("lower", "upper")):
        keys.issue_for(name, -DAY, DAY if name == short else YEAR, issuer, authority=True)
    certificate, _ = keys.issue_for("node", -DAY, YEAR, "lower")
    trusted, unrelated = (keys.pair(name)[0].read_text() for name in ("trusted", "unrelated"))
    certificate.write_text(certificate.read_text().replace(trusted, ""))
    keys.ca.write_text(keys.ca.read_text() + trusted + unrelated)
    with TlsCluster(keys, 1) as cluster:
        node = cluster[0]
        left = metric(node, "torc_tls_authority_expiry_timestamp_seconds") - time.time()
        is_due = short != "unrelated"
        assert (left <= DAY, "authority" in status(node), "authority" in dashboard(node)) == (is_due,) * 3
        if is_due:
            node.wait_for_log("an authority in --tls-ca or --tls-cert expires in")


@pytest.mark.long
def test_a_renewed_certificate_without_the_address_is_named(keys):
    with TlsCluster(keys, 1, room=2) as cluster:
        keys.issue_for("renewed", -DAY, YEAR)
        node = cluster.add(*keys.options("renewed"))
        cluster.wait_formed()
        assert security(node)["tls_cert_names_host"] == 1
        keys.issue("renewed", 100)
        found = wait_until(lambda: "address mismatch" in str(seen := status(cluster[0])) and seen)
        assert list(found) == ["refuses", "one-voter"] and "must be valid for 127.0.0.1" in found["refuses"]
        wait_until(lambda: "not valid for 127.0.0.1" in dashboard(cluster[0]).get("certificate-host", ""))
