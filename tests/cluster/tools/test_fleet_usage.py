"""What torc-fleet does before it reaches a machine. tests/deploy/test_fleet.py has the rest."""

import fcntl
import os
import re
import shlex
import shutil
import subprocess

import pytest

from ring_tool import RING
from torc_cluster import PATIENCE, ROOT

pytestmark = pytest.mark.quick

FOLDER = "it's $(touch ran) *"


@pytest.fixture
def fleet(tmp_path):
    """Runs torc-fleet beside a folder of init. No machine answers; ssh writes down which it was asked for."""
    ssh = tmp_path / "ssh"
    ssh.write_text('#!/bin/sh\necho "$*" >>asked; echo No route to host >&2; exit 255\n')
    ssh.chmod(0o755)
    environment = dict(os.environ, PATH=f"{tmp_path}:{RING.parent}:{os.environ['PATH']}")
    options = {"cwd": tmp_path, "env": environment, "stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE,
               "stderr": subprocess.STDOUT, "text": True, "timeout": 60 * PATIENCE}
    subprocess.run([RING, "init", FOLDER, "b.invalid", "c.invalid"], check=True, **options)

    def run(*words):
        done = subprocess.run([ROOT / "deploy/torc-fleet", *words], check=False, start_new_session=True,
                              **options)
        assert not (tmp_path / "ran").exists()
        return done.returncode, done.stdout
    return run


@pytest.mark.parametrize("words, said", [
    ([], "Usage: torc-fleet"),
    (["aply", FOLDER], "unknown verb 'aply'"),
    (["apply"], "usage: torc-fleet apply DIR"),
    (["apply", FOLDER, "b.invalid"], "usage: torc-fleet apply DIR"),
    (["apply", "missing"], "'missing' is no folder of torc-ring init"),
    (["apply", FOLDER, "--dryrun"], "unknown option '--dryrun'"),
    (["apply", FOLDER, "--timeout"], "--timeout needs a number"),
    (["apply", FOLDER, "--timeout=1m"], "not '1m'"),
    (["back", FOLDER, "b.invalid", "--drain"], "only for the verb away"),
    (["retire", FOLDER, ""], "has no machine"),
    (["retire", FOLDER, ".."], "has no machine"),
    (["retire", FOLDER, "b.invalid c.invalid"], "has no machine"),
    (["away", FOLDER, "d.invalid"], "It has: b.invalid c.invalid"),
    (["address", FOLDER, "b.invalid", "B.invalid"], "the same"),
    (["address", FOLDER, "b.invalid", "$(touch ran)"], "is no host name or address"),
    (["address", FOLDER, "d.invalid", "e.invalid"], "has no machine 'd.invalid'"),
])
def test_wrong_usage_is_named_and_reaches_no_machine(fleet, tmp_path, words, said):
    status, printed = fleet(*words)
    assert status == 2 and said in printed and not (tmp_path / "asked").exists()


def test_a_copy_of_a_folder_is_no_machine(fleet, tmp_path):
    shutil.copytree(tmp_path / FOLDER / "c.invalid", tmp_path / FOLDER / "a.bak")
    status, printed = fleet("apply", FOLDER + "/")
    assert status == 1 and "stopped at b.invalid: No route to host" in printed


def test_a_second_run_on_one_folder_is_refused(fleet, tmp_path):
    folder = os.open(tmp_path / FOLDER, os.O_RDONLY)
    fcntl.flock(folder, fcntl.LOCK_EX)
    status, printed = fleet("apply", FOLDER)
    os.close(folder)
    assert status == 1 and "another torc-fleet" in printed and not (tmp_path / "asked").exists()


def test_ctrl_c_ends_the_run_although_ssh_catches_it(fleet, tmp_path):
    (tmp_path / "ssh").write_text('#!/bin/sh\ntrap "exit 255" INT; echo >>asked; kill -INT 0\n')
    status, printed = fleet("away", FOLDER, "b.invalid")
    assert (status, printed, (tmp_path / "asked").read_text()) == (130, "", "\n")


def test_an_advised_command_can_be_pasted(fleet, tmp_path):
    (tmp_path / FOLDER / "secret.new").touch()
    status, printed = fleet("away", FOLDER, "b.invalid")
    assert status == 1 and shlex.split(printed.splitlines()[-1]) == ["torc-fleet", "secret", FOLDER]


def test_the_help_and_the_man_page_name_the_same_verbs_and_options(fleet):
    status, usage = fleet("--help")
    page = (ROOT / "docs/man/torc-fleet.1").read_text()
    assert status == 0 and max(map(len, usage.splitlines())) <= 80
    assert re.findall(r"^  (\w+) DIR", usage, re.MULTILINE) == re.findall(
        r"^\.It Cm (\w+)", page, re.MULTILINE)
    assert re.findall(r"^ .* --([a-z-]+).*  ", usage, re.MULTILINE) == re.findall(
        r"^\.It .*Fl -([a-z-]+)", page, re.MULTILINE)
    assert fleet("--version")[1].split()[0] == "torc-fleet"
