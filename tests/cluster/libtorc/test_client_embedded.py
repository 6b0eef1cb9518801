"""libtorc as a part of another CMake project, and what an installation contains."""

import os
import subprocess

from libtorc import LIBRARY, seeds_of
import pytest

from torc_cluster import BUILD, ROOT

PROJECT = """
cmake_minimum_required(VERSION 3.22)
project(user LANGUAGES C)
include(FetchContent)
FetchContent_Declare(torc SOURCE_DIR {root})
FetchContent_MakeAvailable(torc)
add_executable(user main.c)
target_link_libraries(user PRIVATE torc::torc)
if(CMAKE_BUILD_TYPE OR BUILD_TESTING OR TARGET torc-node)
  message(FATAL_ERROR "torc has changed the project that uses it")
endif()
"""

PROGRAM = """
#include <stdio.h>
#include <torc/torc.h>
int main(void)
{
    struct torc *torc;
    puts(torc_strerror(torc_connect(NULL, &torc)));
    torc_close(torc);
    return 0;
}
"""


def run(*command):
    done = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.mark.long
def test_another_project_contains_the_library(tmp_path):
    """FetchContent ends in add_subdirectory, so this is a test of both."""
    (tmp_path / "CMakeLists.txt").write_text(PROJECT.format(root=ROOT))
    (tmp_path / "main.c").write_text(PROGRAM)
    # A warning is no error there.
    run("cmake", "-G", "Ninja", "-S", tmp_path, "-B", tmp_path / "build", "-DCMAKE_C_FLAGS=-Wunused-macros")
    run("ninja", "-C", tmp_path / "build", "user")
    assert run(tmp_path / "build" / "user") == "invalid argument\n"


def test_the_library_does_not_name_the_machine_that_built_it():
    """Debug information and asserts name source files as seen from the project."""
    assert os.fsencode(ROOT) not in LIBRARY.read_bytes()


def test_an_installation_has_all_manuals_and_names_ldconfig(tmp_path):
    said = run("cmake", "--install", BUILD, "--prefix", tmp_path)
    assert "ldconfig" in said
    pages = sorted(path.name for path in tmp_path.rglob("man/man*/*"))
    assert pages == sorted(path.name for path in (ROOT / "docs" / "man").iterdir())


@pytest.mark.parametrize("library", [LIBRARY, LIBRARY.with_suffix(".a")], ids=["shared", "static"])
def test_an_exception_of_the_program_leaves_nothing_held(cluster, tmp_path, library):
    run("c++", f"-I{ROOT}", f"-I{ROOT}/client/include", ROOT / "tests" / "programs" / "client_exceptions.cc",
        library, f"-Wl,-rpath,{LIBRARY.parent}", "-lhiredis", "-lxxhash", "-lssl", "-lcrypto", "-o", tmp_path / "throws")
    assert run("timeout", 60, tmp_path / "throws", seeds_of(cluster)) == "ok\n"
