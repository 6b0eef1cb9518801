"""--unixsocket: a client port in the file system."""

import stat
import subprocess

import pytest
import redis

from torc_cluster import NODE, PATIENCE


def connect(path):
    return redis.Redis(unix_socket_path=str(path), socket_timeout=10 * PATIENCE)


@pytest.mark.failover
def test_it_serves_all_keys_and_comes_back_after_a_crash(new_cluster, tmp_path):
    path = tmp_path / "s"
    cluster = new_cluster(2, room=3)
    node = cluster.add("--unixsocket", path, "--unixsocketperm", "640", "--threads", 3, "--bind", "0.0.0.0",
                       "--announce", "127.0.0.1", "--secret-mode", "none")
    cluster.wait_formed()
    assert stat.S_IMODE(path.stat().st_mode) == 0o640
    values = {b"key%d" % number: b"x" * 50_000 for number in range(30)}
    with connect(path) as client:
        assert client.mset(values) and client.mget(values) == list(values.values())
        assert client.client_info().items() >= {"addr": f"{str(path)[:61]}:0", "flags": "U"}.items()
        assert client.config_get("unixsocket*") == {"unixsocket": str(path), "unixsocketperm": "640"}
    node.kill()
    node.start()
    cluster.wait_formed()
    with connect(path) as client:
        assert client.dbsize() == len(values)
    assert node.terminate() == 0 and not path.exists()


def test_a_node_starts_without_a_socket_that_it_cannot_make(new_cluster, tmp_path):
    used, file = tmp_path / "used", tmp_path / "file"
    file.write_text("mine")
    owner = new_cluster(1, ["--unixsocket", used])[0]
    for path, cause in [(tmp_path / "none" / "s", "No such file"), (tmp_path / ("x" * 120), "too long"),
                        (file, "in use"), (used, "in use")]:
        node = new_cluster(1, ["--unixsocket", path])[0]
        node.cluster.settle()
        warning, = [line for line in node.log().splitlines() if "--unixsocket" in line]
        assert " warning " in warning and str(path) in warning and cause in warning
        assert node.terminate() == 0
    assert file.read_text() == "mine"
    with connect(used) as client:
        assert client.info()["tcp_port"] == owner.port


@pytest.mark.parametrize("mode", ["778", "1777", "rwx"])
def test_permissions_are_octal(mode):
    done = subprocess.run([NODE, "--unixsocketperm", mode], capture_output=True, text=True,
                          timeout=10 * PATIENCE)
    assert done.returncode == 2 and "permissions in octal" in done.stderr
