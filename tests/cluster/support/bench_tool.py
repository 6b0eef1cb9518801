"""Runs torc-bench for its tests."""

import contextlib
import json
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from torc_cluster import BENCH, PATIENCE, Cluster


def run_bench(cluster: Cluster, tmp_path: Path, *arguments: object, limit: float = 60,
              code: int = 0) -> tuple[Any, str]:
    return run_bench_at(cluster[0].port, tmp_path, *arguments, limit=limit, code=code)


def run_bench_at(port: int, tmp_path: Path, *arguments: object, limit: float = 60,
                 code: int = 0) -> tuple[Any, str]:
    """Its JSON, and what it printed. Wrong usage leaves no JSON."""
    result = tmp_path / "bench.json"
    done = subprocess.run(
        [BENCH, "-s", f"127.0.0.1:{port}", "--json", result, *map(str, arguments)],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        timeout=limit * PATIENCE, check=False)
    assert done.returncode == code, done.stdout[-3000:]
    return None if code == 2 else json.loads(result.read_text()), done.stdout


@contextlib.contextmanager
def running_bench(ports: list[int], *arguments: object) -> Iterator[dict[str, Any]]:
    """It runs during the block. Its JSON is there afterwards."""
    report: dict[str, Any] = {}
    servers = ",".join(f"127.0.0.1:{port}" for port in ports)
    with subprocess.Popen([BENCH, "-s", servers, "--seconds", "600", "--json", "-", *map(str, arguments)],
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as process:
        try:
            yield report
            process.send_signal(signal.SIGINT)
            report |= json.loads(process.communicate(timeout=60 * PATIENCE)[0])
        finally:
            process.kill()


def counts_of_check(report: dict[str, Any]) -> dict[str, int]:
    """Those that are not 0."""
    names = ["lost_writes", "stale_reads", "missing_keys", "unread_keys", "unjudged_keys"]
    found = {name: report["check"][name] for name in names} | {"failed": report["failed"]}
    return {name: count for name, count in found.items() if count}


def version_of(value: bytes) -> int:
    """Of a value that --check has written."""
    return int(value.split(b":")[0])


def commands(*texts: str) -> list[str]:
    return [word for text in texts for word in ("--command", text)]
