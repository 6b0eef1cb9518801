"""TLS on the ports for clients and for HTTP: who gets in, and what bad input does."""

import base64
import contextlib
import os
import shutil
import signal
import ssl
import subprocess

import pytest
from secure_cluster import Keys, TlsCluster, TlsNode, connect, http_get, security
from seeds import generator
from torc_cluster import (PATIENCE, encode, free_port_base, pairs, parse_nodes, raise_file_limit, run_node,
                          wait_until)

VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]
PASSWORD = "the right password"


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    made = Keys(tmp_path_factory.mktemp("keys"))
    made.issue("expired", -1)
    made.issue("elsewhere", 3)
    return made


@pytest.fixture(scope="module")
def other_keys(tmp_path_factory):
    return Keys(tmp_path_factory.mktemp("other"))


@pytest.fixture(scope="module")
def both(keys):
    """Two nodes with plain ports and TLS ports, which require the secret and client certificates."""
    arguments = ["--secret-file", keys.secret, "--tls-clients", "required"]
    with TlsCluster(keys, 2, arguments, plain=True) as cluster:
        yield cluster


def is_served(port, context, password=None, session=None):
    try:
        with connect(port, context, session) as raw:
            if password:
                raw.attempt("AUTH", password)
            return raw.attempt("ECHO", "in") == b"in"
    except (ssl.SSLError, ConnectionError, EOFError):
        return False


def status_of(node, path, context, password=None):
    login = {"Authorization": b"Basic " + base64.b64encode(f"default:{password}".encode())}
    try:
        return http_get(node, path, context, login if password else None)[0]
    except (ssl.SSLError, ConnectionError):
        return None


def client_hello(context):
    output = ssl.MemoryBIO()
    with pytest.raises(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), output, server_hostname="localhost").do_handshake()
    return output.read()


@pytest.mark.parametrize("plain", [True, False])
@pytest.mark.parametrize("mode, admitted", [("no", {"none", "right", "foreign", "expired"}),
                                            ("optional", {"none", "right"}), ("required", {"right"})])
@pytest.mark.long(cases=["optional-*"])
def test_each_port_with_each_credential(keys, other_keys, mode, admitted, plain):
    certificates = {"none": None, "right": keys.pair("client"), "foreign": other_keys.pair("client"),
                    "expired": keys.pair("expired")}
    arguments = ["--tls-clients", mode, "--secret-file", keys.secret]
    with TlsCluster(keys, 1, arguments, plain, password=PASSWORD) as cluster:
        node = cluster[0]
        for name, version in [(name, version) for name in certificates for version in VERSIONS]:
            context = keys.context(certificates[name], version)
            for port in node.tls_port, node.tls_direct_port:
                assert is_served(port, context, PASSWORD) == (name in admitted), (name, version)
            view = 200 if name in admitted else 403 if name == "none" else None
            assert status_of(node, "/view", context, PASSWORD) == view, (name, version)
            assert status_of(node, "/healthz", context) == (view and 200), (name, version)
        for port in node.port, node.direct_port:
            assert is_served(port, None, PASSWORD) == plain
            assert is_served(port, cluster.context, PASSWORD) != plain
        assert status_of(node, "/view", None, PASSWORD) == (200 if plain and mode != "required" else 403)
        assert status_of(node, "/safe-to-stop", None) in (200, 503)
        assert status_of(node, "/healthz", None) == 200
        for password in None, "a wrong one":
            assert status_of(node, "/view", cluster.context, password) == 401
            for port, context in [(node.tls_port, cluster.context), (node.tls_direct_port, cluster.context),
                                  (node.port, None), (node.direct_port, None)]:
                assert not is_served(port, context, password)
        for name in "client", "node":  # no certificate opens the bus
            with pytest.raises(ssl.SSLError, match="HANDSHAKE_FAILURE"):
                connect(node.bus_port, keys.context(keys.pair(name)))
        wait_until(lambda: ("certificate has expired" in node.log()) == (mode != "no"))


def test_the_wrong_protocol_gets_a_reason_and_one_line_in_the_log(both):
    for _ in range(3):
        with connect(both[0].tls_port, None) as raw:
            assert "requires TLS" in str(raw.attempt("PING"))
            assert raw.rest() == b""
        assert not is_served(both[0].port, both.context)
    assert wait_until(lambda: both[0].log().count("plain text to a TLS port")) == 1
    assert wait_until(lambda: both[0].log().count("TLS to a plain port")) == 1


@pytest.mark.parametrize("tls", [True, False])
def test_clients_are_sent_to_ports_of_their_kind(both, tls):
    ports = [node.tls_direct_port if tls else node.direct_port for node in both.nodes]
    with connect(ports[0], both.context if tls else None) as raw:
        assert {row[2][1] for row in raw.command("CLUSTER", "SLOTS")} == set(ports)
        assert {node["port"] for node in parse_nodes(raw.command("CLUSTER", "NODES")).values()} == set(ports)
        shown = [pairs(pairs(shard)[b"nodes"][0]) for shard in raw.command("CLUSTER", "SHARDS")]
        assert {node[b"port"] for node in shown} == set(ports)
        assert {node[b"tls-port"] for node in shown} == {node.tls_direct_port for node in both.nodes}
        for name, *rest in ["GET"], ["BLPOP", "0.001"], ["WATCH"]:
            replies = [raw.attempt(name, f"absent:{i}", *rest) for i in range(24)]
            assert {str(r).split(":")[-1] for r in replies if isinstance(r, Exception)} == {str(ports[1])}


def test_large_values_and_a_client_that_reads_late(both):
    rng = generator(1)
    values = {f"size:{size}": rng.randbytes(size) for size in (1, 16384, 16385, 65536, 300000, 5 << 20)}
    for node in both.nodes:
        with node.raw() as raw:
            raw.send(b"".join(encode("SET", *item) for item in values.items()))
            assert [raw.reply() for _ in values] == [b"OK"] * len(values)
            raw.send(b"".join(encode("GET", key) for key in values) * 3 + encode("QUIT"))
            assert node.ask("PING") == b"PONG"
            assert [raw.reply() for _ in range(3 * len(values))] == list(values.values()) * 3
            raw.socket.suppress_ragged_eofs = False
            assert raw.rest() == b"+OK\r\n"


def test_a_request_between_the_handshake_and_close_notify_in_one_packet(both):
    received, output = ssl.MemoryBIO(), ssl.MemoryBIO()
    tls = both.context.wrap_bio(received, output, server_hostname="localhost")
    with connect(both[0].tls_port, None) as raw:
        while tls.version() is None:
            try:
                tls.do_handshake()
            except ssl.SSLWantReadError:
                raw.send(output.read())
                assert received.write(raw.socket.recv(65536))
        tls.write(encode("SET", "hasty", "done"))
        with pytest.raises(ssl.SSLWantReadError):
            tls.unwrap()
        raw.send(output.read())
        received.write(raw.rest())
    assert tls.read() == b"+OK\r\n"


@pytest.mark.parametrize("version", VERSIONS)
def test_sessions_resume_but_not_around_the_client_certificate(both, keys, version):
    node = both[0]
    context = keys.context(keys.pair("client"), version)
    context.set_alpn_protocols(["h2"])
    before = security(node)["tls_handshakes_resumed"]
    with connect(node.tls_port, context) as first:
        assert first.command("PING") == b"PONG"
        assert first.socket.selected_alpn_protocol() is None
        assert is_served(node.tls_direct_port, context, session=first.socket.session)
    assert security(node)["tls_handshakes_resumed"] == before + 1

    anonymous = keys.context(None, version)
    with connect(node.http_port, anonymous) as probe:
        probe.send(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert b" 200 " in probe.socket.recv(4096) and probe.socket.session.has_ticket
        assert not is_served(node.tls_port, anonymous, session=probe.socket.session)


@pytest.mark.parametrize("options, error", [
    (["-tls1_2"], "no renegotiation"),
    (["-tls1_1", "-cipher", "ALL:@SECLEVEL=0"], "protocol version"),
    (["-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-SHA"], "handshake failure")])
def test_renegotiation_old_versions_and_weak_ciphers_are_refused(both, keys, options, error):
    certificate, key = keys.pair("client")
    words = ["openssl", "s_client", "-connect", f"127.0.0.1:{both[0].tls_port}",
             "-cert", certificate, "-key", key]
    with subprocess.Popen([*words, *options], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL,
                          stderr=subprocess.PIPE, bufsize=0) as client:
        with contextlib.suppress(BrokenPipeError):
            client.stdin.write(b"R\n")  # asks for a renegotiation
        assert client.wait(10 * PATIENCE) != 0
        assert error in client.stderr.read().decode()


@pytest.mark.long
def test_ten_thousand_unfinished_handshakes(keys):
    assert raise_file_limit() > 11000
    with TlsCluster(keys, 1) as cluster, contextlib.ExitStack() as stack:
        node = cluster[0]
        hello = client_hello(cluster.context)
        earlier = stack.enter_context(node.raw())
        before = node.resident_bytes()
        stalled = []
        for i in range(10000):
            stalled.append(stack.enter_context(connect(node.tls_port, None, limit=20)))
            stalled[-1].send(hello if i < 1000 else hello[:(0, 3, 100)[i % 3]])
            if i % 500 == 0:
                assert earlier.command("PING") == b"PONG"
        assert status_of(node, "/healthz", cluster.context) == 200
        assert node.ask("PING") == b"PONG"  # a new client gets in
        if "san.so" not in open(f"/proc/{node.process.pid}/maps").read():
            assert node.resident_bytes() - before < 64 << 20
        for raw in stalled:
            raw.rest()  # the node closes each
        assert security(node)["tls_handshakes_failed"] == len(stalled)
        assert node.log().count("refused") < 10


def test_handshakes_share_the_limit_on_clients(keys):
    arguments = ["--clients-max", 4, "--threads", 1]
    with TlsCluster(keys, 1, arguments) as cluster, contextlib.ExitStack() as stack:
        node = cluster[0]
        silent = [stack.enter_context(connect(node.tls_port, None)) for _ in range(50)]
        assert silent[0].rest() == b""
        node.wait_for_log("too many handshakes")
        for _ in range(4):
            assert stack.enter_context(node.raw()).command("PING") == b"PONG"
        assert "max number of clients" in str(stack.enter_context(node.raw()).reply())


def test_https_keeps_connections_alive_and_frees_them(both):
    request = b"GET /view HTTP/1.1\r\nHost: localhost\r\n"
    for i in range(80):  # more than there may be at once
        with connect(both[0].http_port, both.context if i % 2 else None) as raw:
            raw.send((request + b"\r\n") * 2 + request + b"Connection: close\r\n\r\n")
            assert raw.rest().count(b'"epoch"' if i % 2 else b"requires https") == 3


def test_changed_files_are_reloaded_unless_they_are_bad(keys, other_keys, tmp_path):
    own = Keys(tmp_path)
    with TlsCluster(own, 1, ["--tls-clients", "required"]) as cluster, cluster[0].raw() as earlier:
        node = cluster[0]
        old, session = cluster.context, earlier.command("PING") and earlier.socket.session
        assert security(node)["tls_cert_expires_at"] == ssl.cert_time_to_seconds(
            earlier.socket.getpeercert()["notAfter"])
        (tmp_path / "node.crt").write_bytes(other_keys.pair("node")[0].read_bytes()[:300])
        wait_until(lambda: security(node)["failed_reloads"] > 0)
        node.wait_for_log("not a complete, usable certificate")

        shutil.copytree(other_keys.folder, tmp_path, dirs_exist_ok=True)
        cluster.context = other_keys.context(other_keys.pair("client"))
        wait_until(lambda: is_served(node.tls_port, cluster.context))
        assert status_of(node, "/view", cluster.context) == 200
        assert not is_served(node.tls_port, old, session=session)
        assert earlier.command("PING") == b"PONG"


def test_certificates_are_reloaded_only_while_they_are_valid(tmp_path):
    own, day = Keys(tmp_path), 86400
    own.issue_for("early", day, 2 * day)
    own.issue_for("lapsed", -2 * day, -day, authority=True)
    own.issue_for("orphan", -day, day, issuer="lapsed")
    with TlsCluster(own, 1, ["--tls-clients", "required"]) as cluster:
        node = cluster[0]

        def install(name, target="node"):
            for source, path in zip(own.pair(name), own.pair(target)):
                shutil.copy(source, path)
            node.signal(signal.SIGHUP)

        for name, complaint in ("early", "not valid yet: trying again"), ("orphan", "the issuer in"):
            before = security(node)["failed_reloads"]
            install(name)
            wait_until(lambda: complaint in node.log() and security(node)["failed_reloads"] > before)
            assert security(node)["tls_cert_loads"] == 1

        own.issue_for("soon", 2, day)
        install("soon")
        wait_until(lambda: security(node)["tls_cert_loads"] > 1)
        assert http_get(node, "/", cluster.context, {"Host": "soon.example"})[0] == 200
        assert http_get(node, "/", cluster.context, {"Host": "early.example"})[0] == 403

        install("lapsed", "ca")
        node.wait_for_log("no authority in --tls-ca is valid now")
        assert node.ask("PING") == b"PONG"


def test_bad_files_stop_the_start(keys, tmp_path):
    certificate, key = keys.pair("node")
    (tmp_path / "chain").write_bytes(certificate.read_bytes() + keys.ca.read_bytes()[:200])
    (tmp_path / "half").write_bytes(key.read_bytes()[:100])
    (tmp_path / "short").write_text("hunter2\n")
    os.mkfifo(tmp_path / "pipe")
    subprocess.run(["openssl", "pkey", "-in", key, "-aes128", "-passout", "pass:word",
                    "-out", tmp_path / "locked"], check=True)
    for option, name, error in [("--tls-cert", "absent", "No such file"),
                                ("--tls-cert", "chain", "not a complete"),
                                ("--tls-cert", keys.pair("expired")[0], "the certificate has expired"),
                                ("--tls-key", "half", "not a complete"),
                                ("--tls-key", "locked", "not a complete"),
                                ("--tls-key", keys.pair("client")[1], "the key does not belong"),
                                ("--tls-ca", "chain", "not a complete"),
                                ("--secret-file", "pipe", "not a regular"),
                                ("--secret-file", "short", "a secret must have at least 16")]:
        code, output = run_node("--port", 0, "--tls-port", free_port_base(1),
                                "--state-dir", tmp_path / "state", *keys.options(), option, tmp_path / name)
        assert code == 1 and f"{option} {tmp_path / name}: {error}" in output, output
        assert "hunter2" not in output and "Sanitizer" not in output


@pytest.mark.parametrize("words, error", [
    ("--secret-file=", "--secret-file: "),
    ("--port 0", "needs --tls-port"), ("--tls-port 7101", "needs --tls-cert"),
    ("--tls-cert c --tls-key k", "without --tls-port"), ("--secret-mode require", "needs --secret-file"),
    ("--tls-port 7101 --tls-cert c --tls-key k --tls-clients required", "needs --tls-ca"),
    ("--tls-port 7001 --tls-cert c --tls-key k", "taken by --port"),
    ("--port 0 --tls-port 60000 --tls-cert c --tls-key k", "a --tls-port up to 55535")])
def test_options_that_do_not_fit_together(words, error):
    code, output = run_node(*words.split())
    assert code == 2 and error in output


def test_a_redis_conf_requires_client_certificates_as_in_redis(keys, tmp_path):
    (tmp_path / "redis.conf").write_text(f"tls-ca-cert-file {keys.ca}\n")
    with TlsCluster(keys, 1, ["--config", tmp_path / "redis.conf"]) as cluster:
        assert cluster[0].ask("CONFIG", "GET", "tls-auth-clients")[1] == b"yes"
        assert not is_served(cluster[0].tls_port, keys.context())


def test_the_secret_alone_lets_a_node_join_a_cluster_with_passwords_and_certificates(keys, other_keys):
    arguments = ["--secret-file", keys.secret, "--tls-clients", "required"]
    with TlsCluster(keys, 1, arguments, room=2, password=PASSWORD) as cluster:
        joiner = TlsNode(cluster, 1, cluster.base + 1,
                         [*other_keys.options(), *arguments, *cluster.join_words()])
        cluster.nodes.append(joiner.start())
        context = other_keys.context(other_keys.pair("client"))
        wait_until(lambda: status_of(joiner, "/readyz", context) == 200)
        assert is_served(joiner.tls_port, context, PASSWORD)
        assert not is_served(joiner.tls_port, context)


def test_without_a_secret_joining_verifies_the_certificate(keys):
    with TlsCluster(keys, 2, ["--tls-clients", "required"]) as cluster:
        cluster[1].wait_for_log("the bus port is unencrypted")
    cluster = TlsCluster(keys, 1, keys.options("elsewhere"), room=2)
    cluster.context.check_hostname = False
    with cluster:
        joiner = cluster.add(*keys.options())
        joiner.wait_for_log("IP address mismatch")
        cluster[0].wait_for_log("is not valid for 127.0.0.1")
        cluster[0].wait_for_log("expires in 7")
