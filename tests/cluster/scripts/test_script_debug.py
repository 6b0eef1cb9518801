"""A script that its sender believes to run in a debugger changes nothing."""

import pathlib
import subprocess

import pytest

from other_servers import server_program

WRITE = "return redis.call('incr', 'runs')"
REFUSED = "it follows SCRIPT DEBUG"


@pytest.mark.parametrize("option", ["--ldb", "--ldb-sync-mode"])
@pytest.mark.parametrize("tool", ["redis-cli", pytest.param("valkey-cli", marks=pytest.mark.fetches)])
def test_the_dry_run_of_a_tool(cluster, tmp_path, tool, option):
    if tool == "valkey-cli":
        tool = pathlib.Path(server_program("valkey", "9.1")).with_name(tool)
    (tmp_path / "script").write_text(WRITE)
    done = subprocess.run([tool, "-p", str(cluster[0].port), option, "--eval", tmp_path / "script"],
                          input="", capture_output=True, text=True, timeout=60)
    assert cluster[0].ask("GET", "runs") is None
    assert REFUSED in done.stdout


def test_only_the_next_script_of_that_connection_is_refused(cluster):
    with cluster[0].raw() as raw:
        sha = raw.command("SCRIPT", "LOAD", WRITE)
        for script in (("EVAL", WRITE, 1, "runs"), ("EVALSHA", sha, 0), ("FCALL", "any", 0)):
            assert "no debugger" in str(raw.attempt("SCRIPT", "DEBUG", "YES"))
            raw.command("DEL", "runs")
            assert cluster[0].ask("EVAL", WRITE, 0) == 1
            assert REFUSED in str(raw.attempt(*script))
            assert raw.command("EVAL", WRITE, 0) == 2


@pytest.mark.parametrize("words", ["yes lua", "SYNC LUA", "yes other", "yes lua more", "step", "no other"])
def test_every_form_that_is_refused_stops_the_next_script(cluster, words):
    """valkey-cli 9.1 names the engine."""
    with cluster[0].raw() as raw:
        refusal = str(raw.attempt("SCRIPT", "DEBUG", *words.split()))
        assert REFUSED in str(raw.attempt("EVAL", WRITE, 0))
        assert "no debugger" in refusal and raw.command("GET", "runs") is None


def test_its_transaction_is_discarded(cluster):
    with cluster[0].raw() as raw:
        raw.attempt("SCRIPT", "DEBUG", "YES")
        raw.command("MULTI")
        assert REFUSED in str(raw.attempt("EVAL", WRITE, 1, "runs"))
        assert "EXECABORT" in str(raw.attempt("EXEC"))


@pytest.mark.parametrize("command", ["SCRIPT DEBUG NO", "SCRIPT DEBUG no LUA", "RESET"])
def test_a_client_can_take_it_back(cluster, command):
    with cluster[0].raw() as raw:
        raw.attempt("SCRIPT", "DEBUG", "YES")
        raw.command(*command.split())
        assert raw.command("EVAL", WRITE, 0) == 1


def test_a_user_who_may_not_debug_changes_no_keys_either(new_cluster, tmp_path):
    node = new_cluster(1)[0]
    node.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-script")
    (tmp_path / "script").write_text(WRITE)
    done = subprocess.run(["redis-cli", "-p", str(node.port), "--user", "app", "--pass", "secret", "--ldb",
                           "--eval", tmp_path / "script"],
                          input="", capture_output=True, text=True, timeout=60)
    assert node.ask("GET", "runs") is None
    assert REFUSED in done.stdout
    with node.raw() as raw:
        raw.command("AUTH", "app", "secret")
        assert "NOPERM" in str(raw.attempt("SCRIPT", "DEBUG", "NO"))
        assert raw.command("EVAL", WRITE, 0) == 1
