#!/usr/bin/python3
"""The CPU that one node takes for an operation, beside other servers.

Each server has one thread on core 0, and torc-bench has core 1: 32 clients,
keys of 10 bytes, values of 64. The echo server has Torc's transport, and does
nothing else.
"""

import argparse
import contextlib
import functools
import hashlib
import re
import shlex
import shutil

import harness
import servers
from report import Report
from servers import Target, Words, commands, torc_cluster

from secure_cluster import Keys  # found through servers

ECHO = "echo server"
RATE_LIMITER = """local count = redis.call('INCR', KEYS[1])
if count == 1 then
    redis.call('EXPIRE', KEYS[1], ARGV[1])
end
return count <= tonumber(ARGV[2]) and 1 or 0"""
SHA = hashlib.sha1(RATE_LIMITER.encode()).hexdigest()
GET, SET, DEEP = ["--ratio", "0:1"], ["--ratio", "1:0"], ["--pipeline", 16]
FEW_KEYS = ["--keys", 10_000]  # so that all of them soon exist

COMMON: dict[str, Words] = {
    "`GET`, no pipeline": GET,
    "`SET`, no pipeline": SET,
    "`GET`, no pipeline, 200 clients": [*GET, "--clients", 200],
    "`GET`, pipeline 16": [*GET, *DEEP],
    "`SET`, pipeline 16": [*SET, *DEEP],
    "`GET`, pipeline 64": [*GET, "--pipeline", 64],
    "`MGET` of 10 keys, pipeline 16": [*commands("MGET" + 10 * " __key__"), *DEEP],
    "`MSET` of 10 keys, pipeline 16": [*commands("MSET" + 10 * " __key__ __value__"), *DEEP],
    "`EVALSHA` of a rate limiter, pipeline 16": [
        *commands(f"EVALSHA {SHA} 1 limit:__key__ 1000 1000000000"), *FEW_KEYS, *DEEP],
    "`MULTI` of 3 commands on one key, pipeline 16": [
        *commands("MULTI", "SET multi:__key__ __value__", "EXPIRE multi:__same__ 1000", "GET multi:__same__",
                  "EXEC"), *FEW_KEYS, *DEEP],
}
OTHERS: dict[str, Words] = {
    "`HSET`": commands("HSET hash:__key__ field __value__"),
    "`ZADD` and `ZREM`": commands("ZADD scores 1 __key__", "ZREM scores __key__"),
    "`LPUSH` and `RPOP`": commands("LPUSH list:__key__ __value__", "RPOP list:__same__"),
    "`XADD`": commands("XADD stream MAXLEN ~ 1000 * field __value__"),
    "`SET` and `GET` of 1 KB": [*commands("SET large:__key__ __value__", "GET large:__key__"),
                                "--size", 1024],
}
TLS = "`GET` with TLS 1.3"


def peer(word: str) -> tuple[str, int, str]:
    match = re.fullmatch(r"([\w.-]+)=(\d+):(.+)", word)
    if match is None or not 0 < int(match[2]) < 65536:
        raise argparse.ArgumentTypeError(f"'{word}' is not NAME=PORT:COMMAND")
    return match[1], int(match[2]), match[3]


def compare(options: harness.Options, report: Report, targets: dict[str, Target], label: str,
            words: Words) -> None:
    def cpu_us(target: Target) -> float:
        return float(target.bench("--keys", options.keys, "--seconds", options.seconds, *words)["cpu_us"])

    runs = {}
    for name, target in targets.items():
        try:
            cpu_us(target)  # creates the keys
            runs[name] = functools.partial(cpu_us, target)
        except servers.Failed:
            if all(name != other for other, _, _ in options.peer):  # these may lack the command
                raise
    report.ratios(label, harness.take_turns(options.rounds, runs), "µs")


def start_with_tls(options: harness.Options, stack: contextlib.ExitStack) -> dict[str, Target]:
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
        server.fill(options.keys)
        targets[name] = Target(server.processes, [(servers.LOOPBACK, port)], ["--tls-ca", keys.ca],
                               server.runner)
    return targets


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    targets = servers.start_each(stack, options.releases)
    for target in targets.values():
        target.command("SCRIPT", "LOAD", RATE_LIMITER)
    for name, port, command in options.peer:
        targets[name] = stack.enter_context(servers.Server(shlex.split(command), port, servers.new_folder()))
    for target in targets.values():
        target.fill(options.keys)
    port = torc_cluster.free_port_base(1)
    echo = stack.enter_context(servers.Server([torc_cluster.BUILD / "bench" / "echo-server", port], port,
                                              servers.new_folder()))
    report.table("CPU per operation, one node", [*targets, ECHO])
    for label in filter(report.wants, COMMON):
        floor = {} if "--pipeline" in COMMON[label] else {ECHO: echo}
        compare(options, report, {**targets, **floor}, label, COMMON[label])
    report.table("CPU per operation, pipeline 16", targets)
    for label in filter(report.wants, OTHERS):
        compare(options, report, targets, label, [*OTHERS[label], *FEW_KEYS, *DEEP])
    if report.wants(TLS):
        longer = ["--seconds", 4 * options.seconds]  # so that the handshakes count for little
        compare(options, report, start_with_tls(options, stack), TLS, [*GET, *DEEP, *longer])


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.rounds(11, 5)
    benchmark.seconds(1, 0.3)
    benchmark.keys()
    benchmark.only()
    benchmark.peers()
    benchmark.add_argument("--peer", metavar="NAME=PORT:COMMAND", type=peer, action="append", default=[],
                           help="any further server that speaks RESP; COMMAND starts it at PORT")
    benchmark.run(measure)
