"""A handle of libtorc uses a changed password file or certificate for its next connection."""

import os
import shutil
import subprocess

import pytest

from libtorc import PROGRAMS
from secure_cluster import Keys, TlsCluster, write_secrets
from torc_cluster import PATIENCE


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    return Keys(tmp_path_factory.mktemp("keys"))


@pytest.fixture(scope="module")
def node(keys):
    with TlsCluster(keys, 1, ["--tls-clients", "required", "--copies", 1], plain=True) as cluster:
        yield cluster[0]


class Client(subprocess.Popen):
    def __init__(self, folder, words):
        super().__init__(["timeout", str(60 * PATIENCE), PROGRAMS / "client-login", *words.split()],
                         cwd=folder, text=True, bufsize=1, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                         stderr=subprocess.PIPE)

    def connect(self):
        self.stdin.write("\n")
        return self.stdout.readline().rstrip()

    def finish(self):
        """The lines of its log."""
        log = self.communicate()[1]
        assert self.returncode == 0, log
        return log.splitlines()


def set_password(node, password):
    assert node.ask("ACL", "SETUSER", "ann", "on", "resetpass", f">{password}", "&*", "+@all") == b"OK"


def test_a_changed_password_is_used_and_the_last_good_one_stays(node, tmp_path):
    set_password(node, "first")
    file = write_secrets(tmp_path / "password", "first")
    with Client(tmp_path, f"--user ann --password-file password 127.0.0.1:{node.port}") as client:
        assert client.connect() == "ok"
        set_password(node, "other")
        assert "WRONGPASS" in client.connect()
        file.write_text("other\n")
        assert client.connect() == "ok"
        file.write_text("")
        assert client.connect() == "ok"
        file.unlink()
        assert client.connect() == "ok"
        [line] = client.finish()
        assert "last good login" in line and "its first line is empty" in line


def test_a_pipe_is_read_once(node, tmp_path):
    set_password(node, "first")
    os.mkfifo(tmp_path / "pipe")
    with Client(tmp_path, f"--user ann --password-file pipe 127.0.0.1:{node.port}") as client:
        subprocess.run("echo first >pipe", shell=True, cwd=tmp_path, timeout=30 * PATIENCE, check=True)
        assert client.connect() == "ok"
        assert client.finish() == []


def test_changed_certificates_are_used_and_the_last_good_ones_stay(node, keys, tmp_path):
    strange = Keys(tmp_path / "strange").folder
    good = shutil.copytree(keys.folder, tmp_path / "good")
    link = tmp_path / "now"
    link.symlink_to(strange)
    files = "--tls-ca now/ca.crt --tls-cert now/client.crt --tls-key now/client.key"
    with Client(tmp_path, f"{files} 127.0.0.1:{node.tls_port}") as client:
        assert "certificate is rejected" in client.connect()
        link.unlink()
        link.symlink_to(good)
        assert client.connect() == "ok"
        shutil.copy(strange / "client.crt", good)  # its key has not arrived yet
        assert client.connect() == "ok"
        shutil.rmtree(good)
        assert client.connect() == "ok"
        [line] = client.finish()
        assert "last good login" in line and "mismatch" in line
