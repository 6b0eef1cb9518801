"""Real clients, plain and cluster-aware, over TLS with client certificates. The nodes have plain ports too,
so a redirection to the wrong kind of port fails."""

import pathlib
import subprocess

import pytest
import redis
from secure_cluster import Keys, TlsCluster
from torc_cluster import PATIENCE

pytestmark = pytest.mark.parametrize("kind", ["plain", "cluster"])


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    keys = Keys(tmp_path_factory.mktemp("keys"))
    with TlsCluster(keys, 2, ["--secret-file", keys.secret, "--tls-clients", "required"], True) as cluster:
        yield cluster


@pytest.fixture
def port(secure, kind):
    return secure[0].tls_port if kind == "plain" else secure[0].tls_direct_port


def run(*words, text=""):
    return subprocess.run([str(word) for word in words], input=text, stdout=subprocess.PIPE, text=True,
                          timeout=30 * PATIENCE, check=True).stdout


@pytest.mark.parametrize("library", ["ioredis", "node-redis"])
def test_javascript(secure, port, kind, library):
    assert run("node", pathlib.Path(__file__).with_name("tls.js"), library, kind, port,
               secure.keys.folder) == "ok\n"


def test_redis_py(secure, port, kind):
    certificate, key = secure.keys.pair("client")
    client = (redis.Redis if kind == "plain" else redis.RedisCluster)(
        "127.0.0.1", port, ssl=True, ssl_ca_certs=secure.keys.ca, ssl_certfile=certificate, ssl_keyfile=key,
        socket_timeout=10 * PATIENCE)
    assert [client.incrby(f"python:{kind}:{i}", i) for i in range(30)] == list(range(30))


def test_redis_cli(secure, port, kind):
    certificate, key = secure.keys.pair("client")
    output = run("redis-cli", "-c", "-p", port, "--tls", "--cacert", secure.keys.ca, "--cert", certificate,
                 "--key", key, text="".join(f"INCRBY cli:{kind}:{i} {i}\n" for i in range(30)))
    assert [int(line) for line in output.splitlines() if not line.startswith("->")] == list(range(30))
    assert ("Redirected" in output) == (kind == "cluster")
