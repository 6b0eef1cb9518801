"""./dev up and ./dev down, on ports and in a folder of the test's own."""

import os
import re
import shutil
import socket
import subprocess

import pytest
import redis

from memcached_wire import Memcached
from torc_cluster import BUILD, PATIENCE, ROOT, free_port_base

NODES_MAX = 5


class Dev:
    def __init__(self, folder, base):
        self.folder = folder
        self.port = base  # node i listens on base + i
        self.environment = dict(os.environ, TORC_DEV_PORT=str(base), TORC_DEV_DIR=str(folder))

    def __call__(self, *arguments, limit=300):
        done = subprocess.run(
            [ROOT / "dev", *map(str, arguments)], env=self.environment, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=limit * PATIENCE, check=False)
        return done.returncode, done.stdout

    def pids(self):
        return {path.parent.name: int(path.read_text())
                for path in sorted(self.folder.glob("node-*/pid"))}


def runs(pid):
    """False also for a process that has ended and whose parent has not asked how."""
    try:
        return bool(os.readlink(f"/proc/{pid}/exe"))
    except OSError:
        return False


@pytest.fixture
def dev(tmp_path, build_folder):
    runner = Dev(tmp_path / "dev", free_port_base(NODES_MAX + 1))
    yield runner
    runner("down")


def test_up_is_idempotent_grows_and_down_leaves_nothing(dev):
    code, text = dev("up")
    assert code == 0, text
    assert all(len(line) <= 80 for line in text.splitlines()), text
    rows = re.findall(r"^\d +(\d+) +([0-9a-f]{12}) +(\d+) +(\d+)$", text, re.MULTILINE)
    assert [int(row[0]) for row in rows] == [dev.port + i for i in (1, 2, 3)]
    assert sum(int(row[3]) for row in rows) == 16384
    first = dev.pids()
    assert [int(row[2]) for row in rows] == list(first.values())
    redis.Redis(port=dev.port + 1).set("hello", "world")
    assert redis.Redis(port=dev.port + 3).get("hello") == b"world"
    with Memcached(dev.port + 5002) as memcached:
        assert memcached.get("hello") == b"world"

    code, text = dev("up")
    assert code == 0 and dev.pids() == first, text

    code, text = dev("up", "--nodes", 5)
    assert code == 0, text
    assert len(dev.pids()) == 5 and first.items() <= dev.pids().items()
    assert redis.Redis(port=dev.port + 5).get("hello") == b"world"

    code, text = dev("up", "--nodes", 2)
    assert code != 0 and "down" in text

    code, text = dev("up", "--secure")
    assert code != 0 and "not secure" in text
    code, text = dev("up", "--persist")
    assert code != 0 and "do not persist" in text

    pids = dev.pids()
    code, text = dev("down")
    assert code == 0 and "5" in text
    assert not dev.folder.exists()
    assert not any(runs(pid) for pid in pids.values())
    assert dev("down") == (0, "nothing was running\n")


def test_the_commands_that_up_suggests_work(dev):
    code, text = dev("up")
    assert code == 0, text
    suggested = [line.strip() for line in text[text.index("Try:"):].splitlines()[1:4]]
    assert len(suggested) == 3
    for line in suggested:
        done = subprocess.run(line.split(), cwd=ROOT, stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=30,
                              check=False)
        assert done.returncode == 0, line + "\n" + done.stdout


def test_up_secure(dev):
    code, text = dev("up", "--secure", "--nodes", 1)
    assert code == 0, text
    code, text = dev("up", "--nodes", 2)  # the new node is secure too
    assert code == 0, text
    files = dev.folder / "secure"
    assert (files / "default.password").read_text().strip() not in text and files.stat().st_mode & 0o077 == 0
    suggested = text[text.index("Try:") + len("Try:"):text.index("Stop with")]
    done = subprocess.run(["bash", "-ec", suggested], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0 and done.stdout.startswith("OK\nworld\n"), done
    with pytest.raises(redis.ResponseError, match="TLS"):
        redis.Redis(port=dev.port + 2).get("hello")
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(port=dev.port + 2, ssl=True, ssl_ca_certs=files / "ca.crt").get("hello")
    assert redis.Redis(port=dev.port + 2, ssl=True, ssl_ca_certs=files / "ca.crt",
                       ssl_certfile=files / "clients/client.crt", ssl_keyfile=files / "clients/client.key",
                       password=(files / "default.password").read_text().strip()).get("hello") == b"world"
    assert dev("down")[0] == 0 and not dev.folder.exists()


@pytest.mark.parametrize("by_option", [True, False])
@pytest.mark.long(cases=["False"])
def test_up_persist_survives_stop(dev, by_option):
    code, text = dev("up", "--nodes", 2, *["--persist"] * by_option)
    assert code == 0 and ("./dev stop" in text) == by_option, text
    if not by_option:
        redis.Redis(port=dev.port + 1).config_set("persist", "everysec")
    redis.Redis(port=dev.port + 1).set("hello", "world")
    pids = dev.pids()
    code, text = dev("stop")
    assert code == 0 and not any(runs(pid) for pid in pids.values()), text
    code, text = dev("up")
    assert code == 0 and dev.pids().keys() == pids.keys(), text
    assert redis.Redis(port=dev.port + 2).get("hello") == b"world"
    assert dev("down")[0] == 0 and not dev.folder.exists()


def test_a_port_in_use_is_named(dev):
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", dev.port + 1001))
        holder.listen(1)
        code, text = dev("up")
    assert code != 0
    assert f"port {dev.port + 1001}" in text and str(os.getpid()) in text, text


@pytest.mark.failover
def test_down_leaves_alone_what_is_not_ours(dev):
    """A pid file whose number now belongs to some other process."""
    with subprocess.Popen(["sleep", "60"]) as other:
        node = dev.folder / "node-1"
        node.mkdir(parents=True)
        (node / "pid").write_text(str(other.pid))
        code, text = dev("down")
        assert (code, text) == (0, "nothing was running\n")
        assert other.poll() is None
        other.kill()


@pytest.mark.parametrize("arguments, said", [
    (["frobnicate"], "frobnicate"),
    (["up", "--nodes", "many"], "many"),
    (["up", "--nodes"], "--nodes"),
    (["up", "--count", "3"], "--count"),
    (["package", "--rpm"], "--trials"),
    (["sim", "--seed", "x"], "--seed"),
    (["fuzz", "--seconds", "x"], "--seconds"),
    (["soak", "--hours", "0"], "--hours"),
    (["bench", "everything"], "traces"),
    (["test", "--quick"], "--all"),
    (["test", "--all", "everything"], "asan-nodes"),
    (["hunt", "--minutes", "0"], "--minutes"),
    (["hunt", "--hours", "1"], "--minutes"),
    (["docs", "--open"], "--serve"),
    (["help", "frobnicate"], "frobnicate"),
])
def test_wrong_arguments_are_named(dev, arguments, said):
    code, text = dev(*arguments)
    assert code != 0 and said in text


def test_help_fits_a_screen_and_explains_each_verb(dev):
    code, text = dev("help")
    assert code == 0
    screens = [text]
    for verb in ("up", "stop", "down", "test", "lint", "bench", "fuzz", "soak", "sim", "package", "clean",
                 "publish", "hunt", "docs", "help"):
        assert re.search(rf"^  {verb}\b.{{20,}}$", text, re.MULTILINE)
        code, details = dev("help", verb)
        assert code == 0 and details.startswith(f"usage: ./dev {verb}")
        screens.append(details)
    for lines in map(str.splitlines, screens):
        assert 1 < len(lines) <= 24 and max(map(len, lines)) <= 80, lines


def test_why_npm_failed_is_shown(tmp_path):
    """In a copy, which has no modules yet and finds every Debian package installed."""
    shutil.copy(ROOT / "dev", tmp_path)
    shutil.copytree(ROOT / "tools", tmp_path / "tools")
    (tmp_path / "tests" / "clients").mkdir(parents=True)
    (tmp_path / "bin").mkdir()
    for name, text in (("npm", "echo the registry says no; exit 1"), ("node", "exit 0"),
                       ("dpkg-query", 'printf "%s installed\\n" "$@"')):
        program = tmp_path / "bin" / name
        program.write_text(f"#!/bin/sh\n{text}\n")
        program.chmod(0o755)
    done = subprocess.run([tmp_path / "dev", "bench", "queues"], stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
                          timeout=60 * PATIENCE,
                          env=dict(os.environ, PATH=f"{tmp_path / 'bin'}:{os.environ['PATH']}"))
    assert done.returncode != 0 and "the registry says no" in done.stdout, done.stdout


@pytest.mark.parametrize("pattern, targets", [
    ("client/test_torc$", ["tests/unit/unit_client_test_torc"]),
    ("test_(zipf|trace)$", ["tests/unit/unit_bench_test_trace", "tests/unit/unit_bench_test_zipf"]),
    ("no such test", []),
])
def test_a_pattern_means_the_programs_of_its_tests(pattern, targets):
    done = subprocess.run([ROOT / "tools" / "test_programs.py", BUILD, "-R", pattern],
                          stdout=subprocess.PIPE, text=True, check=True)
    assert done.stdout.split() == targets
