"""torc-ring events and report."""

import json
import re
import stat
import tarfile

import pytest

from ring_tool import REFUSED, USAGE, WELL, address, run, well
from torc_cluster import PATIENCE, SLOT_COUNT, encode, wait_until


def events(cluster, kind=None):
    found = json.loads(well(cluster, "events", "--json"))["events"]
    return [event for event in found if kind in (None, event["event"])]


def messages(cluster, kind=None):
    return [event["message"] for event in events(cluster, kind)]


def files_of(path):
    with tarfile.open(path, "r:gz") as archive:
        return {member.name.removeprefix("torc-report/"): archive.extractfile(member).read().decode()
                for member in archive}


def add_ann(node, rules):
    """A node that has just started may not have the cluster's users yet."""
    wait_until(lambda: node.ask("ACL", "SETUSER", "ann", "on", ">word", *rules.split()) == b"OK")


def short_id(node):
    return node.client().info("torc")["node_id"][:8]


def test_changes_name_their_user_once(new_cluster):
    cluster = new_cluster(3, ["--log-level", "error"])
    add_ann(cluster[0], "~* &* +@all")
    with cluster[1].raw() as ann:
        ann.command("AUTH", "ann", "word")
        who = f"user 'ann' at 127.0.0.1:{ann.socket.getsockname()[1]}"
        assert ann.command("CONFIG", "SET", "slowlog-max-len", 7, "maxclients", 900) == b"OK"
        assert isinstance(ann.attempt("CONFIG", "SET", "maxclients", "many"), Exception)
    first, *others = events(cluster, "setting")
    assert re.fullmatch(r"user 'default' at \S+ has set the user ann", first["message"])
    assert [(event["node"], event["message"]) for event in others] == [
        (address(cluster[1]), f"{who} has set slowlog-max-len to '7'"),
        (address(cluster[1]), f"{who} has set clients-max to '900' at this node")]

    before = len(events(cluster, "ring"))
    assert run(cluster, "weight", address(cluster[2]), "1.5", "--yes", "--watch")[0] == WELL
    wait_until(lambda: all(cluster.info(node)["cluster_ring_changing"] == "0" for node in cluster.nodes))
    asks, *steps = messages(cluster, "ring")[before:]
    assert re.fullmatch(r"user 'default' at \S+ asks for a ring change", asks)
    assert steps == [f"slots begin to move; weight of node {short_id(cluster[2])} ({address(cluster[2])}): "
                     "1 to 1.5", "all slots have moved"]
    lines = well(cluster, "events").splitlines()
    assert re.fullmatch(r"\d{4}-\d\d-\d\d \(UTC\)", lines[0]) and max(map(len, lines)) <= 80


def test_a_frequent_kind_does_not_replace_the_others(new_cluster):
    cluster = new_cluster(1)
    for count in range(1000, 1200):
        assert cluster[0].kept_raw().command("CONFIG", "SET", "maxclients", count) == b"OK"
    assert [int(text.split("'")[3]) for text in messages(cluster, "setting")] == list(range(1072, 1200))
    assert "this node starts" in messages(cluster, "node")[0]


def test_refusals_for_memory_are_one_event(new_cluster):
    cluster = new_cluster(1, ["--memory", "64mb", "--eviction", "none"])
    cluster[0].pin_overhead(63 << 20)
    wait_until(lambda: "OOM" in str(cluster[0].kept_raw().attempt("APPEND", "key", "x" * 100_000)))
    wait_until(lambda: messages(cluster, "memory"))
    (event,) = events(cluster, "memory")
    assert event["level"] == "warning" and "refuses commands for lack of memory" in event["message"]


@pytest.mark.failover
def test_an_outage_is_listed_once_also_if_a_node_learns_of_it_late(new_cluster):
    cluster = new_cluster(3, ["--lease-ms", int(1000 * PATIENCE)])
    paused = cluster[2]
    name = f"node {short_id(paused)} ({address(paused)})"
    before = len(events(cluster))
    paused.pause()
    wait_until(lambda: cluster.info(cluster[0])["cluster_nodes_down"] == "1", 20)
    assert f"note: {address(paused)} does not answer" in well(cluster, "events")
    paused.resume()
    paused.wait_for_log("this node serves again", 20)
    cluster.wait_formed()
    found = events(cluster)[before:]
    assert [(each["level"], each["message"]) for each in found if each["event"] == "node"] == [
        ("warning", f"{name} is down"), ("info", f"{name} is syncing"), ("info", f"{name} is up")]
    assert [(each["node"], each["level"]) for each in found if each["event"] == "lease"] == [
        (address(paused), "warning"), (address(paused), "info")]


@pytest.mark.failover
def test_slots_that_begin_empty_are_listed(new_cluster):
    cluster = new_cluster(2, ["--copies", 1])
    lost = SLOT_COUNT - cluster[0].client().info("torc")["slots_primary"]
    cluster[1].kill_process()
    cluster[1].start().wait_answers()
    wait_until(lambda: all("begin empty" in node.log() for node in cluster.nodes), 30)
    (message,) = messages(cluster, "data")
    assert message.startswith(f"{lost} slots begin empty")


def test_a_report_has_no_password_secret_key_or_value(new_cluster, tmp_path):
    secret = tmp_path / "secret"
    secret.write_text("hush-secret-" + "x" * 40)
    cluster = new_cluster(2, ["--secret-file", secret, "--metrics-prefixes", "hush-metric:"])
    add_ann(cluster[0], ">hush-word ~hush-pattern* &hush-channel +@all")
    assert run(cluster, "group", "add", "jobs", "hush-group:", "--yes")[0] == WELL
    well(cluster, *"tenant set shop --db 0 --prefix hush-tenant: --limit 9mb --yes".split())
    commands = [
        "TORC.LIMIT SET PREFIX hush-limit: 500",
        "CONFIG SET slowlog-log-slower-than 0", "CLIENT SETNAME hush-client",
        "FT.CREATE hush-index PREFIX 1 hush-document: SCHEMA hush-field TEXT",
        "SET hush-group:1 hush-value", "SET hush-metric:1 hush-value",
        "SET hush-big " + "hush" * 50_000, "DEBUG LOG hush-debug"]
    with cluster[0].raw() as raw:
        for command in commands:
            assert raw.command(*command.split()) == b"OK", command
        raw.command("EVAL", "redis.log(redis.LOG_WARNING, KEYS[1] .. ' hush-script')", 1, "hush-key")
        assert "HUSHCODE" in str(raw.attempt("EVAL", "return redis.error_reply(ARGV[1])", 0, "HUSHCODE x"))
        for wrong in ("AUTH hush-name hush-guess", "hush-command hush-argument", "CONFIG SET hush-option 1",
                      "CONFIG SET masterauth hush-auth"):
            assert isinstance(raw.attempt(*wrong.split()), Exception)
        raw.send(encode("GET", "hush-metric:1") * 3000)  # a hot key
        assert {raw.reply() for _ in range(3000)} == {b"hush-value"}
    cluster.settle()
    assert "hush-script" in cluster[0].log() + cluster[1].log()
    assert b'prefix="hush-metric:"' in cluster[0].ask("INFO", "metrics")
    assert cluster[0].ask("CONFIG", "SET", "requirepass", "hush-default") == b"OK"

    path = tmp_path / "report.tar.gz"
    well(cluster, "report", path, "--password", "hush-default")
    files = files_of(path)
    for name, text in files.items():
        assert [line for line in text.splitlines()
                if "hush" in line.lower() or b"hush".hex() in line] == [], name
    assert all(kept in "".join(files.values())
               for kept in ("errorstat_WRONGPASS:count=", 'redis_errors_total{err="WRONGPASS"}'))
    folders = {name.partition("/")[0] for name in files if "/" in name}
    assert len(folders) == 2 and files.keys() == {
        "versions.txt", "view.txt", "events.txt", "missing.txt",
        *(f"{folder}/{part}.txt" for folder in folders
          for part in ("info", "cluster-info", "options", "metrics", "log"))}
    for folder in folders:
        assert f"node_id:{folder}" in files[f"{folder}/info.txt"] and folder in files["versions.txt"]
        assert "\nsecret-mode require\n" in files[f"{folder}/options.txt"]
        assert "\ntorc_ready 1\n" in files[f"{folder}/metrics.txt"]
        assert "ready: clients on port" in files[f"{folder}/log.txt"]
    assert "script: (a user's text is left out)" in "".join(files.values())
    assert files["view.txt"].count(" up ") == 2 and files["missing.txt"] == ""
    listed = " ".join(files["events.txt"].split())
    assert "has set a rate limit" in listed and "has set the tenant shop" in listed
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_a_report_overwrites_a_file_only_if_it_is_told_to(cluster, tmp_path):
    path = tmp_path / "report.tar.gz"
    path.write_text("mine")
    code, _, err = run(cluster, "report", path)
    assert (code, path.read_text()) == (REFUSED, "mine") and "--replace" in err
    well(cluster, "report", path, "--replace")
    assert "view.txt" in files_of(path)
    for words in ["report"], ["report", "-"], ["report", path, "--json"], ["events", "more"]:
        assert run(cluster, *words)[0] == USAGE


def test_a_report_has_ipv6_addresses_in_brackets(new_cluster, tmp_path):
    cluster = new_cluster(1, ["--bind", "::1 127.0.0.1", "--announce", "::1"])
    well(cluster, "report", tmp_path / "report.tar.gz")
    files = files_of(tmp_path / "report.tar.gz")
    for name in "view.txt", "versions.txt", "events.txt":
        assert f"[::1]:{cluster[0].port}" in files[name], name


def test_a_user_of_some_keys_gets_no_events_log_or_metrics(new_cluster):
    cluster = new_cluster(1)
    add_ann(cluster[0], "~ann:* +@all")
    with cluster[0].raw() as ann:
        ann.command("AUTH", "ann", "word")
        for section in "events", "log", "metrics":
            assert "NOPERM" in str(ann.attempt("INFO", section))
            assert f"# {section.title()}".encode() not in ann.command("INFO", "everything", section)
            assert "not allowed" in str(cluster[0].ask("EVAL", f"return redis.call('INFO', '{section}')", 0))
    code, out, err = run(cluster, "events", "--user", "ann", "--password", "word")
    assert (code, out) == (REFUSED, "") and "%R~*" in err
