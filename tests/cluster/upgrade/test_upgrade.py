"""The nodes, the tools and libtorc of this build work together with those of the last release, so that a
cluster can be upgraded one node at a time. test_upgrade_features.py tries each feature at every step.

TORC_SOAK_SECONDS=N makes the random faults go on for N seconds, in a rolling upgrade at each step.
TORC_SEED=N repeats the choice:

    TORC_SOAK_SECONDS=600 /usr/bin/python3 -m pytest -q tests/cluster/upgrade/test_upgrade.py -k random
"""

import functools
import itertools
import json
import shutil
import subprocess

import pytest

from fault_rounds import SERVED_SECONDS, Rounds
from history import History, endpoints
from libtorc import Writer
from random_hashes import HashCommands
from random_lists import ListCommands
from random_sets import SetCommands
from random_zsets import SortedSetCommands
from recovery import epoch, fast_arguments, wait_recovered
from released import NEW
from ring_tool import address
from seeds import SEED, generator
from torc_cluster import PATIENCE, ROOT, encode, key_for, slot_of, wait_until
from tracking_client import resp3
from upgrade_clients import EXIT_SECONDS, Clients, explained
from waiters import Waiters, all_waiting

ROUNDS = 9  # of random faults
ROUNDS_PER_STEP = 2  # of a rolling upgrade
COMMANDS = 150  # random ones of each type, for each pair of a primary and a replica
# A node that has restarted gets its lease within this time, which must grow with the leases.
PATIENT = ["--proxy-timeout-ms", int(5000 * PATIENCE)]


def fill_big(client):
    """Writes values that nodes send to each other in parts."""
    numbers = range(5000)
    client.hset("big:hash", mapping={number: number for number in numbers})
    client.sadd("big:set", *numbers)
    client.zadd("big:zset", {number: number for number in numbers})
    client.rpush("big:list", *numbers)
    client.set("big:string", "x" * 800_000)
    for kind in ("hash", "set", "zset", "list", "string"):
        client.expire(f"big:{kind}", 3600)


def big_contents(client):
    keys = sorted(client.scan_iter("big:*"))
    return [client.hgetall("big:hash"), client.smembers("big:set"),
            client.zrange("big:zset", 0, -1, withscores=True), client.lrange("big:list", 0, -1),
            client.get("big:string"), [client.execute_command("PEXPIRETIME", key) for key in keys]]


def expect_tools_work(programs, node, folder):
    programs.run_ring(node, "status")
    programs.run_ring(node, "slots", "some key")
    programs.run_ring(node, "plan", "weight", f"127.0.0.1:{node.port}", 2)
    programs.run_ring(node, "check")
    for mode in ("any", "direct"):
        file = folder / f"{programs.name}-{mode}.json"
        programs.run_bench(node, "--mode", mode, "--clients", 8, "--keys", 1000, "--seconds", 0.5,
                           "--json", file)
        report = json.loads(file.read_text())
        assert report["operations"] > 0 and report["failed"] == 0, report


@pytest.mark.failover
@pytest.mark.upgrade
def test_nodes_are_replaced_one_by_one_under_load(new_cluster, old, tmp_path):
    """No acknowledged write is lost, and clients only lose their connections to the node that stops.
    The new tools work with the released cluster, and the released tools with the new one."""
    cluster = new_cluster(3, fast_arguments(lease_ms=2000) + PATIENT, program=old.node)
    fill_big(cluster[0].client())
    written = big_contents(cluster[0].client())
    expect_tools_work(NEW, cluster[0], tmp_path)
    with Clients(cluster, old, SEED) as clients:
        clients.wait_recovered()
        for node in cluster.nodes:
            clients.replace(node, NEW)
            assert big_contents(node.client()) == written
    clients.check()
    cluster[0].wait_for_log(f"the feature level has risen from {old.level} to", 30)
    expect_tools_work(old, cluster[0], tmp_path)


@pytest.fixture
def mixed(new_cluster, old):
    """Three nodes: a released one, a new one that joined it, and a released one that joined both."""
    cluster = new_cluster(1, fast_arguments() + PATIENT, room=3, program=old.node)
    with explained(cluster):
        for programs in (NEW, old):
            cluster.program = programs.node
            cluster.add()
        cluster.wait_formed()
    return cluster


def tags_by_holders(cluster):
    """(primary, replica) -> a hash tag of a slot that they hold."""
    shown = NEW.run_ring(cluster[0], "slots", "--json", *(f"tag{number}" for number in range(100)))
    return {(slot["primary"]["port"], slot["replicas"][0]["port"]): slot["key"].encode()
            for slot in json.loads(shown)}


def test_every_change_is_copied_to_the_other_version(mixed, old):
    """After random commands for values of every type, between all primaries and replicas, both versions
    of `torc-ring check` find equal copies."""
    tags = tags_by_holders(mixed)
    assert len(tags) == 6, tags  # of three nodes
    with mixed[0].raw() as connection:
        for tag in tags.values():
            for family in (HashCommands, ListCommands, SetCommands, SortedSetCommands):
                commands = family(generator(tag))
                made = [[word.replace(b"{t}", b"{%s}" % tag) for word in commands.next()]
                        for _ in range(COMMANDS)]
                connection.send(b"".join(encode(*words) for words in made))
                for _ in made:
                    connection.reply()
    keys = list(mixed[0].client().scan_iter(count=1000))
    assert all(any(b"{%s}" % tag in key for key in keys) for tag in tags.values())
    wait_recovered(mixed, keys)
    for programs in (old, NEW):
        for node in mixed.nodes:
            assert programs.run_ring(node, "check").endswith("\nAll is well.\n")


def expect_answers_from_elsewhere(cluster, asked, key):
    """A node passes on to the key's owner: a write with a name, a command that waits, and a read whose
    client wants to be told of changes."""
    name = Writer().name("INCR", key)
    assert [asked.ask(*name), asked.ask(*name)] == [1, 1]
    reader = resp3(asked.port, "ON")
    assert reader.value(key) == "1"
    waiters = Waiters(cluster)
    waiting = waiters.add(asked, "BLPOP", f"{{{key}}}list", 10)
    owner = cluster.primary(key)
    assert owner.ask("RPUSH", f"{{{key}}}list", "x", direct=True) == 1
    assert waiting.reply() == [f"{{{key}}}list".encode(), b"x"]
    assert owner.ask("INCR", key, direct=True) == 2
    wait_until(lambda: key in reader.changes(), what="the reader is told of the change")
    waiters.close()
    reader.socket.close()


def expect_scan_goes_on_elsewhere(mixed, first):
    """What a node's cursor has not reached yet, every other node returns."""
    one_slot = {f"{{one}}:{i}".encode() for i in range(300)}
    first.client().mset(dict.fromkeys(one_slot, "x"))
    cursor, found = first.client().scan(0, match="{one}*", count=250)
    while cursor != 0 and not found:
        cursor, found = first.client().scan(cursor, match="{one}*", count=20)
    for other in mixed.nodes:
        at, seen = cursor, set(found)
        while at != 0:
            at, batch = other.client().scan(at, match="{one}*", count=20)
            seen.update(batch)
        assert seen == one_slot
    first.client().delete(*one_slot)


def test_a_node_answers_for_nodes_of_the_other_version(mixed):
    """Every client port takes commands for the keys of each other node, and for those of all nodes."""
    table = mixed.primaries()
    for asked in mixed.nodes:
        for owner in mixed.nodes:
            key = key_for(lambda slot: table[slot] is owner, f"asked:{asked.index}")
            if owner is not asked:
                expect_answers_from_elsewhere(mixed, asked, key)
    for node in mixed.nodes:
        client = node.client()
        assert client.flushall() and client.dbsize() == 0
        names = {f"{node.index}:{number}".encode() for number in range(200)}
        assert client.mset(dict.fromkeys(names, "x")) and client.mget(names) == [b"x"] * 200
        assert set(client.keys("*")) == set(client.scan_iter()) == names
        expect_scan_goes_on_elsewhere(mixed, node)
        assert client.dbsize() == client.exists(*names) == 200


def test_clients_wait_for_many_keys_at_either_version(mixed):
    keys = [f"many:{number}" for number in range(30)]
    slots = len({slot_of(key) for key in keys})
    for asked in mixed.nodes:
        for key in keys[::7]:
            for words, write in ((["BLPOP", *keys, 0], ["RPUSH", key, "x"]),
                                 (["XREAD", "BLOCK", 0, "STREAMS", *keys, *"$" * len(keys)],
                                  ["XADD", key, "*", "a", "b"])):
                with asked.raw() as raw:
                    wait_until(lambda: all_waiting(mixed) == 0)
                    raw.send(encode(*words))
                    wait_until(lambda: all_waiting(mixed) == slots)
                    asked.ask(*write)
                    reply = raw.reply()
                    assert key.encode() in (reply[0], reply[0][0]), reply
                    asked.ask("DEL", key)


@pytest.mark.failover
def test_either_version_takes_over_from_the_other(mixed):
    """A new node is killed, then a released one: replicas take over, and no acknowledged write is lost."""
    history = History(endpoints(mixed), SEED)
    with history:
        history.wait_progress()
        for node in mixed.nodes[1:]:
            wait_recovered(mixed, history.keys())
            before = epoch(mixed, mixed[0])
            node.kill()
            history.wait_progress(SERVED_SECONDS, "the others serve every key")
            node.start().wait_answers()
            wait_recovered(mixed, history.keys(), after=before)
    history.check()


@pytest.mark.failover
def test_slots_move_between_versions(mixed, old):
    """Each version of torc-ring drains a node of the other version and gives it its share back."""
    history = History(endpoints(mixed), SEED, stay=True)
    with history:
        history.wait_progress()
        for programs, node in ((old, mixed[1]), (NEW, mixed[2])):
            for verb in ("drain", "add"):
                programs.run_ring(mixed[0], verb, address(node), "--yes", "--watch")
                wait_recovered(mixed, history.keys())
                history.wait_progress()
                leads = node in mixed.primaries().values()
                assert leads == (verb == "add")
    history.check()
    assert history.errors == []


@pytest.mark.failover
def test_a_node_may_go_back_to_the_released_version(mixed, old):
    with Clients(mixed, old, SEED) as clients:
        clients.wait_recovered()
        clients.replace(mixed[1], old)
    clients.check()


class MixedRounds(Rounds):
    """A node that is started in a round gets a random version. The last node is spared and remains a
    released one: when all nodes are new, the cluster may begin to use formats that only they read."""

    def __init__(self, cluster, history, programs):
        super().__init__(cluster, history, SEED)
        self.programs = programs

    def victims(self, count=1):
        return self.rng.sample(self.cluster.nodes[:-1], count)

    def stop(self):
        """An upgrade of one node, or the way back."""
        (node,) = self.victims()
        before = self.epoch()
        assert node.terminate(EXIT_SECONDS) == 0
        node.start().wait_answers()
        return before

    def faults(self):
        known = {**super().faults(), "stop": self.stop}
        return {name: functools.partial(self.with_versions, fault) for name, fault in known.items()}

    def with_versions(self, fault):
        for node in self.cluster.nodes[:-1]:
            node.program = self.rng.choice(self.programs).node
        return fault()


@pytest.mark.failover
def test_random_faults_in_a_mixed_cluster_lose_nothing(mixed, old):
    history = History(endpoints(mixed), SEED)
    with history:
        history.wait_progress()
        wait_recovered(mixed, history.keys())
        MixedRounds(mixed, history, [old, NEW]).run(ROUNDS)
    wait_recovered(mixed)
    history.check()


@pytest.mark.failover
def test_random_faults_in_a_rolling_upgrade_and_on_the_way_back_lose_nothing(new_cluster, old):
    """The level is held, so the way back stays open after the last node is upgraded."""
    arguments = [*fast_arguments(), *PATIENT, "--feature-level-max", old.level]
    cluster = new_cluster(3, arguments, program=old.node)
    fill_big(cluster[0].client())
    written = big_contents(cluster[0].client())
    history = History(endpoints(cluster), SEED)
    rounds = Rounds(cluster, history, SEED)
    with history, explained(cluster):
        history.wait_progress()
        wait_recovered(cluster, history.keys())
        for programs, node in itertools.product((NEW, old), cluster.nodes):
            before = epoch(cluster, node)
            assert node.terminate(EXIT_SECONDS) == 0
            node.program = programs.node
            node.start().wait_answers()
            wait_recovered(cluster, history.keys(), after=before)
            rounds.run(ROUNDS_PER_STEP)
            assert big_contents(node.client()) == written
    history.check()
    assert old.run_ring(cluster[0], "check").endswith("\nAll is well.\n")


def test_a_shallow_clone_is_told_what_is_missing(tmp_path):
    """Without the history there is nothing to build: the error says why, and what to do."""
    clone = tmp_path / "clone"
    subprocess.run(["git", "clone", "-q", "--depth=1", "--no-checkout", f"file://{ROOT}", clone],
                   check=True)
    shutil.copytree(ROOT / "tools", clone / "tools")
    done = subprocess.run([clone / "tools" / "build_released.sh"], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False)
    assert done.returncode == 1
    assert "this is a shallow clone" in done.stdout and "git fetch --unshallow" in done.stdout
