"""Other projects' tests of JSON, run against Torc. Clone these repositories into one folder, name that folder
in TORC_SUITES, and give this file to pytest:

    https://github.com/nst/JSONTestSuite                                   passed at 1ef36fa
    https://github.com/jsonpath-standard/jsonpath-compliance-test-suite    passed at 7be7c1f
    https://github.com/redis/redis-py                                      passed at 34817ce2
"""

import json
import os
import pathlib
import subprocess
import sys

import pytest

from json_paths import equal

# The cases in which Torc follows Redis and not RFC 9535: see "Paths" in docs/json.md.
DEPARTURES = {
    "non-singular": "a comparison holds if any match satisfies it",
    "name shorthand, number": "a name may begin with a digit",
    "exact - 1": "a slice may have numbers of 64 bits",
    "exact + 1": "a slice may have numbers of 64 bits",
    "exact index": "an index may have 64 bits",
}
WITHOUT_A_MATCH = {  # a comparison is false there
    "$[?@.absent==@.list[9]]", "$[?@.a!=null]", "$[?@.a == @.b]", "$[?@.a == length(@.b)]",
    "$.values[?length(@.a) == value($..c)]"}


@pytest.fixture
def suites():
    return pathlib.Path(os.environ["TORC_SUITES"])


def test_valid_texts_come_back_and_invalid_texts_are_refused(cluster, suites):
    """A file's first letter says whether a parser must accept it (y), must refuse it (n), or may choose."""
    files = sorted((suites / "JSONTestSuite" / "test_parsing").iterdir())
    assert len(files) > 300
    with cluster[0].raw() as raw:
        for file in files:
            reply = raw.attempt("JSON.SET", "text", "$", file.read_bytes())
            if isinstance(reply, Exception):
                assert not file.name.startswith("y") and " column " in str(reply), (file.name, reply)
            else:
                assert not file.name.startswith("n"), file.name
                stored = json.loads(raw.command("JSON.GET", "text"))
                assert file.name.startswith("i") or equal(stored, json.loads(file.read_bytes())), file.name


def test_paths_match_as_the_rfc_says(cluster, suites):
    cases = json.loads((suites / "jsonpath-compliance-test-suite" / "cts.json").read_bytes())["tests"]
    assert len(cases) > 700
    failed = []
    with cluster[0].raw() as raw:
        for case in cases:
            assert raw.command("JSON.SET", "case", "$", json.dumps(case.get("document", []))) == b"OK"
            reply = raw.attempt("JSON.GET", "case", case["selector"].encode(errors="surrogatepass"))
            if case.get("invalid_selector"):
                passes = isinstance(reply, Exception) or any(name in case["name"] for name in DEPARTURES)
            else:
                results = case.get("results", [case.get("result")])
                passes = isinstance(reply, bytes) and (case["selector"] in WITHOUT_A_MATCH or
                                                       any(equal(json.loads(reply), one) for one in results))
            if not passes:
                failed.append((case["name"], case["selector"], reply))
    assert not failed


@pytest.mark.parametrize("legacy_responses", ["true", "false"])
@pytest.mark.parametrize("protocol", ["2", "3"])
def test_redis_pys_own_tests(cluster, suites, protocol, legacy_responses):
    """Also runs the tests that redis-py skips because of the server's version."""
    folder, url = suites / "redis-py", f"redis://127.0.0.1:{cluster[0].port}/0"
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "--tb=short", "-o", "addopts=", "-o", "filterwarnings=ignore",
         "-p", "no:cacheprovider", "-p", "no:skipping", "tests/test_json.py", "--redis-url", url,
         "--redis-mod-url", url, "--protocol", protocol, "--legacy-responses", legacy_responses],
        cwd=folder, env={**os.environ, "PYTHONPATH": str(folder)}, stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stdout
