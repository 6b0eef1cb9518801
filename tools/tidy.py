#!/usr/bin/env python3
"""Runs clang-tidy on the files that standard input names, unless they have passed as they are.

usage: tidy.py [--analyze] BUILD_FOLDER

Run it at the top of the repository. It leaves out a file that BUILD_FOLDER does not compile.
--analyze adds the analyzer for the pure folders. That takes most of the time, and what it looks for in the
other folders the sanitizers show.

A pass is an empty file in the user's cache. Its name is the digest of all that decides the verdict: the file,
its headers, its flags, the configuration, clang-tidy's version and this script. So the cache saves time, and
changes no verdict. The path of the clone does not count, so all clones share their passes.
"""

import argparse
import collections
import functools
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path.cwd()
PASSES = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "torc" / "tidy"
PURE_FOLDERS = ("base/", "ring/", "rdb/", "replication/")
BATCH_FILES = 10  # for one process: to start it takes a fifth as long as a file

Command = dict[str, str]  # an entry of compile_commands.json; a file may have several


@dataclass
class Source:
    name: str
    commands: list[Command]
    is_analyzed: bool
    inputs: list[str] | None = None  # the file, its headers and its configurations; None if one is missing
    digest: str | None = None


def read_commands(build: Path) -> dict[Path, list[Command]]:
    commands = collections.defaultdict(list)
    for command in json.loads((build / "compile_commands.json").read_text()):
        commands[Path(command["file"])].append(command)
    return commands


def scan_includes(commands: list[Command]) -> dict[Path, list[list[str]]]:
    """For each file, what each of its commands reads. A command that fails has no list."""
    # In PATH, the scanner's name has a version.
    scanner = Path(shutil.which("clang-tidy") or "").resolve().with_name("clang-scan-deps")
    with tempfile.NamedTemporaryFile("w") as database:
        json.dump(commands, database)
        database.flush()
        done = subprocess.run([scanner, "--compilation-database", database.name], capture_output=True,
                              text=True, check=False)
    includes = collections.defaultdict(list)
    for rule in done.stdout.replace("\\\n", "").splitlines():
        _target, *names = (word.replace("\\ ", " ") for word in re.findall(r"(?:\\ |\S)+", rule))
        includes[Path(names[0])].append(names)
    return includes


def find_inputs(sources: list[Source]) -> None:
    includes = scan_includes([command for source in sources for command in source.commands])
    for source in sources:
        path = ROOT / source.name
        if len(includes[path]) == len(source.commands):
            configurations = [str(folder / ".clang-tidy") for folder in path.parents]
            source.inputs = sorted(set(filter(os.path.exists, configurations)).union(*includes[path]))


@functools.cache
def digest_of_file(path: str, _changed_ns: int) -> str:
    """The time makes it read a changed file again."""
    return hashlib.sha256(Path(path).read_bytes()).hexdigest()


@functools.cache
def describe_tools() -> str:
    lines = subprocess.check_output(["clang-tidy", "--version"], text=True).splitlines()
    return str([line for line in lines if "Host CPU" not in line]) + Path(__file__).read_text()


def digest_of(source: Source) -> str | None:
    if source.inputs is None:
        return None
    facts = [describe_tools(), str(source.is_analyzed)]
    facts += [command["command"] for command in source.commands]
    facts += [f"{path} {digest_of_file(path, os.stat(path).st_ctime_ns)}" for path in source.inputs]
    return hashlib.sha256(str(sorted(fact.replace(str(ROOT), "") for fact in facts)).encode()).hexdigest()


def has_passed(source: Source) -> bool:
    return source.digest is not None and (PASSES / source.digest).exists()


def make_batches(sources: list[Source]) -> list[list[Source]]:
    """The slowest come first, so that all cores end at about the same time."""
    sources = sorted(sources, key=lambda source: os.path.getsize(source.name), reverse=True)
    batches = [[source] for source in sources if source.is_analyzed]
    others = [source for source in sources if not source.is_analyzed]
    return batches + [others[start:start + BATCH_FILES] for start in range(0, len(others), BATCH_FILES)]


def check(build: Path, batch: list[Source]) -> bool:
    """Returns whether all files of the batch pass."""
    words = ["clang-tidy", "--quiet", "-p", str(build), *(source.name for source in batch)]
    if not batch[0].is_analyzed:
        words.append("--checks=-clang-analyzer-*")
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(done.stdout or done.stderr, flush=True)
        return False
    for source in batch:
        # After an edit during the run, nobody knows which text has passed.
        if source.digest is not None and source.digest == digest_of(source):
            (PASSES / source.digest).touch()
    return True


def main() -> int:
    parser = argparse.ArgumentParser()
    parser.add_argument("--analyze", action="store_true")
    parser.add_argument("build", type=Path)
    options = parser.parse_args()
    commands = read_commands(options.build)
    sources = [Source(name, commands[ROOT / name], options.analyze and name.startswith(PURE_FOLDERS))
               for name in sorted(set(sys.stdin.read().splitlines())) if ROOT / name in commands]
    if options.analyze and not sources:
        sys.exit(f"tidy.py: {options.build} compiles none of the files")
    PASSES.mkdir(parents=True, exist_ok=True)
    find_inputs(sources)
    for source in sources:
        source.digest = digest_of(source)
    unread = [source for source in sources if not has_passed(source)]
    print(f"clang-tidy reads {len(unread)} of {len(sources)} files", flush=True)
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        verdicts = list(pool.map(functools.partial(check, options.build), make_batches(unread)))
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
