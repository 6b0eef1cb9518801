"""Folders that the torc-ring init of a release has written: see cluster_samples.py."""

import contextlib
import re
import subprocess

import pytest

from cluster_samples import FORMS, loaded
from released import COMMITS
from ring_tool import RING, USAGE, WELL
from torc_cluster import NODE, PATIENCE, wait_until

pytestmark = pytest.mark.sample


def run(folder, *words):
    return subprocess.run(words, cwd=folder, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=30 * PATIENCE, check=False)


def init(folder, *words):
    done = run(folder.parent, RING, "init", folder.name, *words)
    assert done.returncode == WELL, done


def verifies(folder, purpose, certificate):
    done = run(folder, "openssl", "verify", "-purpose", purpose, "-CAfile", "ca.crt", certificate)
    return done.returncode == 0


def files_but_certificates(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file() and path.suffix != ".crt"}


def option_names(machine):
    return re.findall(r"^\w\S*", (machine / "torc.conf").read_text(), re.MULTILINE)


@contextlib.contextmanager
def running(machine):
    """Runs a node with the files of a machine, where they are."""
    config = machine / "torc.conf"
    config.write_text(config.read_text().replace("/etc/torc", ".").replace("/var/lib/torc", "state"))
    with subprocess.Popen([NODE, "--config", config, "--threads", "2"], cwd=machine) as node:
        try:
            yield
        finally:
            node.terminate()
    assert node.returncode == 0


@pytest.mark.parametrize("level", FORMS["init"].levels, ids=lambda level: COMMITS[level][:12])
def test_the_init_folder_of_a_release_takes_every_option_and_starts_a_node(level):
    with loaded("init", level) as sample:
        folder = sample.folder / "mycluster"
        first, second = folder / "127.0.0.1", folder / "127.0.0.2"
        before = files_but_certificates(folder)
        init(folder, "--renew")
        init(folder, "--shared-name", "lb", "--client", "shop")
        init(folder, second.name)
        assert before.items() <= files_but_certificates(folder).items()
        assert option_names(second) == option_names(first)
        assert verifies(folder, "sslclient", "clients/shop.crt")
        for machine in (first, second):
            assert verifies(folder, "sslserver", machine / "node.crt")
            assert "DNS:lb" in run(machine, "openssl", "x509", "-in", "node.crt", "-text").stdout

        env = folder / "env"
        env.write_text(re.sub(r"(?m)^torc_folder=.*", "torc_folder=.", env.read_text()))
        with running(first):
            wait_until(lambda: run(folder, "sh", "-c", '. ./env && "$0" check', RING).returncode == WELL, 30,
                       "torc-ring logs in with the folder's env")


def test_a_machine_of_a_release_may_be_named_clients():
    with loaded("init-clients") as sample:
        folder = sample.folder / "mycluster"
        init(folder, "--renew")
        assert verifies(folder, "sslserver", "clients/node.crt")
        refused = run(sample.folder, RING, "init", folder.name, "--client", "shop")
        assert refused.returncode == USAGE and "belongs to a machine" in refused.stderr
