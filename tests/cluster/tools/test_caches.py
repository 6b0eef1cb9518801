"""What all clones share: ccache, the programs of the last release, and the passes of clang-tidy."""

import json
import os
import shutil
import subprocess

import pytest

from checkout import Checkout
from torc_cluster import ROOT

CHECKS = "Checks: '-*,bugprone-suspicious-semicolon'\nWarningsAsErrors: '*'\nHeaderFilterRegex: '.*'\n"
FINDING = "static int wrong(int x) { if (x); return x; }\n"
SOURCE = f'#include "a.h"\n#ifdef WRONG\n{FINDING}#endif\nint a(int x) {{ return x == x; }}\n'
# In place of Ninja, it makes each program that the script names, and takes a note.
NINJA = """
echo built >>"$NOTES/builds"
for name in node/torc-node client/torc-ring bench/torc-bench tests/programs/client-load client/libtorc.so.0 \\
    client/examples/shell; do install -D /dev/null "$2/$name"; done
"""
# Only configures. The note `offline` says that nothing can be installed.
CONFIGURE = """
need_packages() { say "$*" >>"$NOTES/installs"; [ ! -e "$NOTES/offline" ] || die "could not install"; }
command() { [[ $* != '-v ccache' ]] && builtin command "$@"; }
cmake() { mkdir -p build; touch build/build.ninja; }
verb_lint() { configure release; }
"""


class Project:
    """One file in C with one header, and a build folder."""

    def __init__(self, root, cache):
        self.root = root
        self.cache = cache
        (root / "build").mkdir(parents=True)
        self.write(".clang-tidy", CHECKS)
        self.write("a.c", SOURCE)
        self.write("a.h", "int a(int x);\n")
        self.compile_with("")

    def write(self, name, text):
        (self.root / name).write_text(text)

    def compile_with(self, flags):
        entry = {"directory": f"{self.root}/build", "file": f"{self.root}/a.c",
                 "command": f"clang -I{self.root} {flags} -o a.o -c {self.root}/a.c"}
        self.write("build/compile_commands.json", json.dumps([entry]))

    def tidy(self):
        """The exit status, and how many files clang-tidy has read."""
        done = subprocess.run([ROOT / "tools" / "tidy.py", "build"], input="a.c\nnot_built.c\n", text=True,
                              cwd=self.root, env=os.environ | {"XDG_CACHE_HOME": str(self.cache)},
                              capture_output=True, check=False)
        assert done.stdout.startswith("clang-tidy reads "), done
        return done.returncode, int(done.stdout.split()[2])


def test_clang_tidy_reads_a_file_once_for_all_clones(tmp_path):
    assert Project(tmp_path / "first", tmp_path).tidy() == (0, 1)
    assert Project(tmp_path / "second", tmp_path).tidy() == (0, 0)


@pytest.mark.parametrize("change", [
    lambda project: project.write("a.c", FINDING),
    lambda project: project.write("a.h", FINDING),
    lambda project: (project.root / "a.h").unlink(),
    lambda project: project.compile_with("-DWRONG"),
    lambda project: project.write(".clang-tidy", CHECKS.replace("-*", "-*,misc-redundant-expression")),
], ids=["file", "header", "missing header", "flags", "configuration"])
def test_a_pass_hides_no_finding_of_clang_tidy(tmp_path, change):
    project = Project(tmp_path / "clone", tmp_path)
    assert project.tidy() == (0, 1)
    change(project)
    assert [project.tidy(), project.tidy()] == [(1, 1), (1, 1)]


def test_a_release_is_built_once_for_all_clones_and_again_for_another_compiler(tmp_path):
    checkout = Checkout(tmp_path)
    shutil.copy(ROOT / "tools" / "build_released.sh", checkout.root / "tools")
    for name, code in (("cmake", ""), ("ninja", NINJA), ("cc", 'echo "$COMPILER"')):
        checkout.write_program(f"bin/{name}", code)
    checkout.commit()
    checkout.git("clone", ".", "../second")

    def folder(clone, compiler):
        status, lines = checkout.run(f"{clone}/tools/build_released.sh HEAD", COMPILER=compiler,
                                     PATH=f"{checkout.root}/bin:{os.environ['PATH']}",
                                     XDG_CACHE_HOME=str(tmp_path / "cache"))
        assert status == 0 and os.path.exists(f"{lines[-1]}/node/torc-node"), lines
        return lines[-1]

    first = folder(".", "12")
    assert folder("../second", "12") == first and checkout.take_note("builds") == ["built"]
    assert folder(".", "14") != first and checkout.take_note("builds") == ["built"]


def test_a_failure_to_install_ccache_fails_nothing_and_is_not_repeated(tmp_path):
    checkout = Checkout(tmp_path, CONFIGURE)
    (checkout.notes / "offline").touch()
    assert checkout.run("./dev lint") == (0, ["ccache could not be installed; building without it"])
    assert checkout.run("./dev lint") == (0, [])
    assert checkout.take_note("installs") == ["ccache"]
