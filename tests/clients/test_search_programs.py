"""Libraries that need FT.*, unchanged, against three nodes, with another node behind each connection.

go_redis_search.go and JedisSearch.java need libraries that Debian lacks. Build them, and name them in the
environment: TORC_SEARCH_CLIENTS='java JedisSearch;./go_redis_search'.
"""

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
BY_HAND = [command for command in os.environ.get("TORC_SEARCH_CLIENTS", "").split(";") if command]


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


@pytest.mark.parametrize("command", ["node programs/glide_search.mjs", *BY_HAND])
def test_a_plain_and_a_cluster_client_create_describe_and_search_an_index(command, cluster, port):
    run(*command.split(), port, cluster[0].direct_port)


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
