"""Libraries that need FT.*, unchanged, against three nodes, with another node behind each connection."""

import json
import os
import pathlib
import shutil
import subprocess

import pytest

from forwarder import Forwarder
from seeds import generator
from torc_cluster import PATIENCE, ROOT

FOLDER = pathlib.Path(__file__).parent


def run(*command, limit=120, **environment):
    done = subprocess.run([str(word) for word in command], cwd=FOLDER, env={**os.environ, **environment},
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, timeout=limit * PATIENCE, check=False)
    assert done.returncode == 0, done.stdout[-8000:]


@pytest.fixture
def port(cluster):
    with Forwarder() as forwarder:
        yield forwarder.balance([node.port for node in cluster.nodes], generator("search programs"))
    cluster[0].client().flushall()  # drops the indexes


@pytest.mark.parametrize("program", ["langchain_vectors.mjs", "langgraph_store.mjs", "redis_om.mjs"])
def test_program(program, port):
    run("node", FOLDER / "programs" / program, port)


def test_langgraphs_checkpoint_saver_conforms(port, tmp_path):
    report = tmp_path / "report.json"
    run("node", "node_modules/vitest/vitest.mjs", "run", "--globals", "--no-cache", "--testTimeout=0",
        "--hookTimeout=0", "--reporter=dot", "--reporter=json", f"--outputFile={report}",
        "programs/langgraph_saver.test.mjs", limit=300, TORC_PORT=str(port))
    counts = json.loads(report.read_text())
    assert counts["numPassedTests"] == counts["numTotalTests"] > 700


@pytest.fixture(scope="module")
def redisvl_python():
    """Debian has no RedisVL, so it comes from conda-forge, once."""
    folder = ROOT / "build-redisvl"
    if not list(folder.glob("conda-meta/redisvl-*")):
        conda = next(filter(shutil.which, ("micromamba", "mamba", "conda")), None)
        assert conda, "Debian has no RedisVL; install micromamba, with which this test fetches it"
        run(conda, "create", "--quiet", "--yes", "--prefix", folder, "--override-channels", "--channel",
            "conda-forge", "redisvl=0.16", limit=500)
    return folder / "bin" / "python"


def test_redisvl(redisvl_python, port):
    run(redisvl_python, FOLDER / "programs" / "redisvl_cache.py", port)
