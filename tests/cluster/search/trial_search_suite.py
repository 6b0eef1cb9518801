"""redis-py's tests of search, run against Torc. Clone https://github.com/redis/redis-py (passed at 34817ce2)
into the folder that TORC_SUITES names, and give this file to pytest. The tests need numpy.
"""

import os
import pathlib
import re
import subprocess
import sys

import pytest

# Patterns for the names of the tests that cannot pass: see "Differences from Redis" in docs/search.md.
DEPARTURES = {
    "commands that Torc lacks":
        "auto_complete|explain$|spell_?check|dict_operations|test_get$|synupdate|syndump|aliaslist|"
        "TestConfig|TestProfile|hybrid_search",
    "options of FT.CREATE that Torc lacks":
        "index_definition$|test_expire$|skip_initial_scan|chinese|language_field|phonetic|"
        "geoshape|Vamana|int8_type",
    "SUMMARIZE": "summarize$|summarize_disabled_nooffset",
    "reducers that Torc lacks": "aggregations_groupby|aggregations_collect_(?!invalid)",
    "other scorers than BM25STD":
        "test_scores$|test_scorer|aggregations_add_scores|aggregations_hybrid_scoring",
    "Redis lets SLOP reach from one field into the next": "test_client$",
    "Redis replies with a part of the hits at the timeout": "search_query_with_timeout",
    "a search inside MULTI": "search_commands_in_pipeline",
}


@pytest.mark.parametrize("options", ["", "--protocol 2", "--protocol 3 --legacy-responses false"])
def test_redis_pys_own_tests(cluster, options):
    """Also runs the tests that redis-py skips because of the server's version."""
    folder = pathlib.Path(os.environ["TORC_SUITES"]) / "redis-py"
    url = f"redis://127.0.0.1:{cluster[0].port}/0"

    def run(*arguments):
        return subprocess.run(
            [sys.executable, "-m", "pytest", "-q", "--tb=native", "-o", "addopts=",
             "-o", "filterwarnings=ignore", "-p", "no:cacheprovider", "-p", "no:skipping",
             "--redis-url", url, "--redis-mod-url", url, *options.split(), *arguments],
            cwd=folder, env={**os.environ, "PYTHONPATH": str(folder)}, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)

    names = [line for line in run("--collect-only", "tests/test_search.py").stdout.splitlines()
             if "::" in line and not re.search("|".join(DEPARTURES.values()), line)]
    assert len(names) > 60
    done = run(*names)
    assert done.returncode == 0, done.stdout
    print(done.stdout.splitlines()[-1])
