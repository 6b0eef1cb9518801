"""Passwords, TLS and URLs in libtorc, torc-ring and torc-bench: with Torc, Redis, and faulty peers."""

import contextlib
import os
import socket
import ssl
import subprocess
import threading

import pytest

from secure_cluster import Keys, TlsCluster
from torc_cluster import BENCH, BUILD, PATIENCE, Raw, encode, free_port_base, listening_socket, wait_until

PASSWORD = "hunter2,@%/"
IN_URL = "hunter2%2C%40%25%2f"
ETLS = -21
PROGRAMS = {
    "libtorc": [BUILD / "tests" / "programs" / "client-secure"],
    "torc-ring": [BUILD / "client" / "torc-ring", "status", "-s"],
    "torc-bench": [BENCH, "--keys", 50, "--requests", 200, "--clients", 2, "-s"],
}
CA = "--tls-ca ca.crt"
CLIENT = f"{CA} --tls-cert client.crt --tls-key client.key"


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return Keys(tmp_path_factory.mktemp("secure"))


@pytest.fixture(scope="module")
def files(keys):
    """Certificates, those of a second authority in other/, and a file with the password."""
    folder = keys.folder
    Keys(folder / "other")
    sign = "x509 -req -in node.csr -CA ca.crt -CAkey ca.key"
    for words in ("req -new -key node.key -subj /CN=node -addext subjectAltName=IP:127.0.0.1 -out node.csr",
                  f"{sign} -copy_extensions copy -days -1 -out expired.crt", f"{sign} -out nameless.crt",
                  "x509 -in ca.crt -outform der -out ca.der",
                  "pkey -in client.key -aes128 -passout pass:phrase -out locked.key"):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)
    (folder / "half.crt").write_text((folder / "client.crt").read_text()[:300])
    (folder / "password").write_text(PASSWORD + "\n")
    (folder / "empty").write_text("\r\n")
    return folder


def run(files, program, words, **environment):
    """(exit code, output). Whatever happens, the password is not printed."""
    done = subprocess.run([*map(str, program), *words.split()], cwd=files, env=os.environ | environment,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=30 * PATIENCE, check=False)
    assert "hunter2" not in done.stdout
    return done.returncode, done.stdout


def succeed(files, program, words, **environment):
    code, text = run(files, program, words, **environment)
    assert code == 0, text
    return text


def all_fail(files, words, cause, exit_code):
    for name, program in PROGRAMS.items():
        code, text = run(files, program, words)
        assert cause in text and code == (1 if name == "libtorc" else exit_code), (name, code, text)


@contextlib.contextmanager
def peer(serve):
    """The port of a server that calls serve(connection) for one connection after the other."""
    def accept_all():
        with contextlib.suppress(OSError):
            while True:
                with server.accept()[0] as connection, contextlib.suppress(OSError):
                    connection.settimeout(10 * PATIENCE)
                    serve(connection)

    with listening_socket() as server:
        thread = threading.Thread(target=accept_all)
        thread.start()
        try:
            yield server.getsockname()[1]
        finally:
            server.shutdown(socket.SHUT_RDWR)
            thread.join()


@pytest.fixture(scope="module")
def protected(keys):
    """TLS ports beside plain ones, so that a client that picks the wrong kind fails."""
    options = ["--secret-file", keys.secret, "--tls-clients", "required"]
    with TlsCluster(keys, 2, options, plain=True, password=PASSWORD) as cluster:
        assert cluster[0].ask("ACL", "SETUSER", "ann", "on", ">hunter2", "~*", "&*", "+@all",
                              "-@dangerous") == b"OK"
        yield cluster


def test_every_kind_of_connection_of_a_user_without_administrative_rights(files, protected):
    address = f"127.0.0.1:{protected[0].tls_port}"
    succeed(files, PROGRAMS["libtorc"], f"rediss://ann:hunter2@{address} {CLIENT}")
    for mode in ("any", "direct"):
        succeed(files, PROGRAMS["torc-bench"], f"{address} {CLIENT} --mode {mode}", TORC_USER="ann",
                TORC_PASSWORD="hunter2")


def test_certificates_and_keys_as_editors_and_cat_leave_them(files, keys):
    other, ca = ((files / name).read_text() for name in ("other/ca.crt", "ca.crt"))
    (files / "joined.crt").write_text(other + "\ufeff" + other.rstrip() + ca, encoding="utf-8")
    for name in ("node", "client"):
        certificate, key = (path.read_text() for path in keys.pair(name))
        (files / f"wide-{name}.crt").write_text(certificate, "utf-16", newline="\r\n")
        (files / f"wide-{name}.key").write_text("  " + key.replace("\n", "\n\n  "))
    options = ["--tls-cert", files / "wide-node.crt", "--tls-key", files / "wide-node.key",
               "--tls-ca", files / "joined.crt", "--tls-clients", "required", "--copies", 1]
    with TlsCluster(keys, 1, options) as cluster:
        succeed(files, PROGRAMS["torc-ring"], f"127.0.0.1:{cluster[0].tls_port} --tls-ca joined.crt "
                "--tls-cert wide-client.crt --tls-key wide-client.key")


def test_a_program_that_knows_only_seeds_gets_a_login(files, protected):
    quickstart = [BUILD / "client" / "examples" / "quickstart"]
    succeed(files, quickstart, f"redis://:{IN_URL}@127.0.0.1:{protected[0].port}")
    code, text = run(files, quickstart, f"127.0.0.1:{protected[0].port}", TORC_PASSWORD=PASSWORD)
    assert code != 0 and "NOAUTH" in text  # it has not asked for the environment


def test_sources_of_the_password_in_their_order(files, protected):
    address = f"127.0.0.1:{protected[0].port}"
    for words in (f"redis://:no@{address} --password-file empty --password {PASSWORD}",
                  f"redis://:no@{address} --password-file password", f"redis://:{IN_URL}@{address}"):
        succeed(files, PROGRAMS["torc-bench"], words, TORC_PASSWORD="no")


def test_refusals_of_a_node_are_explained(files, protected):
    plain, tls = (f"127.0.0.1:{port}" for port in (protected[0].port, protected[0].tls_port))
    for words, cause in (
            (f"{tls} {CLIENT}", "NOAUTH"), (f"{tls} {CLIENT} --password hunter2", "WRONGPASS"),
            (tls, "requires TLS"), (f"{tls} --password-file password", "requires TLS"),
            (f"{plain} {CLIENT}", "is this a TLS port?"), (f"{tls} {CA}", "asks for a client certificate"),
            (f"{tls} {CA} --tls-cert other/client.crt --tls-key other/client.key", "client certificate")):
        all_fail(files, words, cause, 3)


def test_torc_ring_over_tls(files, protected):
    ring = [*PROGRAMS["torc-ring"][:1], "-s", f"localhost:{protected[0].tls_port}", *CLIENT.split()]
    for verb in ("status", "check", f"weight 127.0.0.1:{protected[1].tls_port} 1.01 --yes --watch"):
        code, text = run(files, ring, verb, TORC_USER="ann", TORC_PASSWORD="hunter2")
        assert code != 0 and "NOPERM" in text, text
        succeed(files, ring, verb, TORC_PASSWORD=PASSWORD)


@pytest.mark.parametrize("protocol", ["TLSv1.2", "TLSv1.3"])
def test_redis_with_tls_and_a_password(files, protocol):
    port = free_port_base(2)
    words = (f"--bind 127.0.0.1 --port {port + 1} --tls-port {port} --tls-protocols {protocol} "
             f"--tls-cert-file node.crt --tls-key-file node.key --tls-ca-cert-file ca.crt "
             f"--requirepass {PASSWORD}")
    with subprocess.Popen(["redis-server", *words.split()], cwd=files, stdout=subprocess.DEVNULL) as server:
        try:
            wait_until(lambda: Raw(port + 1).attempt("PING"), what="redis-server listens")
            url = f"rediss://:{IN_URL}@localhost:{port}"
            succeed(files, PROGRAMS["libtorc"], f"{url} {CLIENT}")
            succeed(files, PROGRAMS["torc-bench"], f"{url} {CLIENT} --size 200000 --pipeline 40")
            all_fail(files, f"{url} {CA}", "asks for a client certificate", 3)
        finally:
            server.kill()


@pytest.mark.parametrize("certificate, words, cause", [
    ("expired.crt", f"127.0.0.1:%d {CA}", "certificate has expired"),
    ("nameless.crt", f"127.0.0.1:%d {CA}", "IP address mismatch"),
    ("nameless.crt", f"localhost:%d {CA}", "hostname mismatch"),
    ("node.crt", f"127.0.0.1:%d {CA} --tls-name cache.example", "hostname mismatch"),
    ("node.crt", "127.0.0.1:%d --tls-ca other/ca.crt", "issuer certificate"),
    ("node.crt", "127.0.0.1:%d --tls", "issuer certificate"),
])
def test_a_server_with_a_bad_certificate_gets_no_password(files, certificate, words, cause):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(files / certificate, files / "node.key")
    received = []
    with peer(lambda plain: received.append(context.wrap_socket(plain, server_side=True).recv())) as port:
        all_fail(files, words % port + " --password-file password", cause, 3)
        assert run(files, PROGRAMS["libtorc"], words % port)[1].startswith(f"{ETLS} ")
    assert received == []


@pytest.mark.parametrize("answer", [b"", b"-ERR unknown command\r\n", b"\x16\x03\x03\x00\x7a\x02"])
def test_a_broken_handshake(files, answer):
    with peer(lambda connection: connection.recv(4096) and connection.sendall(answer)) as port:
        all_fail(files, f"127.0.0.1:{port} {CA}", "is this a TLS port?", 3)


def test_a_handshake_without_an_answer_ends(files):
    with listening_socket() as silent:
        code, text = run(files, PROGRAMS["torc-ring"], f"127.0.0.1:{silent.getsockname()[1]} {CA}")
    assert code == 3 and "no answer to the TLS handshake" in text


def test_no_command_is_sent_before_the_login_is_accepted(files):
    """Only torc-ring's name comes earlier, since a node with full client ports looks for it. libtorc's
    request for a last line does no harm."""
    hello, received = encode("HELLO", 2, "SETNAME", "torc-ring"), []

    def refuse(connection):
        data = connection.recv(4096)
        received.append(data.removeprefix(hello).partition(b"*4\r\n$5\r\nHELLO\r\n")[0])
        connection.sendall(b"-NOAUTH no\r\n" * data.startswith(hello) + b"-WRONGPASS no\r\n")

    with peer(refuse) as port:
        all_fail(files, f"redis://ann:pw@127.0.0.1:{port}", "WRONGPASS", 3)
    assert set(received) == {b"*3\r\n$4\r\nAUTH\r\n$3\r\nann\r\n$2\r\npw\r\n"}


@pytest.mark.parametrize("words, cause", [
    ("http://:hunter2@HERE", "a URL is"), ("redis://ann:hunter2", "a URL is"),
    ("redis://:a,hunter2@HERE", "%2C"), ("redis://HERE?password=hunter2", "a URL is"),
    ("redis://:hunter2%@HERE", "%25"), ("redis://:hunter2%00@HERE", "not 00"),
    ("redis://:hunter2@HERE/1x", "a URL is"), ("redis://HERE/4294967296", "a URL is"),
    ("redis://HERE/0,redis://HERE/1", "different databases"), ("redis://HERE,rediss://HERE", "mixed"),
    ("redis://:hunter22@HERE,redis://:hunter2@HERE", "different logins"),
    ("redis://:hunter2@127.0.0.1:70000", "70000"), ("redis://hunter2@HERE", "redis://:PASSWORD@HOST"),
    pytest.param(f"redis://:{'hunter2' * 600}@HERE", "too long", id="long"),
    ("HERE --password-file absent", "'absent': No such file"), ("HERE --password-file empty", "is empty"),
    ("HERE --password-file other", "Is a directory"), ("HERE --password-file /dev/zero", "not text"),
    ("HERE --tls-ca empty", "it is empty"),
    ("HERE --tls-ca absent", "No such file"), ("HERE --tls-ca password", "as CA certificates"),
    (f"HERE {CA} --tls-cert half.crt", "'half.crt' as a certificate"),
    (f"HERE {CLIENT} --tls-key node.key", "mismatch"), (f"HERE {CLIENT} --tls-key locked.key", "unencrypted"),
    ("HERE --tls-key client.key", "needs a certificate"), ("HERE --tls-ca ca.der", "convert DER"),
])
def test_bad_options_are_named(files, words, cause):
    with listening_socket() as here:
        all_fail(files, words.replace("HERE", f"127.0.0.1:{here.getsockname()[1]}"), cause, 2)


@pytest.mark.parametrize("words", ["--pass=hunter2", "-ahunter2", "--password=hunter2 -xy",
                                   "redis://:hunter2@127.0.0.1"])
def test_a_usage_error_does_not_print_the_password(files, words):
    for name in ("torc-ring", "torc-bench"):
        assert run(files, PROGRAMS[name][:1], words)[0] == 2


def test_nodes_and_clients_may_trust_an_intermediate_authority_alone(keys, files):
    keys.issue_for("middle", -60, 86400, authority=True)
    keys.issue_for("below", -60, 86400, issuer="middle")
    options = [*keys.options("below"), "--tls-ca", files / "middle.crt", "--tls-clients", "required"]
    cluster = TlsCluster(keys, 1, [*options, "--copies", 1])
    cluster.context = keys.context(keys.pair("below"))
    with cluster:
        words = f"127.0.0.1:{cluster[0].tls_port} --tls-cert below.crt --tls-key below.key --tls-ca "
        succeed(files, PROGRAMS["torc-ring"], words + "middle.crt")
        assert "issuer certificate" in run(files, PROGRAMS["torc-ring"], words + "other/ca.crt")[1]
