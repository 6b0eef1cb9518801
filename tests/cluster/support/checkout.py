"""A git repository with `./dev` and its tools, in which nothing is installed or built."""

import os
import shutil
import subprocess

from torc_cluster import PATIENCE, ROOT

STAND_INS = """
need_packages() { :; }
need_node_modules() { :; }
build() { :; }
build_tests() { :; }
build_programs() { :; }
chrt() { :; } # an idle job would wait for the other tests
"""
PASSED = "<testsuite><testcase/></testsuite>"
FAILED = "<testsuite><testcase><failure/></testcase></testsuite>"


class Checkout:
    """`functions` replace those of `./dev`. They may use files in $NOTES, which is outside the checkout."""

    def __init__(self, folder, functions=""):
        self.root = folder / "checkout"
        self.notes = folder / "notes"
        self.notes.mkdir()
        self.environment = {"PATH": os.environ["PATH"], "NOTES": str(self.notes)}
        for name in ("tools", ".ci"):
            shutil.copytree(ROOT / name, self.root / name)
        for name in ("dev", ".gitignore"):
            shutil.copy(ROOT / name, self.root)
        for name in ("control_redis", "build_released", "newer_hiredis"):
            self.write_program(f"tools/{name}.sh", "")
        self.write("tools/dev_lint.sh", "verb_lint() { :; }\n" + STAND_INS + functions)  # which is read last
        self.write("tools/part_results.txt", "")
        self.write("docs/page.md", "A page of the manual.\n")
        self.git("init")
        self.commit()

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def write_program(self, name, code):
        self.write(name, f"#!/usr/bin/env bash\n{code}\n")
        (self.root / name).chmod(0o755)

    def git(self, *arguments):
        return subprocess.run(["git", *arguments], cwd=self.root, env=self.environment, capture_output=True,
                              text=True, check=True).stdout.strip()

    def commit(self):
        self.git("add", "--all")
        self.git("-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "--message", "a")

    def start(self, command, **variables):
        """In a process group of its own, as a shell would."""
        return subprocess.Popen(command.split(), cwd=self.root, env=self.environment | variables, text=True,
                                stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                start_new_session=True)

    def run(self, command, **variables):
        return outcome(self.start(command, **variables))

    def take_note(self, name):
        """The lines that were written there since the last call."""
        note = self.notes / name
        lines = note.read_text().splitlines() if note.exists() else []
        note.unlink(missing_ok=True)
        return lines


def outcome(process):
    """The exit status, and the lines of the output."""
    try:
        lines = process.communicate(timeout=120 * PATIENCE)[0].splitlines()
    finally:
        process.terminate()
    return process.returncode, lines
