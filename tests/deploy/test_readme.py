"""The README's first commands in a bare Debian 12, which has only what `./dev` installs. Needs root.

A developer's machine has more, such as conda, and so it hides what a newcomer's machine lacks."""

import pathlib
import re
import shutil
import textwrap

import pytest

from debian_folders import TRIALS, copy_of_bare, run_in
from deployment import run
from torc_cluster import PATIENCE, ROOT, free_port_base

FIRST_BLOCK = re.compile(r"\n\n(?P<block>(?: {4}.*\n)+)\n(?P<next_line>.*)")


def first_commands():
    """The first block, and the commands that the line after it names."""
    found = FIRST_BLOCK.search((ROOT / "README.md").read_text())
    return [*textwrap.dedent(found["block"]).splitlines(), *re.findall(r"`(.*?)`", found["next_line"])]


def clone_with_changes(target):
    run("git", "clone", "--quiet", "--no-checkout", ROOT, target)
    names = run("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", cwd=ROOT)
    present = [name for name in names.split("\0") if (ROOT / name).is_file()]
    run("xargs", "-0", "cp", "-a", "--parents", "-t", target, input="\0".join(present), cwd=ROOT)
    run("git", "reset", "--quiet", cwd=target)


def shared_ccache():
    """Options for bwrap. The ccache that `./dev` installs then has the results of this machine's."""
    if not shutil.which("ccache"):
        return []
    folder, size = (run("ccache", "--get-config", name).strip() for name in ("cache_dir", "max_size"))
    pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
    return ["--bind", folder, "/root/.cache/ccache", "--setenv", "CCACHE_MAXSIZE", size]


@pytest.fixture
def bare_debian():
    """Runs a script in its clone of this checkout."""
    root = copy_of_bare("12", TRIALS / "readme")
    clone_with_changes(root / "root/torc")
    options = ["--chdir", "/root/torc", "--ro-bind", "/sys", "/sys", *shared_ccache()]
    yield lambda script, **variables: run_in(root, script, *options, HOME="/root", LANG="C.UTF-8",
                                             TORC_TEST_PATIENCE=str(PATIENCE), **variables)
    shutil.rmtree(root)


@pytest.mark.failover
def test_the_first_commands_work_in_a_bare_debian(bare_debian):
    commands = first_commands()
    assert commands[0].startswith("./dev up ") and "./dev test" in commands
    # The system has this machine's network, where the README's ports may be in use.
    base = free_port_base(4)
    script = re.sub(r"\b700(\d)\b", lambda port: str(base + int(port[1])), "\n".join(commands))

    output = bare_debian(f"set -e\n{script}", TORC_DEV_PORT=str(base))

    promised = re.findall(r" # prints (.*)", script)
    assert promised and "\n".join(["", *promised, ""]) in output, output
    assert re.search(r"^[1-9]\d* passed, 0 failed$", output, re.MULTILINE), output
