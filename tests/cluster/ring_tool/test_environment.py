"""TORC_SERVER and TORC_TLS_*, dry runs, and the help of one verb."""

import json
import os
import re
import subprocess
import sys

import pytest

from ring_tool import BAD_SOURCE, RING, UNREACHABLE, USAGE, WELL, address, well
from secure_cluster import Keys, TlsCluster
from torc_cluster import BUILD, PATIENCE, ROOT

BENCH = [BUILD / "bench" / "torc-bench", "--keys", "10", "--requests", "10", "--clients", "1"]
MISSING_FILES = {f"TORC_TLS_{name}": "/missing" for name in ("CA", "CERT", "KEY", "NAME")}


def run(variables, *command, code=WELL):
    done = subprocess.run(command, env={**os.environ, **variables}, stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=30 * PATIENCE,
                          check=False)
    assert done.returncode == code, done.stdout
    return done.stdout


@pytest.fixture(scope="module")
def secure(tmp_path_factory):
    """The variables for a node that wants a password and a client's certificate."""
    keys = Keys(tmp_path_factory.mktemp("keys"))
    with TlsCluster(keys, 1, ["--tls-clients", "required"], password="word") as cluster:
        certificate, key = keys.pair("client")
        yield {"TORC_SERVER": f"rediss://{address(cluster[0])}", "TORC_PASSWORD": "word",
               "TORC_TLS_CA": keys.ca, "TORC_TLS_CERT": certificate, "TORC_TLS_KEY": key}


def test_the_server_is_named_before_any_change(secure):
    server = secure["TORC_SERVER"].removeprefix("rediss://")
    variables = {**secure, "TORC_SERVER": f"rediss://:word@{server}"}
    named = f"Cluster: {server} (from TORC_SERVER)\n"
    for words in ("copies 2", "cancel", "group add g g:", "tenant set t --db 1", "delete x"):
        assert run(variables, RING, *words.split(), code=USAGE).startswith(named)  # nobody can be asked
    assert run(variables, RING, "import", "/missing", "--yes", code=BAD_SOURCE).startswith(named)
    assert named not in run(variables, RING, "slots", "k")


def test_a_bad_server_names_its_variable():
    assert "TORC_SERVER is not set" in run({"TORC_SERVER": ""}, RING, "status", code=USAGE)
    for server in ("no-port", "redis://127.0.0.1:1/2"):
        assert "TORC_SERVER: " in run({"TORC_SERVER": server}, RING, "status", code=USAGE)


def test_the_variables_never_switch_tls_on(cluster):
    run({**MISSING_FILES, "TORC_SERVER": address(cluster[0])}, RING, "slots", "k")
    run(MISSING_FILES, *BENCH, "-s", address(cluster[0]))


def test_options_win(secure, tmp_path):
    both = tmp_path / "both.pem"
    both.write_text(secure["TORC_TLS_CERT"].read_text() + secure["TORC_TLS_KEY"].read_text())
    run({**MISSING_FILES, "TORC_SERVER": "wrong", "TORC_PASSWORD": "wrong"}, RING, "slots", "k",
        "-s", secure["TORC_SERVER"], "--password", "word", "--tls-ca", secure["TORC_TLS_CA"],
        "--tls-cert", both, "--tls-name", "localhost")
    run({**secure, "TORC_TLS_NAME": "other"}, RING, "slots", "k", code=UNREACHABLE)


@pytest.mark.slow
def test_the_password_of_a_tls_cluster_is_not_sent_in_plain_text(secure, cluster):
    run(secure, RING, "slots", "k", "-s", address(cluster[0]))  # this node would refuse a password
    bare = secure["TORC_SERVER"].removeprefix("rediss://")
    assert "add --tls" in run(secure, RING, "slots", "k", "-s", bare, code=UNREACHABLE)
    run(secure, RING, "slots", "k", "-s", bare, "--tls")


def test_torc_bench_takes_the_files_but_not_the_server(secure):
    assert "-s" in run(secure, *BENCH, code=USAGE)
    run(secure, *BENCH, "-s", secure["TORC_SERVER"])


def test_sources_and_libtorc_ignore_the_variables(secure):
    url = secure["TORC_SERVER"]
    assert "certificate" in run(secure, RING, "import", url, "--dry-run", code=UNREACHABLE)
    files = [f"--source-{name.lower()}={secure['TORC_TLS_' + name]}" for name in ("CA", "CERT", "KEY")]
    assert "NOAUTH" in run(secure, RING, "import", url, "--dry-run", *files, code=UNREACHABLE)
    assert "certificate" in run(secure, BUILD / "client" / "examples" / "quickstart", url, code=1)


def test_dev_and_the_tests_clear_the_variables(tmp_path):
    variables = {**MISSING_FILES, "TORC_SERVER": "a:1", "TORC_USER": "a", "TORC_PASSWORD": "a"}
    (tmp_path / "startup").write_text("trap env EXIT\n")
    of_dev = run({**variables, "BASH_ENV": tmp_path / "startup"}, ROOT / "dev", "help")
    of_tests = run({**variables, "PYTHONPATH": ROOT / "tests" / "cluster" / "support"},
                   sys.executable, "-c", "import os, torc_cluster; os.system('env')")
    for said in (of_dev, of_tests):
        assert set(re.findall(r"^(\w+)=", said, re.MULTILINE)) & {"PATH", *variables} == {"PATH"}


@pytest.mark.parametrize("more", [[], ["--yes"]])
def test_a_dry_run_changes_nothing(cluster, more):
    assert cluster[0].ask("SET", "page:1", "v") == b"OK"
    assert "1 of 1 keys match" in well(cluster, "delete", "page:*", "--dry-run", *more)
    tenant = ["tenant", "set", "pages", "--prefix", "page:", "--limit", "1mb", "--dry-run", *more]
    assert re.match(r"The tenant 'pages' has .*nothing is changed", well(cluster, *tenant), re.DOTALL)
    assert json.loads(well(cluster, *tenant, "--json"))["outcome"] == "dry run"
    assert cluster[0].ask("GET", "page:1") == b"v" and "pages" not in well(cluster, "tenant", "list")


def test_a_verb_without_a_dry_run_refuses_it():
    for words in ("drain 1f3a", "group add g g:", "cancel"):
        assert "--dry-run: only with" in run({}, RING, *words.split(), "--dry-run", code=USAGE)


def test_each_verb_has_its_own_help():
    verbs = run({}, RING, "nonsense", code=USAGE).split("accepted: ")[1].strip().split(", ")
    for verb in verbs:
        text = run({}, RING, verb, "--help")
        assert set(re.findall(r"^Usage: torc-ring (\S+)", text, re.MULTILINE)) == {verb}
        assert ("--flush" in text, "--server" in text) == (verb == "import", verb != "init")
        assert max(map(len, text.splitlines())) <= 80
    assert run({}, RING, "--help", "-s", "a:1", "--wrong", "drain") == run({}, RING, "drain", "1f3a", "-h")
