#!/usr/bin/python3
"""The server CPU that whole applications take, unchanged, with a key group for the rest and without.

Three nodes that keep two copies, beside one server with a replica. The application is given the node
that Sentinel names. The CPU is that of all server processes, and of the load's whole time. Rspamd learns
and classifies mail with its Bayes filter. Gitea keeps its cache, sessions, queues and locks in the
server. Each is measured if it is on the PATH, with its DNS lookups and updates switched off.
"""

import base64
import contextlib
import http.cookiejar
import json
import os
import pathlib
import random
import shutil
import socket
import statistics
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator

import harness
import servers
from report import Report
from servers import torc_cluster

Load = Callable[[int], None]  # one unit of work, by its number
Servers = tuple[int, list[servers.Process]]  # the port for the application, and all processes

RSPAMD_CONFIG = """
options {{ filters = ""; tempdir = "{folder}"; hs_cache_dir = "{folder}"; disable_hyperscan = true;
          disable_monitoring = true; url_tld = "/usr/share/rspamd/effective_tld_names.dat";
          dns {{ nameserver = ["127.0.0.1:{dns_port}"]; }} }}
logging {{ type = "console"; level = "error"; }}
lang_detection {{ languages_enable = ["en"]; }}
actions {{ reject = 15; }}
redis {{ servers = "127.0.0.1:{port}"; timeout = 60s; }}
classifier "bayes" {{ tokenizer {{ name = "osb"; }} cache {{ }} backend = "redis"; new_schema = true;
                     min_tokens = 11; min_learns = 1; timeout = 60s;
                     statfile {{ symbol = "BAYES_HAM"; spam = false; }}
                     statfile {{ symbol = "BAYES_SPAM"; spam = true; }} }}
worker "controller" {{ bind_socket = "127.0.0.1:{http_port}"; secure_ip = "127.0.0.1"; count = 1;
                      task_timeout = 60s; }}
"""
GITEA_CONFIG = """
WORK_PATH = {folder}
RUN_MODE = prod
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {http_port}
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
PASSWORD_HASH_ALGO = pbkdf2_v1
[picture]
DISABLE_GRAVATAR = true
ENABLE_FEDERATED_AVATAR = false
[cron.update_checker]
ENABLED = false
[log]
LEVEL = Error
[cache]
ADAPTER = redis
HOST = redis://127.0.0.1:{port}/0
[session]
PROVIDER = redis
PROVIDER_CONFIG = redis://127.0.0.1:{port}/0
[queue]
TYPE = redis
CONN_STR = redis://127.0.0.1:{port}/0
[global_lock]
SERVICE_TYPE = redis
SERVICE_CONN_STR = redis://127.0.0.1:{port}/0
"""
ACCOUNT = "nobody" if os.getuid() == 0 else None  # neither application runs as root


@contextlib.contextmanager
def folder_for_application() -> Iterator[pathlib.Path]:
    with tempfile.TemporaryDirectory() as name:
        if ACCOUNT is not None:
            shutil.chown(name, ACCOUNT)
        yield pathlib.Path(name)


@contextlib.contextmanager
def reserved_port() -> Iterator[int]:
    """An application may take long to listen. Until then the bound socket keeps others off its port."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


@contextlib.contextmanager
def serving(words: list[str], folder: pathlib.Path, http_port: int) -> Iterator[None]:
    with subprocess.Popen(words, cwd=folder, user=ACCOUNT, env=dict(os.environ, HOME=str(folder)),
                          stdout=subprocess.DEVNULL) as process:
        try:
            torc_cluster.wait_until(lambda: torc_cluster.Raw(http_port).socket.close() is None, 120)
            yield
        finally:
            process.terminate()


@contextlib.contextmanager
def rspamd(port: int, http_port: int) -> Iterator[Load]:
    """A unit is a mail of 150 words. Every tenth mail is learned, and the others are classified."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    rng = random.Random(1)
    words = ["".join(rng.choices("abcdefghiklmnoprstu", k=rng.randint(4, 9))) for _ in range(3000)]

    def send(number: int) -> None:
        is_spam = number % 20 < 10
        text = " ".join(rng.choices(words[:2000] if is_spam else words[1000:], k=150))
        mail = f"From: a@example.org\r\nMessage-ID: <{number}@example.org>\r\n\r\n{text}\r\n"
        verb = "checkv2" if number % 10 else "learnspam" if is_spam else "learnham"
        reply = json.load(opener.open(f"http://127.0.0.1:{http_port}/{verb}", mail.encode()))
        if "error" in reply:
            raise servers.Failed(f"Rspamd says: {reply['error']}")

    with folder_for_application() as folder, socket.socket(type=socket.SOCK_DGRAM) as dns:
        dns.bind(("127.0.0.1", 0))
        (folder / "rspamd.conf").write_text(RSPAMD_CONFIG.format(
            folder=folder, port=port, http_port=http_port, dns_port=dns.getsockname()[1]))
        with serving(["rspamd", "--no-fork", "--config", str(folder / "rspamd.conf"),
                      f"--var=DBDIR={folder}", f"--var=RUNDIR={folder}"], folder, http_port):
            yield send


@contextlib.contextmanager
def gitea(port: int, http_port: int) -> Iterator[Load]:
    """A unit is a new issue with a comment, and four pages that a visitor with a session reads."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
    headers = {"Content-Type": "application/json",
               "Authorization": "Basic " + base64.b64encode(b"owner:long-password").decode()}

    def post(path: str, **fields: object) -> None:
        opener.open(urllib.request.Request(f"http://127.0.0.1:{http_port}/api/v1/{path}",
                                           json.dumps(fields).encode(), headers)).read()

    def work(number: int) -> None:
        post("repos/owner/code/issues", title=f"issue {number}")
        post(f"repos/owner/code/issues/{number + 1}/comments", body="a comment")
        for page in ("", "/issues", f"/issues/{number + 1}", "/commits/branch/main"):
            opener.open(f"http://127.0.0.1:{http_port}/owner/code{page}").read()

    with folder_for_application() as folder:
        config = folder / "app.ini"
        config.write_text(GITEA_CONFIG.format(folder=folder, port=port, http_port=http_port))
        config.chmod(0o666)  # Gitea adds its secrets
        with serving(["gitea", "web", "--config", str(config)], folder, http_port):
            subprocess.run(["gitea", "admin", "user", "create", "--config", config, "--username", "owner",
                            "--password", "long-password", "--email", "owner@example.org"], user=ACCOUNT,
                           env=dict(os.environ, HOME=str(folder)), stdout=subprocess.DEVNULL, check=True)
            post("user/repos", name="code", auto_init=True, default_branch="main")
            yield work


APPLICATIONS = {"rspamd": (rspamd, 10), "gitea": (gitea, 1)}  # and their units for each of --units


@contextlib.contextmanager
def replicated(program: str) -> Iterator[Servers]:
    with servers.start_release(program, cores=servers.ALL_CORES) as primary, servers.start_release(
            program, "--replicaof", servers.LOOPBACK, primary.port, cores=servers.ALL_CORES) as replica:
        servers.wait_replicates(replica)
        yield primary.port, [primary.process, replica.process]


@contextlib.contextmanager
def nodes(grouped: bool) -> Iterator[Servers]:
    with torc_cluster.Cluster(3, ["--threads", 1, "--sentinel-port", torc_cluster.SENTINEL_PORT]) as cluster:
        if grouped:
            assert cluster[0].ask("TORC.GROUP", "ADD", "main", "REST") == b"OK"
        with torc_cluster.Raw(cluster[0].sentinel_port) as raw:
            port = int(raw.command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1])
        yield port, [node.process for node in cluster.nodes]


def run(name: str, started: contextlib.AbstractContextManager[Servers], units: int) -> dict[str, float]:
    application, factor = APPLICATIONS[name]
    warm, count = 2 * factor, units * factor
    with started as (port, processes), reserved_port() as http_port, \
            application(port, http_port) as load:
        for number in range(warm):
            load(number)
        began, cpu_ns = time.monotonic(), sum(map(servers.cpu_ns, processes))
        for number in range(warm, warm + count):
            load(number)
        return {"µs of server CPU": (sum(map(servers.cpu_ns, processes)) - cpu_ns) / count / 1000,
                "ms": (time.monotonic() - began) / count * 1000}


def compare(options: harness.Options, report: Report, name: str) -> None:
    (release, program), *_ = options.releases.items()
    seen = harness.take_turns(options.rounds, {
        release: lambda: run(name, replicated(program), options.units),
        "Torc, no group": lambda: run(name, nodes(False), options.units),
        "Torc, the rest": lambda: run(name, nodes(True), options.units)})
    for figure in seen[release][0]:
        medians = {side: statistics.median(each[figure] for each in runs) for side, runs in seen.items()}
        report.row(f"{name}: {figure}", medians | {"ratio": medians["Torc, the rest"] / medians[release]})


def measure(options: harness.Options, report: Report, _: contextlib.ExitStack) -> None:
    report.table("for a unit of work",
                 [next(iter(options.releases)), "Torc, no group", "Torc, the rest", "ratio"])
    for name in APPLICATIONS:
        if report.wants(name) and shutil.which(name) is not None:
            compare(options, report, name)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(3, 1)
    benchmark.size("units", "of Gitea's work in each run; Rspamd gets ten times as many", 100, 30, 2)
    benchmark.peers(servers.VALKEY)
    benchmark.only()
    benchmark.run(measure)
