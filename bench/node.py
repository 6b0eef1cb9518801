#!/usr/bin/python3
"""The CPU that one node takes for an operation, beside other servers.

Each server has one thread on core 0, and valkey-benchmark has core 1: 32
clients, keys of 16 bytes, values of 64. The echo server has Torc's transport,
and does nothing else.
"""

import argparse
import contextlib
import dataclasses
import functools
import hashlib
import re
import shlex
import shutil

import harness
import servers
from generators import Generator, Load, TorcBench, ValkeyBenchmark
from report import Report
from servers import Target, torc_cluster

from secure_cluster import Keys  # found through servers

ECHO = "echo server"
RATE_LIMITER = """local count = redis.call('INCR', KEYS[1])
if count == 1 then
    redis.call('EXPIRE', KEYS[1], ARGV[1])
end
return count <= tonumber(ARGV[2]) and 1 or 0"""
SHA = hashlib.sha1(RATE_LIMITER.encode()).hexdigest()
GET, SET = ["GET __key__"], ["SET __key__ __value__"]
FEW_KEYS = 10_000  # so that all of them soon exist

COMMON = {
    "`GET`, no pipeline": Load(GET, pipeline=1),
    "`SET`, no pipeline": Load(SET, pipeline=1),
    "`GET`, no pipeline, 200 clients": Load(GET, pipeline=1, clients=200),
    "`GET`, pipeline 16": Load(GET),
    "`SET`, pipeline 16": Load(SET),
    "`GET`, pipeline 64": Load(GET, pipeline=64),
    "`MGET` of 10 keys, pipeline 16": Load(["MGET" + 10 * " __key__"]),
    "`MSET` of 10 keys, pipeline 16": Load(["MSET" + 10 * " __key__ __value__"]),
    "`EVALSHA` of a rate limiter, pipeline 16": Load(
        [f"EVALSHA {SHA} 1 limit:__key__ 1000 1000000000"], keys=FEW_KEYS),
    "`MULTI` of 3 commands on one key, pipeline 16": Load(
        ["MULTI", "SET multi:__key__ __value__", "EXPIRE multi:__same__ 1000", "GET multi:__same__", "EXEC"],
        keys=FEW_KEYS),
}
OTHERS = {
    "`HSET`": Load(["HSET hash:__key__ field __value__"]),
    "`ZADD` and `ZREM`": Load(["ZADD scores 1 __key__", "ZREM scores __key__"]),
    "`LPUSH` and `RPOP`": Load(["LPUSH list:__key__ __value__", "RPOP list:__same__"]),
    "`XADD`": Load(["XADD stream MAXLEN ~ 1000 * field __value__"]),
    "`SET` and `GET` of 1 KB": Load(["SET large:__key__ __value__", "GET large:__key__"], size=1024),
}
TLS = "`GET` with TLS 1.3"


def peer(word: str) -> tuple[str, int, str]:
    match = re.fullmatch(r"([\w.-]+)=(\d+):(.+)", word)
    if match is None or not 0 < int(match[2]) < 65536:
        raise argparse.ArgumentTypeError(f"'{word}' is not NAME=PORT:COMMAND")
    return match[1], int(match[2]), match[3]


def compare(options: harness.Options, report: Report, generator: Generator, targets: dict[str, Target],
            label: str, load: Load) -> None:
    runs = {}
    for name, target in targets.items():
        try:
            runs[name] = generator.prepare(target, load)
        except servers.Failed:
            if all(name != other for other, _, _ in options.peer):  # these may lack the command
                raise
    report.ratios(label, harness.take_turns(options.rounds, runs), "µs")


def compare_with_tls(options: harness.Options, report: Report, generator: Generator,
                     stack: contextlib.ExitStack) -> None:
    folder = servers.new_folder()
    stack.callback(shutil.rmtree, folder)
    keys = Keys(folder)
    certificate, key = keys.pair("node")
    starts = {name: functools.partial(
        servers.start_release, program, "--tls-cert-file", certificate, "--tls-key-file", key,
        "--tls-auth-clients", "no", "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256")
        for name, program in options.releases.items()}
    starts["Torc"] = functools.partial(servers.start_torc, *keys.options())
    targets = {}
    for name, start in starts.items():
        port = torc_cluster.free_port_base(1)
        server = stack.enter_context(start("--tls-port", port))
        generator.fill(server)
        targets[name] = Target(server.processes, [(servers.LOOPBACK, port)], runner=server.runner)
    longer = dataclasses.replace(generator, seconds=4 * options.seconds)  # so that handshakes count little
    compare(options, report, longer, targets, TLS, Load(GET, tls_ca=keys.ca))


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    generator = (TorcBench if options.torc_bench else ValkeyBenchmark)(options.keys, options.seconds)
    targets = servers.start_each(stack, options.releases)
    for target in targets.values():
        target.command("SCRIPT", "LOAD", RATE_LIMITER)
    for name, port, command in options.peer:
        targets[name] = stack.enter_context(servers.Server(shlex.split(command), port, servers.new_folder()))
    for target in targets.values():
        generator.fill(target)
    port = torc_cluster.free_port_base(1)
    echo = stack.enter_context(servers.Server([torc_cluster.BUILD / "bench" / "echo-server", port], port,
                                              servers.new_folder()))
    report.table("CPU per operation, one node", [*targets, ECHO])
    for label in filter(report.wants, COMMON):
        floor = {ECHO: echo} if COMMON[label].pipeline == 1 else {}
        compare(options, report, generator, {**targets, **floor}, label, COMMON[label])
    report.table("CPU per operation, pipeline 16", targets)
    for label in filter(report.wants, OTHERS):
        compare(options, report, generator, targets, label, dataclasses.replace(OTHERS[label], keys=FEW_KEYS))
    if report.wants(TLS):
        compare_with_tls(options, report, generator, stack)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(11, 5)
    benchmark.seconds(1, 0.3)
    benchmark.keys()
    benchmark.only()
    benchmark.peers()
    benchmark.add_argument("--peer", metavar="NAME=PORT:COMMAND", type=peer, action="append", default=[],
                           help="any further server that speaks RESP; COMMAND starts it at PORT")
    benchmark.add_argument("--torc-bench", action="store_true",
                           help="make the load with torc-bench instead; its keys have 10 bytes")
    benchmark.run(measure)
