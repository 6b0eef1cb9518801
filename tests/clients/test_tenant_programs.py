"""The recipes of docs/tenants.md, all on one full cluster, beside a flood and while a node dies.

In each round, a program stores 200 sessions or jobs, and more pages than its cache may hold. It fails
unless the sessions and jobs of all rounds are there. Debian has no package of WordPress's plugin."""

import pathlib
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from interpreters import FOLDER, INTERPRETERS
from memory_limit import MEGABYTE
from memory_peak import send
from ring_tool import well
from torc_cluster import PATIENCE, ROOT, pairs, wait_until

RECIPES = (ROOT / "docs" / "tenants.md").read_text().partition("## Recipes")[2].partition("\n## ")[0]
PROGRAMS = ["shared_symfony.php", "shared_laravel.php", "shared_rails.rb", "shared_django.py"]
MEMORY, FOR_KEYS = 128 * MEGABYTE, 32 * MEGABYTE
PAGE = b"x" * 30000


def run_round(node, number):
    for file in PROGRAMS:
        command = [INTERPRETERS[pathlib.Path(file).suffix], FOLDER / "programs" / file, node.port, number]
        done = subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60 * PATIENCE,
                              check=False)
        assert done.returncode == 0, f"{file}: {done.stdout}"


def flood(node, name):
    """Three times what the cluster holds, by an application that has no tenant."""
    for batch in range(3 * (3 * FOR_KEYS // 2) // len(PAGE) // 50):
        send(node, [("SET", f"flood:{name}:{batch}:{i}", PAGE, "EX", 9000) for i in range(50)])


@pytest.mark.failover
def test_the_recipes_lose_no_session_and_no_job(new_cluster):
    # The default policy would spare keys as small as sessions in this flood, even without a tenant.
    cluster = new_cluster(3, ["--memory", MEMORY, "--eviction", "lru"])
    node = cluster[0]
    for each in cluster.nodes:
        each.pin_overhead(MEMORY - FOR_KEYS)
    wait_until(lambda: all(each.ask("FUNCTION", "FLUSH") == b"OK" for each in cluster.nodes))
    for line in re.findall(r"^torc-ring (.*)", RECIPES, re.MULTILINE):
        well(cluster, *line.replace("gb", "mb").split(), "--yes")
    send(node, [("SET", f"unprotected:{i}", "v", "EX", 9000) for i in range(200)])

    with ThreadPoolExecutor(1) as pool:
        flooding = pool.submit(flood, node, "first")
        run_round(node, 0)
        flooding.result()
        flooding = pool.submit(flood, node, "second")
        cluster[2].kill()
        flooding.result()
    wait_until(lambda: cluster[2] not in cluster.primaries().values(), 60)
    flood(node, "third")
    run_round(node, 1)

    assert len(node.ask("KEYS", "unprotected:*")) < 100
    for tenant in map(pairs, node.ask("TORC.TENANT", "LIST")):
        is_cache = tenant[b"evict"] != b"never" and tenant[b"name"] != b"wordpress"
        assert (tenant[b"evictions"] > 0, tenant[b"refusals"]) == (is_cache, 0), tenant
