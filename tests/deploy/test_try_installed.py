"""tools/try_installed.sh, with which a release tries its files before it publishes them."""

import os
import subprocess

import pytest

from torc_cluster import BUILD, PATIENCE, ROOT, free_port_base


@pytest.mark.failover
@pytest.mark.parametrize("broken", [None, "torc-node", "torc-ring"])
def test_only_programs_that_work_pass(tmp_path, broken):
    if broken:
        (tmp_path / broken).symlink_to("/bin/false")
    path = f"{tmp_path}:{BUILD}/node:{BUILD}/client:{BUILD}/bench:{os.environ['PATH']}"
    done = subprocess.run([ROOT / "tools/try_installed.sh", str(free_port_base(3))], env={"PATH": path},
                          capture_output=True, text=True, timeout=300 * PATIENCE, check=False)
    assert (done.returncode == 0) == (broken is None), done.stdout + done.stderr
