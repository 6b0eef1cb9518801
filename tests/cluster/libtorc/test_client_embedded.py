"""libtorc as a part of another CMake project, and what an installation contains."""

import os
import shutil
import subprocess

from libtorc import LIBRARY, seeds_of
import pytest

from torc_cluster import BUILD, ROOT

PROJECT = """
cmake_minimum_required(VERSION 3.22)
project(user LANGUAGES C)
include_directories(.)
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
#if __has_include(<ring/slot.h>)
#error the include path has more than the public headers
#endif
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
    (tmp_path / "base").mkdir()
    (tmp_path / "base" / "error.h").write_text("#error this is the header of the other project\n")
    # A warning is no error there, and the linker may lack options of GNU ld, as gold and clang's lld do.
    run("cmake", "-G", "Ninja", "-S", tmp_path, "-B", tmp_path / "build", "-DCMAKE_C_FLAGS=-Wunused-macros",
        "-DCMAKE_LINKER=ld.gold")
    run("ninja", "-C", tmp_path / "build")
    assert run(tmp_path / "build" / "user") == "invalid argument\n"


@pytest.mark.long
def test_make_builds_the_objects_before_it_merges_them(tmp_path):
    """Unlike Ninja, make has no rule for a file of another target. In a whole build, luck may hide that."""
    (tmp_path / "CMakeLists.txt").write_text(PROJECT.format(root=ROOT))
    (tmp_path / "main.c").write_text(PROGRAM)
    run("cmake", "-G", "Unix Makefiles", "-S", tmp_path, "-B", tmp_path / "build")
    run("make", "-C", tmp_path / "build", "-j2", "torc_archive")
    run("make", "-C", tmp_path / "build", "-j2")
    assert run(tmp_path / "build" / "user") == "invalid argument\n"


def test_the_library_does_not_name_the_machine_that_built_it():
    """Debug information and asserts name source files as seen from the project."""
    assert os.fsencode(ROOT) not in LIBRARY.read_bytes()


def test_an_installation_has_all_manuals_and_names_ldconfig(tmp_path):
    said = run("cmake", "--install", BUILD, "--prefix", tmp_path)
    assert "ldconfig" in said
    pages = sorted(path.name for path in tmp_path.rglob("man/man*/*"))
    assert pages == sorted(path.name for path in (ROOT / "docs" / "man").iterdir())


@pytest.mark.parametrize("library, flags", [
    (LIBRARY, ()), (LIBRARY.with_suffix(".a"), ()), (LIBRARY, ("-static-libgcc", "-static-libstdc++"))],
    ids=["shared", "static", "static libgcc"])
def test_an_exception_of_the_program_leaves_nothing_held(cluster, tmp_path, library, flags):
    run("c++", *flags, f"-I{ROOT}/client/include", ROOT / "tests" / "programs" / "client_exceptions.cc",
        library, f"-Wl,-rpath,{LIBRARY.parent}", "-lhiredis", "-lxxhash", "-lssl", "-lcrypto",
        "-o", tmp_path / "throws")
    assert run("timeout", 60, tmp_path / "throws", seeds_of(cluster)) == "ok\n"


CONNECT = """
#include <stdio.h>
#include <torc/torc.h>
int main(void)
{
    struct torc *torc;
    printf("%d ", torc_connect(&(struct torc_options){.seeds = "SEEDS"}, &torc));
    puts(torc_error(torc));
    torc_reply_free(torc_command(torc, "PING"));
    printf("%d %s\\n", torc_error_code(torc), torc_error(torc));
    torc_close(torc);
}
"""

# What a program's own hiredis does if its replies have one more field.
OTHER_PARSER = """
#include <hiredis/hiredis.h>
#include <stdlib.h>
int redisReaderGetReply(redisReader *reader, void **out)
{
    redisReply *reply = *out = calloc(2, sizeof(*reply));
    reply->type = REDIS_REPLY_STATUS;
    (&reply->len)[1] = 7;
    return REDIS_OK;
}
void freeReplyObject(void *reply) { free(reply); }
"""


def test_a_hiredis_with_other_structs_is_refused(cluster, tmp_path):
    run("cmake", "--install", BUILD / "client", "--prefix", tmp_path)
    (tmp_path / "main.c").write_text(CONNECT.replace("SEEDS", seeds_of(cluster)))
    (tmp_path / "parser.c").write_text(OTHER_PARSER)
    command = ["cc", f"-I{tmp_path}/include", tmp_path / "main.c", LIBRARY, f"-Wl,-rpath,{LIBRARY.parent}",
               "-o", tmp_path / "user"]
    run(*command, tmp_path / "parser.c")
    of_connect, of_command = run(tmp_path / "user").splitlines()
    assert of_connect.startswith("-4 libtorc was built with hiredis ") and of_command == of_connect

    system = run("pkg-config", "--variable=includedir", "hiredis").strip().removesuffix("/hiredis")
    header = shutil.copytree(f"{system}/hiredis", tmp_path / "include" / "hiredis") / "hiredis.h"
    header.write_text(header.read_text().replace("#define HIREDIS_MINOR ", "#define HIREDIS_MINOR 9"))
    run(*command)
    assert run(tmp_path / "user") == "0 \n0 \n"
    header.write_text(header.read_text().replace("} redisReply;", "double more; } redisReply;"))
    refused = subprocess.run(command, capture_output=True, text=True, check=False)
    assert refused.returncode != 0 and "a hiredis whose redisReply differs" in refused.stderr
