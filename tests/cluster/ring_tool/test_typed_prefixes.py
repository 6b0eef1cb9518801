"""Prefixes of tenants and key groups are literal. A pattern gets a warning with the right command, any byte
can be typed, and what is printed can be pasted."""

import json
import re
import shlex

import pytest

from persisted import ok
from ring_tool import USAGE, WELL, run, well
from torc_cluster import Cluster, pairs, wait_until


@pytest.fixture(scope="module")
def one():
    with Cluster(1, []) as cluster:
        wait_until(lambda: cluster[0].ask("FUNCTION", "FLUSH") == b"OK")
        yield cluster


def prefixes(cluster, command="TORC.TENANT"):
    return [prefix for each in ok(cluster[0], command, "LIST") for prefix in pairs(each)[b"prefixes"]]


def change(cluster, words):
    """Returns the warnings."""
    code, _, err = run(cluster, *shlex.split(words), "--yes")
    assert code == WELL, err
    return err


def meant(warning):
    return re.search(r"warning: .*NO KEY.* You probably mean: (?:torc-ring -s \S+ )?(.*)", warning)[1]


@pytest.mark.parametrize("typed, expected", [
    (["session:*"], [b"session:"]), ([r"\xac\xed"], [b"\xac\xed"]),
    ([r"\xac\xed\x00\x05t??", "it's"], [b"it's", b"\xac\xed\x00\x05t"]),
    (["user:*:cart", "user:*:name"], [b"user:"])])
def test_a_pattern_stays_literal_and_the_warning_has_the_right_command(one, typed, expected):
    words = shlex.join(f"--prefix={prefix}" for prefix in typed)
    warning = change(one, f"tenant set s {words} --evict never --limit 1mb --json")
    assert prefixes(one) == [prefix.encode() for prefix in typed]
    assert change(one, meant(warning)) == ""
    assert prefixes(one) == expected
    assert "tenant 's'" in str(one[0].ask("SET", expected[-1] + b"1", "x" * 2_000_000))


def test_which_prefixes_get_a_warning_or_a_refusal(one):
    assert change(one, r"tenant set s --prefix '/page?id=' --prefix 'App\Models' --prefix 'a[1]\x4'") == ""
    assert "only --db for all keys" in change(one, "tenant set s --prefix '*'")
    assert change(one, r"tenant set s --prefix 'a\x00\x2a' --escaped") == ""
    assert json.loads(well(one, "tenant", "list", "--json"))["tenants"][0]["prefixes"] == ["a\0*"]
    assert run(one, "tenant", "set", "s", "--escaped", "--prefix", r"\xff" * 129, "--yes")[0] == USAGE
    assert run(one, "tenant", "list", "--escaped")[0] == USAGE


@pytest.mark.parametrize("stored", [[b"s:"], [rb"\xac", b"it's *"], [rb"\xac", b"\xac"],
                                    [bytes(range(128)), bytes(range(128, 256))]])
def test_the_list_of_tenants_can_be_pasted(one, stored):
    ok(one[0], "TORC.TENANT", "SET", "s", "DB", 1, *(word for each in stored for word in ("PREFIX", each)))
    shown = well(one, "tenant", "list").splitlines()[1].split(maxsplit=7)[7]
    code, out, _ = run(one, "tenant", "set", "s", *shlex.split(shown), "--yes")
    assert code == WELL and "like this already" in out


def test_groups_warn_too_and_their_list_can_be_pasted(one):
    warning = change(one, r"group add g 'bull:*' '\x2da' '" + r"\xac" * 16 + "' --keep")
    assert b"bull:*" in prefixes(one, "TORC.GROUP") and "group remove" in warning
    change(one, "group remove g")
    assert change(one, meant(warning)) == ""
    assert prefixes(one, "TORC.GROUP") == [b"-a", b"bull:", b"\xac" * 16]
    shown = well(one, "group", "list").split(" yes ")[1]
    assert "Nothing to do" in well(one, "group", "add", "g", *shlex.split(shown), "--keep", "--yes")


@pytest.mark.parametrize("command, line", [
    ("TORC.TENANT", r"tenant s --prefix s:* PREFIX \xac\xed --evict never --limit 1mb"),
    ("TORC.GROUP", r"group g s:* \xac\xed --keep")], ids=["tenant", "group"])
def test_a_config_file_gets_the_right_line(new_cluster, tmp_path, command, line):
    path = tmp_path / "torc.conf"
    path.write_text(line)
    wrong = new_cluster(1, ["--config", path])
    wait_until(lambda: prefixes(wrong, command) == [rb"\xac\xed", b"s:*"])
    path.write_text(meant(wrong[0].log()))
    right = new_cluster(1, ["--config", path])
    wait_until(lambda: prefixes(right, command) == [b"s:", b"\xac\xed"])
    assert "NO KEY" not in right[0].log()
