#!/usr/bin/python3
"""What TLS costs, beside redis-server: ./dev bench tls [--keys N] [--seconds N] [--rounds N]

torc-bench drives one core of each server: 32 connections, pipeline 16, values of 64 bytes, 1 SET to 9 GETs.
The table has the server's CPU time for one request, as the median of the rounds.
Both use TLS 1.3 with AES-128-GCM.
"""

import argparse
import json
import pathlib
import statistics
import tempfile
import types

import servers
from secure_cluster import Keys
from torc_cluster import free_port_base


def cpu_per_request(server: servers.Server, port: int, *words: object) -> float:
    """Microseconds of the server's CPU time."""
    before = server.cpu_ns()
    report = servers.run_bench(types.SimpleNamespace(port=port), *words, "--no-load", "--ratio", "1:9",
                               "--clients", 32, "--pipeline", 16)
    return float((server.cpu_ns() - before) / report["operations"] / 1000)


def measure(keys: Keys, options: argparse.Namespace) -> dict[str, list[float]]:
    """For each kind of load, the figures of Torc and of redis-server."""
    certificate, key = keys.pair("node")
    ports = [free_port_base(1), free_port_base(1)]
    data = ["--keys", options.keys, "--size", 64]
    figures = {}
    with servers.start_torc("--tls-port", ports[0], *keys.options()) as torc, servers.start_redis(
            "--tls-port", ports[1], "--tls-cert-file", certificate, "--tls-key-file", key,
            "--tls-auth-clients", "no", "--tls-ciphersuites", "TLS_AES_128_GCM_SHA256") as redis:
        for server in torc, redis:
            servers.run_bench(server, *data, "--load", "--seconds", 0, "--clients", 4, "--pipeline", 64)
        for name, where in ("plain", [torc.port, redis.port]), ("TLS", ports):
            words = ["--tls", "--tls-ca", keys.ca] if name == "TLS" else []
            rounds = [[cpu_per_request(server, port, *data, *words, "--seconds", options.seconds)
                       for server, port in zip((torc, redis), where)] for _ in range(options.rounds)]
            figures[name] = [statistics.median(column) for column in zip(*rounds)]
    return figures


def main() -> None:
    """Measures, and prints a table."""
    parser = argparse.ArgumentParser(prog="./dev bench tls", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--keys", type=int, default=1000000, help="default 1000000")
    parser.add_argument("--seconds", type=int, default=3, help="of each round (default 3)")
    parser.add_argument("--rounds", type=int, default=3, help="default 3")
    parser.add_argument("--json", metavar="FILE", help="write the figures there too")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        figures = measure(Keys(pathlib.Path(folder)), options)
    print("| CPU a request | Torc | redis-server | ratio |\n|---|---|---|---|")
    for name, (torc, redis) in figures.items():
        print(f"| {name} | {torc:.2f} µs | {redis:.2f} µs | {torc / redis:.2f} |")
    print(f"\n{servers.machine()}")
    if options.json:
        pathlib.Path(options.json).write_text(json.dumps(figures, indent=1))


if __name__ == "__main__":
    main()
