"""The programs of released commits. tools/build_released.sh builds them, and tools/released_commits.txt
lists the commits.

Tests run only the last release, which they get from the fixture `old`. Of earlier releases they open stored
files, which data_samples.py has made."""

import pathlib
import subprocess

from torc_cluster import BUILD, NODE, PATIENCE, ROOT

COMMITS = [line for line in (ROOT / "tools" / "released_commits.txt").read_text().split("\n")
           if line and not line.startswith("#")]
LEVELS = dict(zip(COMMITS, range(10), strict=True))  # the feature level of each
LAST_RELEASE = COMMITS[-1]


def from_level(lowest):
    return [commit for commit in COMMITS if LEVELS[commit] >= lowest]


class Programs:
    """The programs of one version, in a build folder."""

    def __init__(self, name, folder, level, commit=None):
        self.name = name
        self.commit = commit
        self.level = level
        self.node = folder / "node" / "torc-node"
        self.ring = folder / "client" / "torc-ring"
        self.bench = folder / "bench" / "torc-bench"
        self.load = folder / "tests" / "programs" / "client-load"
        self.library = folder / "client" / "libtorc.so.0"
        # The command of the interactive example, with this version's libtorc.
        self.shell = ["env", f"LD_LIBRARY_PATH={folder / 'client'}", folder / "client" / "examples" / "shell"]

    def run_ring(self, node, *arguments):
        """Runs torc-ring at a node; it must end with 0. Returns what it printed."""
        return self._run(self.ring, node, *arguments)

    def run_bench(self, node, *arguments):
        return self._run(self.bench, node, *arguments)

    def _run(self, program, node, *arguments):
        command = [program, "-s", f"127.0.0.1:{node.port}", *arguments]
        done = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=60 * PATIENCE, check=False)
        assert done.returncode == 0, f"{self.name} {program.name} {arguments}:\n{done.stdout[-3000:]}"
        return done.stdout


NEW = Programs("new", BUILD, level=10)
NEW.node = NODE


def released(commit):
    """Builds the commit's programs if they are not there yet."""
    done = subprocess.run([ROOT / "tools" / "build_released.sh", commit], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return Programs("released", pathlib.Path(done.stdout.rstrip("\n")), LEVELS[commit], commit)
