"""One table of requests, in every form, in one slot and in two, and in each state that refuses writes.
Replies and keys are the same in one slot and in two, and equal those of a server that has the state."""

import contextlib
import itertools
import json
import pathlib
import resource
import shutil
from collections import Counter

import pytest

import node_figures
from disks import SmallDisk
from filling import fill, numbered
from memory_limit import MEGABYTE
from multi_exec import exchange
from other_servers import server_program, serving
from persisted import info, ok, persisting
from placement import keys_of, led_by
from torc_cluster import encode, key_for, parse_info, wait_until

# `count` and `other` are in the first slot. `queue` and `mark` are in the second, and belong to the tenant.
JOB = "j" * 1000
REQUESTS = {
    "reads": ["GET count", "LLEN queue"],
    "adds": [f"RPUSH queue {JOB * 8}", "INCR count"],
    "copies": ["COPY count mark"],
    "deletes": ["DEL count", "LPOP queue"],
    "reads, adds": ["GET count", "RPUSH queue job"],
    "counts, adds": ["INCR count", "RPUSH queue job"],
    "deletes, adds": ["DEL count", "RPUSH queue job"],
    "pops, marks": ["LPOP queue", "SET mark 1", "INCR count"],
    "counts, pops, marks": ["INCR count", "LPOP queue", "SET mark 1"],
}
BODY = """local replies = {}
for i, words in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.%s(unpack(words)) end
return replies"""
CALL, PCALL = BODY % "call", BODY % "pcall"
LIBRARY = f"#!lua name=library\nredis.register_function('run', function(KEYS, ARGV) {CALL} end)"


def in_multi(*commands):
    return [("MULTI",), *commands, ("EXEC",)]


def forms(commands, keys):
    """What the client sends, for each form."""
    declared = (3, keys["count"], keys["queue"], keys["mark"], json.dumps(commands))
    undeclared = (1, keys["count"], json.dumps(commands))
    return {
        "plain": commands,
        "MULTI": in_multi(*commands),
        "script": [("EVAL", CALL, *declared)],
        "script, undeclared": [("EVAL", CALL, *undeclared)],
        "pcall": [("EVAL", PCALL, *declared)],
        "#!lua": [("EVAL", "#!lua\n" + CALL, *declared)],
        "#!lua, undeclared": [("EVAL", "#!lua\n" + CALL, *undeclared)],
        "allow-oom": [("EVAL", "#!lua flags=allow-oom\n" + CALL, *declared)],
        "function": [("FCALL", "run", *declared)],
        "script in MULTI": in_multi(("EVAL", CALL, *declared)),
        "pcall in MULTI": in_multi(("EVAL", PCALL, *declared)),
        "function in MULTI": in_multi(("FCALL", "run", *declared)),
        "script after DEL in MULTI": in_multi(("DEL", keys["other"]), ("EVAL", CALL, *declared)),
    }


FORMS = list(forms([], dict.fromkeys(("count", "other", "queue", "mark"), "")))


class Table:
    """Each case has keys of its own, since nothing can be written once the state holds."""

    def __init__(self, raw, first_tag, second_tag):
        self.raw = raw
        self.keys = {}
        for number, case in enumerate(itertools.product(REQUESTS, FORMS)):
            name = f"{number}:{first_tag}:{second_tag}"
            self.keys[case] = {"count": f"count{{{first_tag}}}{name}", "other": f"other{{{first_tag}}}{name}",
                               "queue": f"job:queue{{{second_tag}}}{name}",
                               "mark": f"job:mark{{{second_tag}}}{name}"}
        commands = [words for keys in self.keys.values() for words in (
            ("SET", keys["count"], 1), ("SET", keys["other"], 1), ("RPUSH", keys["queue"], JOB, JOB))]
        assert set(exchange(raw, commands)) == {b"OK", 2}
        wait_until(lambda: raw.attempt("FUNCTION", "LOAD", "REPLACE", LIBRARY) == b"library")

    def run(self):
        """For each case: the replies, and what the keys are afterwards."""
        return {case: self.run_case(*case) for case in self.keys}

    def run_case(self, request, form):
        keys = self.keys[request, form]
        commands = [[keys.get(word, word) for word in command.split()] for command in REQUESTS[request]]
        replies = exchange(self.raw, forms(commands, keys)[form])
        left = exchange(self.raw, [("GET", keys["count"]), ("EXISTS", keys["other"]), ("LLEN", keys["queue"]),
                                   ("EXISTS", keys["mark"])])
        return errors_as(str, replies if form == "plain" else replies[-1]), left


UNCHANGED = [b"1", 1, 2, 0]


def errors_as(convert, reply):
    if isinstance(reply, (list, tuple)):
        return [errors_as(convert, each) for each in reply]
    return convert(str(reply)) if isinstance(reply, (Exception, str)) else reply


def codes(results):
    """Torc words some errors in its own way."""
    return {case: errors_as(lambda error: error.split()[0], result) for case, result in results.items()}


def assert_equal(ours, theirs):
    different = [f"{case}:\n  {ours[case]}\n  {theirs[case]}".replace(JOB, "JOB")
                 for case in ours if ours[case] != theirs[case]]
    assert not different, "\n".join(different)


@contextlib.contextmanager
def two_tables(cluster):
    """In one slot, and in two. The second slot is at the last node."""
    first, second = keys_of(cluster, cluster[0], cluster[-1])
    with cluster[0].raw(limit=30) as raw:
        yield Table(raw, second, second), Table(raw, first, second)


def run_both(tables):
    in_one_slot, in_two = (table.run() for table in tables)
    assert_equal(in_two, in_one_slot)
    return in_one_slot


def await_error(node, text, key="probe"):
    wait_until(lambda: text in str(node.ask("SET", key, 1)), 10, what=f"writes get {text}")


@pytest.fixture(params=["redis", pytest.param("valkey", marks=pytest.mark.fetches)])
def server(request):
    version = ("valkey", "9.1") if request.param == "valkey" else ()
    with serving(server_program(*version)) as raw:
        yield Table(raw, "first", "second")


def test_a_full_node(new_cluster, server):
    cluster = new_cluster(2, ["--memory", 64 * MEGABYTE, "--eviction", "none"])
    for node in cluster.nodes:
        node.pin_overhead(32 * MEGABYTE)
    with two_tables(cluster) as tables:
        fill(cluster[0], numbered("filler:", 1200), JOB * 10)
        for node, key in zip(cluster.nodes, keys_of(cluster, *cluster.nodes)):
            node.pin_overhead(56 * MEGABYTE)
            await_error(node, "OOM", key)
        server.raw.command("CONFIG", "SET", "maxmemory", 1)
        assert_equal(codes(run_both(tables)), codes(server.run()))


def test_too_few_replicas(new_cluster, server):
    cluster = new_cluster(2)
    with two_tables(cluster) as tables:
        for raw in (server.raw, tables[0].raw):
            raw.command("CONFIG", "SET", "min-replicas-to-write", 2)
        assert_equal(codes(run_both(tables)), codes(server.run()))


@contextlib.contextmanager
def failed_disk(cluster, node):
    """Only small files of the node can grow, such as its state file. The write that meets the failure gets
    no reply, and holds up the replies of its slot."""
    *_, first_write, probe = keys_of(cluster, *[node] * 4)
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (64 * 1024, resource.RLIM_INFINITY))
    try:
        with node.raw() as raw:
            raw.send(encode("SET", first_write, JOB * 100))
            wait_until(lambda: info(node)["disk_failing"] == "1")
            await_error(node, "cannot write to its disk", probe)
            yield
    finally:
        resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (resource.RLIM_INFINITY,) * 2)
        wait_until(lambda: info(node)["disk_failing"] == "0", 30)


def test_a_failed_disk(new_cluster, server):
    cluster = persisting(new_cluster, 1, "always")
    with two_tables(cluster) as tables, failed_disk(cluster, cluster[0]):
        shutil.rmtree(pathlib.Path(server.raw.command("CONFIG", "GET", "dir")[1].decode()))
        exchange(server.raw, [("CONFIG", "SET", "save", "9000 1"), ("BGSAVE",)])
        wait_until(lambda: "MISCONF" in str(server.raw.attempt("SET", "probe", 1)))
        expected = codes(server.run())
        server.raw.command("CONFIG", "SET", "save", "")  # or it would refuse to stop
        assert_equal(codes(run_both(tables)), expected)


def test_a_failed_disk_that_the_coordinator_does_not_know_of(new_cluster):
    cluster = persisting(new_cluster, 2, "always", "--copies", 1)
    with two_tables(cluster) as tables, failed_disk(cluster, cluster[1]):
        in_one_slot, in_two = (table.run() for table in tables)
    # The healthy slot takes a write of its own, and nobody asks the other one about a read.
    cases = [(request, form) for request, form in in_two if request != "reads" and form != "plain"]
    assert_equal({case: in_two[case] for case in cases}, in_one_slot)


def test_a_failed_disk_is_not_asked_to_log_the_refusal_of_a_script(new_cluster):
    """A forwarded request has an ID, and so has one of libtorc. The slot of the first key keeps the reply."""
    cluster = persisting(new_cluster, 2, "always", "--copies", 1)
    healthy, failing = cluster.nodes
    other, *_, first = keys_of(cluster, healthy, *[failing] * 5)
    script = "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])"
    once = ("TORC.ONCE", "5" * 32, 1, 1, 0, "EVAL", script, 2, first, other)
    with failed_disk(cluster, failing), healthy.raw(limit=30) as raw:
        assert str(raw.attempt("EVAL", script, 2, first, other)).startswith("MISCONF")
        assert str(raw.attempt(*once)).startswith("MISCONF")
        assert raw.attempt("GET", first) is None
    wait_until(lambda: healthy.ask(*once) == 1, 10, what="the retry is executed")


def read_and_write(read, written):
    """Requests whose first key is only read. Each sets the other key, which must not exist, to its value."""
    script = "return redis.call('SET', KEYS[2], redis.call('GET', KEYS[1]))"
    return [in_multi(("GET", read), ("SET", written, 1)), [("COPY", read, written)],
            [("EVAL", script, 2, read, written)], [("EVAL", "#!lua\n" + script, 2, read, written)]]


def test_a_failed_disk_refuses_to_store_the_decision_of_a_transaction(new_cluster):
    """Otherwise the client would wait for UNCERTAIN, and the other slot would stay locked."""
    cluster = persisting(new_cluster, 2, "always", "--copies", 1)
    healthy, failing = cluster.nodes
    written, *_, read = keys_of(cluster, healthy, *[failing] * 5)
    ok(healthy, "SET", read, 1)
    with failed_disk(cluster, failing), healthy.raw(limit=30) as raw:
        for commands in read_and_write(read, written):
            assert "MISCONF" in str(exchange(raw, commands)[-1]), commands
            assert raw.attempt("GET", written) is None


@pytest.fixture
def small_disk(tmp_path):
    disk = SmallDisk(tmp_path / "disk", "64m")
    yield disk
    disk.remove()


def test_a_full_disk_takes_only_deletions(small_disk, new_cluster):
    cluster = persisting(new_cluster, 1, "always", "--data-dir", small_disk.folder)
    with two_tables(cluster) as tables:
        small_disk.fill()
        await_error(cluster[0], "or delete keys")
        results, in_two = (table.run() for table in tables)
    # Over two slots, a script learns of the full disk only from a slot to which it adds data.
    for form in ("#!lua", "function", "function in MULTI"):
        for request in ("reads", "deletes"):
            assert "MISCONF" in results.pop((request, form))[0]
            assert "MISCONF" not in in_two.pop((request, form))[0]
    assert_equal(in_two, results)
    results = codes(results)
    for form in ("MULTI", "script", "pcall", "allow-oom"):
        assert results["deletes", form] == [[1, JOB.encode()], [None, 1, 1, 0]]
    for form in ("script", "pcall", "allow-oom"):
        assert results["pops, marks", form] == ["MISCONF", UNCHANGED]


def test_a_full_disk_stores_the_decision_of_a_transaction_that_only_reads_its_keys(small_disk, new_cluster):
    cluster = persisting(new_cluster, 1, "always", "--copies", 1, room=2)
    healthy, full = cluster[0], cluster.add("--data-dir", small_disk.folder)
    cluster.wait_formed()
    written, read = keys_of(cluster, healthy, full)
    ok(healthy, "SET", read, 1)
    small_disk.fill()
    await_error(full, "or delete keys", led_by(cluster, full, "probe"))
    with healthy.raw(limit=30) as raw:
        for commands in read_and_write(read, written):
            reply = exchange(raw, commands)[-1]
            assert raw.command("GETDEL", written) == b"1", reply
        assert "MISCONF" in exchange(raw, in_multi(("INCR", read), ("SET", written, 1)))[-1]
        assert raw.command("MGET", read, written) == [b"1", None]


def set_tenant(cluster, limit):
    words = ("TORC.TENANT", "SET", "jobs", "PREFIX", "job:", "EVICT", "never", "LIMIT", limit, "FORCE")
    wait_until(lambda: cluster[0].ask(*words) == b"OK")


def fill_tenant(cluster):
    ok(cluster[0], "SET", "job:filler", JOB * 200)
    set_tenant(cluster, "64kb")
    for node in cluster.nodes:
        await_error(node, "tenant 'jobs'", led_by(cluster, node, "job:probe"))


def test_a_full_tenant(new_cluster):
    cluster = new_cluster(2)
    with two_tables(cluster) as tables:
        fill_tenant(cluster)
        results = run_both(tables)
    refusal = "OOM command not allowed when used memory > the limit of the tenant 'jobs'."
    aborted = "EXECABORT Transaction discarded because of: " + refusal
    for form in set(FORMS) - {"plain", "allow-oom"}:
        assert results["counts, adds", form] == (aborted if "MULTI" in form else refusal, UNCHANGED), form
    assert results["counts, adds", "allow-oom"] == ([2, 3], [b"2", 1, 3, 0])
    for form in ("script", "script, undeclared", "pcall", "#!lua, undeclared"):
        assert results["counts, pops, marks", form] == ([2, JOB.encode(), b"OK"], [b"2", 1, 1, 1]), form
        assert results["deletes, adds", form] == ([1, 3], [None, 1, 3, 0]), form
    # Before the script has written, the refusal is an ordinary error.
    assert results["adds", "pcall"] == ([refusal, 2], [b"2", 1, 2, 0])


@pytest.mark.parametrize("pop", ["'RPOPLPUSH', KEYS[2], KEYS[3]",
                                 "'LMOVE', KEYS[2], KEYS[3], 'LEFT', 'LEFT'"])
def test_a_script_that_counts_can_move_jobs_out_of_a_full_queue(new_cluster, pop):
    cluster = new_cluster(1, ["--threads", 1])
    node = cluster[0]
    ok(node, "RPUSH", "job:queue{a}", *["job"] * 4)
    ok(node, "RPUSH", "free{a}", "job")
    fill_tenant(cluster)
    script = f"""redis.call('INCR', KEYS[1])
        local job = redis.call({pop})
        redis.call('HSET', KEYS[4], job, 'taken')
        return job"""
    for count, active in itertools.product(("count{a}", "count{b}"), ("job:active{a}", "active{a}")):
        assert ok(node, "EVAL", script, 4, count, "job:queue{a}", active, "job:marks{a}") == b"job"
    assert ok(node, "LLEN", "job:queue{a}") == 0
    for count in ("count{a}", "count{b}"):  # a move into the tenant adds data
        reply = node.ask("EVAL", script, 4, count, "free{a}", "job:queue{a}", "marks{a}")
        assert "tenant 'jobs'" in str(reply)
        assert ok(node, "GET", count) == b"2"


def errors_counted(cluster, commands):
    """The sums over all nodes."""
    node_figures.reset(cluster)
    with cluster[0].raw(limit=30) as raw:
        exchange(raw, commands)
    return sum((Counter(node_figures.errors(node)) for node in cluster.nodes), Counter())


def counting_requests(count, queue):
    script = ("EVAL", "redis.call('INCR', KEYS[1]) redis.call('RPUSH', KEYS[2], 1)", 2, count, queue)
    return [[script], in_multi(script), in_multi(("INCR", count), ("RPUSH", queue, 1)),
            [("MSETNX", count, 1, queue, 1)]]


def test_the_refusal_of_a_tenant_counts_as_one_error(new_cluster):
    """The alert on refused writes reads that counter."""
    cluster = new_cluster(2)
    fill_tenant(cluster)
    here, there = keys_of(cluster, *cluster.nodes)
    for tag in (here, there):
        for commands in counting_requests(f"count{{{tag}}}", f"job:queue{{{there}}}"):
            assert errors_counted(cluster, commands) == {"OOM": 1}, commands


def test_the_refusal_of_a_step_counts_as_in_one_slot(new_cluster):
    cluster = persisting(new_cluster, 2, "always", "--copies", 1)
    here, *_, there = keys_of(cluster, cluster[0], *[cluster[1]] * 5)
    with failed_disk(cluster, cluster[1]):
        in_one_slot, in_two = ([errors_counted(cluster, commands)
                                for commands in counting_requests(f"count{{{tag}}}", f"queue{{{there}}}")]
                               for tag in (there, here))
    assert in_two == in_one_slot and all(in_two)


def test_a_refusal_that_follows_from_a_wrong_guess_is_not_final(new_cluster):
    cluster = new_cluster(1, ["--threads", 1])
    node = cluster[0]
    fill_tenant(cluster)
    script = """redis.call('INCR', KEYS[1])
        if redis.call('GET', KEYS[2]) == 'open' then redis.call('RPUSH', KEYS[3], 1) return 'pushed' end
        return 'closed'"""
    ok(node, "MSET", "gate", "open", "text", "no number")
    for _ in range(10):
        assert ok(node, "EVAL", script, 3, "count", "gate", "free") == b"pushed"
    assert "tenant 'jobs'" in str(node.ask("EVAL", script, 3, "count", "gate", "job:queue"))
    ok(node, "SET", "gate", "shut")
    assert ok(node, "EVAL", script, 3, "count", "gate", "job:queue") == b"closed"
    assert ok(node, "GET", "count") == b"11"
    # A script does not wait for a reply that it ignores. Here that reply is an error, which ends the script.
    script = "redis.call('INCR', KEYS[1]) return redis.call('RPUSH', KEYS[2], 1)"
    assert "not an integer" in str(node.ask("EVAL", script, 2, "text", "job:queue"))


@pytest.mark.parametrize("limit", ["64mb", "64kb"])
def test_a_tenant_is_charged_what_a_census_then_finds(new_cluster, limit):
    def size_of(name):
        shown = parse_info(node.ask("INFO", "tenants"))[f"tenant_{name}"]
        return int(dict(field.split("=") for field in shown.split(","))["bytes"])

    def steps_of_the_job():
        shown = parse_info(node.ask("INFO", "jobs"))["job_tenants"]
        return int(dict(field.split("=") for field in shown.split(","))["calls"])

    cluster = new_cluster(1, ["--threads", 1, "--busy-reply-threshold", 1])
    node = cluster[0]
    first_key = key_for(lambda slot: slot == 0, "first")
    ok(node, "SET", first_key, 1)
    with two_tables(cluster) as tables, node.raw() as holder:
        set_tenant(cluster, limit)
        before = wait_until(lambda: size_of("jobs"))
        # No census gets past a slot that a script holds. Only a census can find a new tenant's key.
        holder.send(encode("EVAL_RO", "while true do end", 1, first_key))
        wait_until(lambda: "BUSY" in str(node.ask("GET", first_key)))
        ok(node, "TORC.TENANT", "SET", "witness", "PREFIX", "first")
        run_both(tables)
        # A thread posts its latest charges at the next step of its job: see node/tenants/README.md.
        steps = steps_of_the_job()
        wait_until(lambda: steps_of_the_job() > steps)
        charged = size_of("jobs")
        assert size_of("witness") == 0 and abs(charged - before) > before / 20
        ok(node, "SCRIPT", "KILL")
        wait_until(lambda: size_of("witness") > 0)
    assert charged == pytest.approx(size_of("jobs"), rel=0.01)
