"""A program that was built with the libtorc of the last release runs with this one."""

import os
import re
import subprocess

import pytest

from libtorc import LIBRARY, seeds_of
from released import LAST_RELEASE
from torc_cluster import ROOT


def run(*words, **options):
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900,
                          check=False, **options)
    assert done.returncode == 0, done.stdout[-3000:]
    return done.stdout


def unpack(commit, folder):
    """The library's part of a release."""
    run("git", "-C", ROOT, "archive", "-o", folder / "source.tar", commit,
        "CMakeLists.txt", "base", "client", "cmake", "ring", "tests/programs")
    run("tar", "-xf", "source.tar", cwd=folder)
    return folder


def includes(root):
    return f"-I{root}", f"-I{root}/client/include"


def facts_of(header):
    """C expressions for the size of each struct, the place and size of each field, and each constant."""
    for name, body in re.findall(r"(struct torc_\w+) \{(.*?)\};", header, re.DOTALL):
        yield f"sizeof({name})"
        for field in re.findall(r"(\w+)(?:\[\d+\])?;", body):
            if field != "reserved":
                yield from (f"offsetof({name}, {field})", f"sizeof((({name} *)0)->{field})")
    for body in re.findall(r"enum torc_\w+ \{(.*?)\};", header, re.DOTALL):
        yield from re.findall(r"TORC_\w+", body)


def test_released_structs_constants_and_functions_are_unchanged(tmp_path):
    source = unpack(LAST_RELEASE, tmp_path)
    header = run("cc", "-E", "-P", *includes(source), source / "client/include/torc/torc.h")
    facts = list(facts_of(header))
    functions = re.findall(r'^(?:__attribute__\(\(visibility|typedef \w+ \*?torc_)[^;]*;', header,
                           re.MULTILINE)
    assert len(facts) > 150 and len(functions) > 60
    # The compiler refuses a second declaration of another type.
    program = "\n".join(["#include <stdio.h>", "#include <torc/torc.h>", *functions, "int main(void) {",
                         *(f'printf("{fact} %d\\n", (int){fact});' for fact in facts), "}"])
    printed = []
    for root in (source, ROOT):
        run("cc", *includes(root), "-x", "c", "-", "-o", tmp_path / "facts", input=program)
        printed.append(run(tmp_path / "facts"))
    assert printed[0] == printed[1]
    exported = re.findall(r"(\w+)@@TORC_0$", run("nm", "-D", "--defined-only", LIBRARY), re.MULTILINE)
    assert set((source / "client/exports.txt").read_text().split()) <= set(exported)


@pytest.mark.long
def test_programs_linked_with_the_released_library_print_the_same_with_this_one(cluster, old, tmp_path):
    source, program = unpack(old.commit, tmp_path), tmp_path / "program"
    examples = ("quickstart", "futures", "async_libev", "blocking", "from_hiredis", "get_or_load", "hashes")
    for name in (*(f"client/examples/{example}.c" for example in examples), "tests/programs/client_secure.c"):
        run("cc", "-D_GNU_SOURCE", *includes(source), source / name, old.library, "-lhiredis", "-lev",
            "-o", program)
        printed = []
        for folder in (old.library.parent, LIBRARY.parent):
            environment = os.environ | {"LD_LIBRARY_PATH": str(folder), "LD_BIND_NOW": "1"}
            assert f"{folder}/libtorc.so.0" in run("ldd", program, env=environment)
            assert cluster[0].ask("FLUSHALL") == b"OK"
            printed.append(run(program, seeds_of(cluster), env=environment))
        assert printed[0] == printed[1] != "", name
