"""tools/optimize_node.sh and cmake/optimize.cmake, in a project with a tiny node and a mock training."""

import os
import shutil
import subprocess

import pytest
import yaml

from deployment import dockerfile
from torc_cluster import PATIENCE, ROOT

PROJECT = f"""cmake_minimum_required(VERSION 3.18)
project(tiny C)
include(CTest)
include({ROOT}/cmake/optimize.cmake)
add_executable(torc-node main.c)
set_target_properties(torc-node PROPERTIES RUNTIME_OUTPUT_DIRECTORY node)
"""
WORKS, FAILS_HALFWAY, WRITES_NO_PROFILE = "torc-node", "torc-node; exit 1", "true"


def optimize(folder, training, required):
    """The script's result, and the commands that have built the node last."""
    (folder / "CMakeLists.txt").write_text(PROJECT)
    (folder / "main.c").write_text("int main(void) { return 0; }\n")
    tools = folder / "tools"
    tools.mkdir()
    shutil.copy(ROOT / "tools/optimize_node.sh", tools)
    (tools / "train_node.sh").write_text(f"#!/bin/sh\n{training}\n")
    (tools / "train_node.sh").chmod(0o755)
    done = subprocess.run([tools / "optimize_node.sh", folder / "build", folder / "optimized"],
                          env=dict(os.environ, CC="gcc", TORC_REQUIRE_PROFILE=required), capture_output=True,
                          text=True, timeout=120 * PATIENCE, check=False)
    return done, (folder / "optimized/build.ninja").read_text()


def test_a_trained_node_gets_its_profile(tmp_path):
    done, commands = optimize(tmp_path, WORKS, required="1")
    assert (done.returncode, done.stderr) == (0, "")
    assert "-flto" in commands and "-fprofile-use" in commands


@pytest.mark.parametrize("training", [FAILS_HALFWAY, WRITES_NO_PROFILE])
def test_a_failed_training_gives_a_warning_and_lto_alone(tmp_path, training):
    done, commands = optimize(tmp_path, training, required="")
    assert done.returncode == 0 and "warning: the training has failed" in done.stderr
    assert "-flto" in commands and "-fprofile" not in commands


def test_a_failed_training_is_an_error_if_the_profile_is_required(tmp_path):
    done, _ = optimize(tmp_path, FAILS_HALFWAY, required="1")
    assert done.returncode == 1 and "the training has failed" in done.stderr


def test_a_release_requires_the_profile_also_in_the_image():
    workflow = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())
    assert workflow["env"]["TORC_REQUIRE_PROFILE"] == "1"
    assert '--build-arg "TORC_REQUIRE_PROFILE=${TORC_REQUIRE_PROFILE:-}"' in (ROOT / "dev").read_text()
    assert ("ARG", 'TORC_REQUIRE_PROFILE=""') in dockerfile()
