"""Every example in README.md, the pages under docs/ and the manuals is run, as a reader would copy it.

Examples are the indented blocks, which are shell commands, and the fenced ones, which name their language.
`text` is for what programs print, and for syntax. Names of machines and ports are replaced by those of a
cluster that the page has to itself. What cannot be run here is named in a comment before the block:

    <!-- not run: COMMAND [and COMMAND], which REASON -->

A command that ends with the comment `# prints TEXT` or `# exits with N` must do so. A program with comments
`prints TEXT` must print just those lines. After `./dev up`, the examples of a page use those nodes.
"""

import os
import pty
import re
import signal
import subprocess
import sys
import textwrap

import pytest
import redis

from torc_cluster import BUILD, MEMCACHED_PORT, PATIENCE, ROOT, SENTINEL_PORT, free_port_base, wait_until

PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md")),
         *sorted((ROOT / "docs" / "man").iterdir())]
PAGES.remove(ROOT / "docs" / "frameworks.md")  # test_framework_programs.py runs it
PAGES.remove(ROOT / "docs" / "runbook.md")  # tests/cluster/control/test_runbook.py runs it
PAGES.remove(ROOT / "docs" / "production.md")  # tests/deploy/test_production.py runs it
PAGES.remove(ROOT / "docs" / "machines.md")  # test_fleet.py and test_production.py in tests/deploy run it
CLIENTS = ROOT / "tests" / "clients"  # has node_modules

FENCED = re.compile(r"^```(?P<language>.*)\n(?P<code>(?:.*\n)*?)```$", re.MULTILINE)
INDENTED = re.compile(r"(?<=\n\n)(?P<code>(?: {4}.*\n|\n(?= {4}))+)")
MANUAL = re.compile(r"^\.Dl (?:\$ )?(?P<line>(?:torc|redis)-.*)\n"
                    r"|^\.Bd -literal.*\n(?P<code>(?:[^.].*\n)+)\.Ed", re.MULTILINE)
PRINTS = re.compile(r" (?:#|//) prints (.*)")
MARK = re.compile(r"<!-- not run: (?P<commands>.+?), which .+? -->\n\n\Z")

# What an example may not do here: each is marked on its page. The value says whether that is still so.
BARRED = {
    "sudo": True,
    "docker": True,
    "helm": True,
    "kubectl": True,
    "./dev package": True,
    "./dev test": True,
    "./dev lint": True,
    "torc-ring import redis://old": True,
    "torc-node --config redis.conf": True,
    "torc-node --flash-dir": True,
    "ninja -C build sim_cluster": True,
    "ninja -C build sim_real": True,
}
# Examples that would take long.
SHORTER = {
    "--seconds 60": "--seconds 1",
    "--warmup 10s": "--warmup 100",
    "--keys 5000000": "--keys 5000",
    "sim_real --seeds 1000": "sim_real --seeds 3",
    "--rate 20000": "--rate 2000",
    "ninja -C build\n": "ninja -C build torc-node\n",
}
FUNCTIONS = """
redis-cli() { command redis-cli -e "$@"; }
torc-bench() {
    [ "$1" = compare ] || set -- --keys 1000 --requests 2000 "$@"
    command torc-bench "$@"
}
"""
# The cluster of the examples: 10.0.0.1 to 10.0.0.3, and one that has joined without slots.
MACHINES = {1: 0, 2: 1, 3: 2, 9: 3}

PROGRAM = """
#include <inttypes.h>
#include <stdio.h>
#include <torc/torc.h>
static void write_report(uint64_t token) { printf("%" PRIu64 "\\n", token); }
static void on_message(struct torc *torc, const struct torc_message *message, void *context)
{ (void)torc; (void)message; (void)context; (void)write_report; }
static int on_entry(struct torc *torc, const struct torc_entry *entry, void *context)
{ (void)torc; (void)entry; (void)context; return 0; }
int main(int argc, char **argv)
{
    struct torc_options seeds = {.seeds = argv[argc - 1]};
    struct torc *torc;
    (void)on_message, (void)on_entry;
    if (torc_connect(&seeds, &torc) != 0) { return 1; }
    {
BODY
    }
    torc_close(torc);
    return 0;
}
"""


class Example:
    def __init__(self, page, language, code, line, before=""):
        self.name = f"{page.relative_to(ROOT)}:{line}"
        self.language = language
        self.code = textwrap.dedent(code)
        mark = MARK.search(before)
        self.marked = mark["commands"].split(" and ") if mark else []


def examples(page):
    """In the order of the page."""
    text = page.read_text()
    found = []
    if page.suffix == ".md":
        for match in FENCED.finditer(text):
            found.append((match.start(), match["language"], match["code"]))
        plain = FENCED.sub(lambda match: re.sub(r"[^\n]", "-", match[0]), text)
        found += [(match.start(), "shell", match["code"]) for match in INDENTED.finditer(plain)]
    else:
        for match in MANUAL.finditer(text):
            code = match["code"] or match["line"] + "\n"
            commands = re.findall(r"^\$ (.*\n)", code, re.MULTILINE)
            language = "c" if "torc_" in code else "shell" if commands or match["line"] else "text"
            found.append((match.start(), language, "".join(commands) or code))
    return [Example(page, language, code, text.count("\n", 0, start) + 1, text[:start])
            for start, language, code in sorted(found)]


def knows(port, count):
    """Whether the node at that port is in a cluster of so many."""
    info = redis.Redis(port=port).execute_command("CLUSTER INFO")
    return info["cluster_state"] == "ok" and int(info["cluster_known_nodes"]) == count


def is_settled(cluster):
    """Whether all nodes are in one view, and have applied it."""
    epoch = cluster.info(cluster[0])["cluster_current_epoch"]
    return all(f"view {epoch}: {len(cluster.nodes)} nodes\n" in node.log()
               and f"view {epoch} is applied" in node.log() for node in cluster.nodes)


class Reader:
    """Whoever copies the examples of one page, into a folder of their own."""

    def __init__(self, folder, new_cluster, installed_redis):
        self.folder = folder
        self.new_cluster = new_cluster
        self.redis_port = installed_redis
        self.cluster = None
        self.base = free_port_base(6)  # of nodes that the examples start
        for name in ("dev", "bench"):
            (folder / name).symlink_to(ROOT / name)
        (folder / "build").symlink_to(BUILD)
        (folder / ".dev").symlink_to("dev-state")
        self.environment = dict(
            os.environ, TORC_DEV_PORT=str(self.base), TORC_DEV_DIR=str(folder / "dev-state"),
            GO111MODULE="off", GOPATH="/usr/share/gocode", CMAKE_PREFIX_PATH=str(folder / "installed"),
            LD_LIBRARY_PATH=str(folder / "installed" / "lib"),
            PATH=":".join([f"{BUILD}/node:{BUILD}/client:{BUILD}/bench", os.environ["PATH"]]))

    def port(self, machine, port):
        """Of the cluster that runs already."""
        if self.cluster is None:
            self.cluster = self.new_cluster(3, ["--sentinel-port", SENTINEL_PORT,
                                                "--memcached-port", MEMCACHED_PORT])
            self.cluster.add("--auto-rebalance", "no")
            wait_until(lambda: is_settled(self.cluster), 30)  # a new view would end an export
            # As on the cluster of production.md, which refuses more than others do.
            assert self.cluster[0].ask("CONFIG", "SET", "cluster-commands", "no") == b"OK"
        return self.cluster[MACHINES[machine]].port + port - 7001

    def translate(self, code, own=False):
        """`own`: the example starts the nodes that it speaks of."""
        own = own or (self.folder / "dev-state").exists()

        def machine(match):
            number, port = int(match[1]), int(match[3])
            mapped = self.base + number + port - 7001 if own else self.port(number, port)
            return f"127.0.0.1{match[2]}{mapped}"

        def local(match):
            number = int(match[0][-1])
            port = int(match[0]) - number + 1
            return str(self.base + number + port - 7001 if own else self.port(number, port))

        code = code.replace("//10.0.0.8:6379", f"//127.0.0.1:{self.redis_port}")
        code = re.sub(r"10\.0\.0\.(\d)( -p | |:)(\d{4,})", machine, code)
        code = code.replace("10.0.0.8", f"127.0.0.1 -p {self.redis_port}")
        code = re.sub(r"--bind 0\.0\.0\.0 --announce 10\.0\.0\.(\d)",
                      lambda match: f"--port {self.base + int(match[1])}", code)
        return re.sub(r"\b(7|8|9|10|12|17)00[1-4]\b", local, code)

    def run(self, *command, stdin=subprocess.DEVNULL, cwd=None):
        done = subprocess.run([str(word) for word in command], cwd=cwd or self.folder, env=self.environment,
                              text=True, stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              timeout=120 * PATIENCE, check=False)
        assert done.returncode == 0, done.stdout
        return done.stdout

    # ---- shell

    def shell(self, example):
        commands = re.sub(r"\\\n *", "", example.code).splitlines(keepends=True)
        for name, still_so in BARRED.items():
            needs = any(line.startswith(name) for line in commands)
            assert (name in example.marked) == (needs and still_so), f"the mark for '{name}' is wrong"
        assert set(example.marked) <= BARRED.keys()
        code = "".join(line for line in commands if not line.startswith(tuple(example.marked or "\0")))
        for long, short in SHORTER.items():
            code = code.replace(long, short)
        if re.search(r"^\S*torc-node ", code, re.MULTILINE):
            self.start_nodes(code)
            return
        code = self.prepare(code)
        code = self.translate(code, own="./dev up" in code)
        code = re.sub(r"^(.*?) +# prints (.*)$", r'test "$(\1)" = "\2"', code, flags=re.MULTILINE)
        code = re.sub(r"^(.*?) +# exits with (\d)$", r"\1 && s=0 || s=$?; test $s = \2", code,
                      flags=re.MULTILINE)
        keyboard, terminal = pty.openpty()  # of which torc-ring asks whether to go on
        os.write(keyboard, b"yes\n" * len(commands))
        folder = ROOT if "cmake --preset" in code else self.folder
        said = self.run("bash", "-ec", FUNCTIONS + code, stdin=terminal, cwd=folder)
        os.close(keyboard)
        os.close(terminal)
        assert "NOKEY" not in said

    def prepare(self, code):
        """Brings about what the example speaks of."""
        if re.search(r"^torc-ring (?!-s )", code, re.MULTILINE):
            code = "export TORC_SERVER=10.0.0.1:7001\n" + code
        if "10.0.0.8" in code:
            redis.Redis(port=self.redis_port).mset({"user:1": "a", "user:2": "b"})
        if "//10.0.0.8" in code:
            redis.Redis(port=self.redis_port).config_set("repl-diskless-sync-delay", 0)
            redis.Redis(port=self.port(1, 7001)).flushall()
        if "dump.rdb" in code:
            kept = ROOT / "tests" / "fuzz" / "corpus" / "file" / "redis-8.8.rdb"
            (self.folder / "dump.rdb").write_bytes(kept.read_bytes())
        if "weight 1f3a" in code:
            self.port(1, 7001)
            code = code.replace("1f3a", self.cluster[1].ask("CLUSTER", "MYID").decode()[:8])
        if "quickstart.c" in code:
            self.install()
            found = f"PKG_CONFIG_PATH={self.folder}/installed/lib/pkgconfig"
            code = code.replace("pkg-config", f"{found} pkg-config")
        return code

    def start_nodes(self, code):
        """Each line starts a node, which goes on until it is told to stop."""
        lines = [re.sub(r" *(&|#.*)?$", "", line) for line in self.translate(code, own=True).splitlines()]
        nodes = [line for line in lines if "torc-node" in line]
        others = [line for line in lines if "torc-node" not in line]
        ports = [int(re.search(r"--port (\d+)", line)[1]) for line in nodes]
        running = []
        try:
            for line in nodes:
                running.append(subprocess.Popen(line.split(), cwd=self.folder, env=self.environment,
                                                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
            for port in ports:
                wait_until(lambda port=port: knows(port, len(nodes)), 20)
            for line in others:
                self.run("bash", "-ec", line)
        finally:
            for process in running:
                process.send_signal(signal.SIGTERM)
            for process in running:
                process.wait(timeout=60 * PATIENCE)

    # ---- programs

    def program(self, example, *command, cwd=None):
        said = self.run(*command, cwd=cwd)
        promised = PRINTS.findall(example.code)
        assert not promised or said.splitlines() == promised

    def python(self, example):
        code = self.translate(example.code)
        if not PRINTS.search(code):
            code = re.sub(r"^cache = .*", r"\g<0>\nassert cache.set('k', 'v') and cache.get('k') == b'v'",
                          code, flags=re.MULTILINE)
        self.program(example, sys.executable, "-c", code)

    def js(self, example):
        self.program(example, "node", "--input-type=module", "-e", self.translate(example.code), cwd=CLIENTS)

    def ruby(self, example):
        self.program(example, "ruby", "-e", self.translate(example.code))

    def perl(self, example):
        self.program(example, "perl", "-e", self.translate(example.code))

    def php(self, example):
        """test_memcached_programs.py runs the example that is no whole program."""
        if example.code.startswith("<?php"):
            (self.folder / "example.php").write_text(self.translate(example.code))
            self.program(example, "php", "example.php")

    def go(self, example):
        if not example.marked:
            (self.folder / "example.go").write_text(self.translate(example.code))
            self.program(example, "go", "run", "example.go")

    def java(self, example):
        assert example.marked, "Debian has no client for this language"

    csharp = java

    def install(self):
        if not (self.folder / "installed").exists():
            self.run("cmake", "--install", BUILD, "--prefix", self.folder / "installed")

    def c(self, example):
        self.install()
        code = example.code
        if "int main(" in code:
            (self.folder / "quickstart.c").write_text(code)  # as the page names it
        else:
            body = re.sub(r"^(\s*\.\.\.|static .*;)$", "", code, flags=re.MULTILINE)
            code = PROGRAM.replace("BODY", body)
        (self.folder / "example.c").write_text(self.translate(code))
        flags = f"-I{self.folder}/installed/include -L{self.folder}/installed/lib -ltorc -lhiredis".split()
        self.run("cc", "example.c", *flags, "-o", "example")
        self.program(example, "./example", self.translate("127.0.0.1:7001"))

    def cmake(self, example):
        """A project around the lines."""
        self.install()
        project = self.folder / "project"
        project.mkdir(exist_ok=True)
        (project / "quickstart.c").write_text("int main(void) { return 0; }\n")
        (project / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.22)\nproject(user LANGUAGES C)\n"
            "add_executable(quickstart quickstart.c)\n"
            + example.code.replace("/path/to/torc", str(ROOT)))
        self.run("cmake", "-S", project, "-B", project / "build", "--fresh")

    def haproxy(self, example):
        """test_failover_programs.py runs it."""

    def ini(self, example):
        """test_memcached_programs.py runs it."""

    def text(self, example):
        """Nothing to run."""


@pytest.fixture
def reader(tmp_path, new_cluster, installed_redis, build_folder):
    reader = Reader(tmp_path, new_cluster, installed_redis)
    yield reader
    if (tmp_path / "dev-state").exists():
        reader.run("./dev", "down")


@pytest.mark.failover
@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
@pytest.mark.first_steps(cases=["README.md", "docs/tutorial.md", "docs/search.md"])
def test_the_examples_of(page, reader):
    for example in examples(page):
        try:
            getattr(reader, example.language or "a language is missing")(example)
        except (AssertionError, subprocess.SubprocessError) as error:
            raise AssertionError(f"{example.name}\n{example.code}\n{error}") from error


@pytest.mark.failover
def test_the_first_block_of_the_readme_kills_a_node_and_loses_no_key_also_when_run_again(reader):
    first = examples(ROOT / "README.md")[0]
    written = {f"key:{number}".encode(): str(number).encode() for number in range(1, 1001)}
    for _ in range(2):
        reader.shell(first)
        with pytest.raises(redis.ConnectionError):
            redis.Redis(port=reader.base + 2).ping()
        survivor = redis.Redis(port=reader.base + 1)
        keys = survivor.keys()
        assert dict(zip(keys, survivor.mget(keys))) == written
        survivor.mset(dict.fromkeys(keys, "old"))  # or these keys would hide a write that the next run loses
