"""torc-ring move, unpin and rebalance --pin: pins place single slots."""

import json
import re
import shlex

import pytest

from copy_check import Checked
from filling import fill, numbered
from history import History, endpoints
from http_port import fetch
from libtorc import Load, Near, Shell, check_counters, seeds_of
from memory_peak import send_well
from node_figures import counter
from persisted import kill_all, ok, persisting, start_all
from pins import id_of, owners_of, pin_elsewhere, pinned, propose, tag_without_pins
from recovery import epoch, status, wait_recovered
from ring_tool import NOT_BEGUN, REFUSED, USAGE, address, begin, end, run, well
from torc_cluster import USUAL_OVERHEAD, key_for, pairs, slot_of, wait_until
from users import add_user, http_get, login
from zones import in_zones

ONE_WORKER = ["--threads", 1]
SEED = 7
MONITOR_COMMANDS = "+info", "+command", "+torc.view"  # of that user of `torc-ring init`, in every release


def change(cluster, *words):
    out = well(cluster, *words, "--yes", "--watch")
    cluster.settle()
    return out


def stranger_to(cluster, key):
    """A node without a copy of the key."""
    owners = owners_of(cluster)[slot_of(key)]
    return next(node for node in reversed(cluster.nodes) if node not in owners)


def set_rate(cluster, rate):
    for node in cluster.running():
        ok(node, "CONFIG", "SET", "migration-rate", rate)


def expect_refusal(cluster, code, reason, *words):
    before = status(cluster[0])
    found, _, err = run(cluster, *words, "--yes")
    assert found == code and reason in err, (found, err)
    after = status(cluster[0])
    assert (after["pins"], after["changing"]) == (before["pins"], False)


def tags_led_by(cluster, node, count):
    primaries, tags = cluster.primaries(), []
    while len(tags) < count:
        tags.append(key_for(lambda slot: primaries[slot] is node and slot not in map(slot_of, tags), "tag"))
    return tags


def test_slots_move_under_load_and_come_back(new_cluster):
    cluster = new_cluster(3, ONE_WORKER)
    ok(cluster[0], "TORC.GROUP", "ADD", "jobs", "PREFIXES", "q:")
    before = owners_of(cluster)
    jobs, cart = slot_of("jobs"), slot_of("{cart}")
    stranger = stranger_to(cluster, "{cart}")
    fill(cluster[0], numbered("q:", 100))
    with History(endpoints(cluster), SEED, writers=2, keys=4, suffix="{cart}") as history:
        history.wait_progress()
        change(cluster, "move", "key", "a{cart}", address(stranger))
        change(cluster, "move", "key", "q:1", address(before[jobs][1]))
        assert owners_of(cluster) == before | {jobs: before[jobs][::-1], cart: [stranger, before[cart][1]]}
        assert "nothing to do" in well(cluster, "move", "group", "jobs", address(before[jobs][1]), "--yes")

        pins = pinned(cluster[1])
        assert [pin.pop("sample_tag") for _, pin in sorted(pins.items())].count("cart") == 1
        assert all(pin.pop("bytes") > 0 for pin in pins.values())
        assert pins[jobs] == {"slot": jobs, "group": "jobs", "nodes": list(map(id_of, before[jobs][::-1])),
                              "idle": False, "why_idle": None, "moving": False}
        assert json.loads(fetch(cluster[2], "/view"))["pins"] == list(pins.values())
        assert f"{jobs} pinned {pins[jobs]['nodes'][0][:8]}" in run(cluster, "status")[1]
        assert json.loads(well(cluster, "slots", "q:2", "--json"))[0]["pin"] == pins[jobs]
        well(cluster, "check")
        history.wait_progress()

        change(cluster, "unpin", "group", "jobs")
        assert list(pinned(cluster[0])) == [cart]
        change(cluster, "unpin", "all")
        assert owners_of(cluster) == before
        assert "nothing to do" in well(cluster, "unpin", "slot", cart, "--yes")
        history.wait_progress()
        assert not history.errors_since(0)
    history.check()
    assert cluster[0].client().exists(*numbered("q:", 100)) == 100
    owners = " ".join(id_of(node)[:8] for node in before[jobs][::-1])
    cluster[0].wait_for_log(f"slots begin to move; slot {jobs} (key group jobs) is pinned to {owners}")
    assert f"slot {cart} is unpinned" in " ".join(well(cluster, "events").split())


def test_a_move_names_all_owners_and_can_pin_a_slot_where_it_is(new_cluster):
    cluster = in_zones(new_cluster, "aabb", ONE_WORKER)
    keys, slot = numbered("{cart}", 300), slot_of("cart")
    fill(cluster[0], keys)
    before = owners_of(cluster)
    here, others = before[slot], [node for node in cluster.nodes if node not in before[slot]]

    def move(*nodes):
        return "move", "key", "{cart}", *map(address, nodes)

    change(cluster, *move(*here))
    assert owners_of(cluster) == before and pinned(cluster[0])[slot]["nodes"] == list(map(id_of, here))
    assert "it has that pin already" in well(cluster, *move(*here), "--yes")
    assert "nothing to do" in well(cluster, *move(here[0]), "--yes")

    change(cluster, *move(*others))
    assert owners_of(cluster) == before | {slot: others}
    assert cluster[0].client().exists(*keys) == ok(cluster[0], "DBSIZE") == len(keys)
    well(cluster, "check")

    expect_refusal(cluster, REFUSED, "would lose a zone", *move(cluster[0], cluster[1]))
    expect_refusal(cluster, USAGE, "is named twice", *move(cluster[0], cluster[0]))
    expect_refusal(cluster, USAGE, f"but slot {slot} has 2 copies", *move(*cluster.nodes[:3]))


def test_status_shows_what_a_pin_holds_to_those_who_may_see_it(new_cluster):
    cluster = new_cluster(2, ONE_WORKER)
    slot = slot_of("cart")
    rare = key_for(lambda other: other == slot, "rare")
    fill(cluster[0], [*numbered("{cart}", 3), "cart", rare, f"{{{rare}}}"])
    change(cluster, "move", "slot", slot, address(owners_of(cluster)[slot][1]))
    (_, stats), = ok(cluster.primary("cart"), "CLUSTER", "SLOT-STATS", "SLOTSRANGE", slot, slot)
    size = pairs(stats)[b"memory-bytes"]
    assert re.search(rf"{slot} pinned \w+ \w+ +[\d.]+k {{cart}}\n", well(cluster, "status"))

    for keys, tag in ("%R~*", "cart"), ("~other:*", None):
        add_user(cluster[0], "monitor", keys, *MONITOR_COMMANDS)
        cluster.settle()
        pin, = json.loads(well(cluster, "status", "--json", "--user", "monitor", "--password", "pw"))["pins"]
        assert (pin["bytes"], pin["sample_tag"]) == (size, tag)
    assert not any(b"pin_" in ok(node, "INFO", "everything") for node in cluster.nodes)


def test_nothing_is_denied_to_the_user_for_monitoring(new_cluster):
    cluster = new_cluster(2, [*ONE_WORKER, "--memory", "64mb"])
    fill(cluster[0], numbered("{cart}", 10))
    change(cluster, "move", "key", "cart", address(owners_of(cluster)[slot_of("cart")][1]))
    add_user(cluster[0], "monitor", "%R~*", *MONITOR_COMMANDS)
    ok(cluster[0], "CONFIG", "SET", "requirepass", "secret")
    wait_until(lambda: all(http_get(node, "/view").status == 401 for node in cluster.nodes))
    for verb in "status", "status --json", "events", "prefixes", "curve", "links", "watch", "slots cart":
        well(cluster, *verb.split(), "--user", "monitor", "--password", "pw")
    for path in "/", "/dashboard/ring", "/dashboard/figures", "/view", "/metrics", "/cluster-health":
        assert http_get(cluster[0], path, "monitor:pw").status == 200
    for node in cluster.nodes:
        with login(node, "default", "secret") as raw:
            assert raw.command("ACL", "LOG") == []


@pytest.mark.long
def test_a_slow_move_shows_its_progress_and_can_be_cancelled(new_cluster):
    cluster = new_cluster(3, ONE_WORKER)
    keys = numbered("{big}", 2000)
    fill(cluster[0], keys)
    before, stranger = owners_of(cluster), stranger_to(cluster, "{big}")
    plan = json.loads(well(cluster, "plan", "move", "slot", slot_of("{big}"), address(stranger), "--json"))
    assert (plan["primaries_moved"], plan["copies_moved"], plan["keys_moved"]) == (1, 1, len(keys))
    set_rate(cluster, "10kb")
    well(cluster, "move", "key", "{big}", address(stranger), "--yes")
    during = status(cluster[0])
    assert (during["slots_changing"], during["slots_to_move"], during["pins"][0]["moving"]) == (1, 1, True)
    change(cluster, "cancel")
    assert not pinned(cluster[0]) and owners_of(cluster) == before
    assert cluster[1].client().exists(*keys) == len(keys)


def test_refusals(new_cluster):
    cluster = in_zones(new_cluster, "aabb", ONE_WORKER)
    node, apart = cluster[0], [cluster[0], cluster[2]]
    for pins, reason in (([(1, cluster.nodes[:2])], "would lose a zone"), ([(1, [node])], "number of copies"),
                         ([(1, [node, node])], "different nodes"), ([(1, [])], "different nodes"),
                         ([(1, [*cluster.nodes, node])], "different nodes"),
                         ([(16384, apart)], "out of range"), ([(1, apart), (1, apart)], "named twice"),
                         ([(slot, apart) for slot in range(65)], "at most 64")):
        assert reason in str(propose(node, pins))
    assert "Unknown node" in str(node.ask("TORC.RING", "PIN", tag_without_pins(node), 1, "nobody"))
    assert "syntax" in str(node.ask("TORC.RING", "PIN", tag_without_pins(node), 1))
    assert propose(node, []) == b"OK"
    expect_refusal(cluster, USAGE, "no key group 'jobs'", "move", "group", "jobs", address(node))

    assert propose(node, [(slot, apart) for slot in range(64)]) == b"OK"
    wait_until(lambda: (now := status(node))["pins"] and not now["changing"])
    cluster.settle()
    assert "ring has changed" in str(propose(node, []))  # only who knows the pins may replace them
    refusal = node.ask("TORC.RING", "CHANGE", tag_without_pins(node), id_of(node), "REMOVE")
    assert "ring has changed" in str(refusal)
    expect_refusal(cluster, REFUSED, "has 64 pins", "move", "slot", 64, address(owners_of(cluster)[64][1]))
    change(cluster, "move", "slot", 63, address(cluster[3]))
    assert owners_of(cluster)[63] == [cluster[3], cluster[0]]


@pytest.mark.long
def test_kept_keys_must_fit_by_the_real_size_of_their_slot(new_cluster):
    cluster = new_cluster(2, [*ONE_WORKER, "--memory", "48mb", "--copies", 1, "--eviction", "none"])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    (large, small), (other,) = tags_led_by(cluster, cluster[0], 2), tags_led_by(cluster, cluster[1], 1)
    count = counter(cluster[0], "memory_for_keys_bytes") * 6 // 10 // 1100
    for tag, keys in (large, count), (other, count), (small, count // 10):
        fill(cluster[0], numbered(f"{{{tag}}}", keys))
    for node in cluster.nodes:
        wait_until(lambda: counter(node, "memory_unevictable_bytes") > 1000 * count)
    expect_refusal(cluster, NOT_BEGUN, "lacks", "move", "key", large, address(cluster[1]))
    change(cluster, "move", "key", small, address(cluster[1]))
    assert cluster.primary(small) is cluster[1]


@pytest.mark.long
def test_a_primary_may_get_kept_groups_that_together_exceed_its_share(new_cluster):
    cluster = new_cluster(2, [*ONE_WORKER, "--memory", "48mb"])
    for node in cluster.nodes:
        node.pin_overhead(USUAL_OVERHEAD)
    primaries, names = cluster.primaries(), numbered("group", 100)
    groups = [next(name for name in names if primaries[slot_of(name)] is node) for node in cluster.nodes]
    count = counter(cluster[0], "memory_for_keys_bytes") * 35 // 100 // 1100
    for name in groups:
        ok(cluster[0], "TORC.GROUP", "ADD", name, "KEEP", "PREFIXES", f"{name}:")
        fill(cluster[0], numbered(f"{name}:", count))
    change(cluster, "move", "group", groups[1], address(cluster[0]))
    for name in groups:
        assert cluster.primary(name) is cluster[0]
        fill(cluster[0], numbered(f"{name}:more", 100))


def test_a_rebalance_by_bytes_changes_either_pins_or_weights(new_cluster):
    cluster = new_cluster(3, [*ONE_WORKER, "--copies", 1])
    tags = tags_led_by(cluster, cluster[0], 6)
    fill(cluster[0], [key for tag in tags for key in numbered(f"{{{tag}}}", 200)])
    assert "--by bytes --pin" in change(cluster, "rebalance", "--by", "bytes")
    assert not pinned(cluster[0])
    change(cluster, "rebalance", "--by", "bytes", "--pin")
    assert sorted(cluster.primaries()[slot].index for slot in map(slot_of, tags)) == [0, 0, 1, 1, 2, 2]
    assert len(pinned(cluster[0])) == 4 and {node["weight"] for node in status(cluster[0])["nodes"]} == {1}
    assert "already even" in change(cluster, "rebalance", "--by", "bytes", "--pin")


def test_the_plan_counts_reads_at_replicas(new_cluster):
    cluster = new_cluster(3, [*ONE_WORKER, "--replica-reads", "yes"])
    primary, replica = owners_of(cluster)[slot_of("hot")]
    ok(primary, "SET", "hot", 1)

    def counted():
        rows = dict(replica.ask("CLUSTER", "SLOT-STATS", "ORDERBY", "replica-commands"))
        return pairs(rows[slot_of("hot")])[b"replica-commands"]

    wait_until(lambda: replica.ask("GET", "hot") and counter(replica, "replica_reads") > 0)
    assert counted() == counter(replica, "replica_reads")
    process = begin(cluster, "plan", "move", "key", "hot", address(replica), "--json")

    def has_ended():
        send_well(replica, [("GET", "hot")] * 200)
        return process.poll() is not None

    wait_until(has_ended, 60)
    loads = {node["port"]: node for node in json.loads(end(process)[1])["nodes"]}
    assert loads[replica.port]["before"]["ops_per_second"] > loads[primary.port]["before"]["ops_per_second"]


def test_libtorc_goes_straight_to_a_pinned_primary(new_cluster):
    cluster = new_cluster(3, ONE_WORKER)
    primaries = pin_elsewhere(cluster, [slot_of("k")])
    with Shell(seeds_of(cluster)) as shell:
        assert shell.ask("SET k 1") == "OK"
    assert cluster.primary("k") is primaries[slot_of("k")]
    assert not any(b"errorstat_MOVED" in node.ask("INFO", "errorstats") for node in cluster.nodes)


@pytest.mark.long
def test_a_pin_keeps_its_surviving_owners(new_cluster):
    cluster = new_cluster(4, ONE_WORKER)
    key = key_for(lambda slot, owners=owners_of(cluster): cluster[3] not in owners[slot])
    ok(cluster[0], "SET", key, 1)
    change(cluster, "move", "key", key, address(cluster[3]))
    before = owners_of(cluster)[slot_of(key)]
    assert "is rewritten" in change(cluster, "copies", 3)
    assert owners_of(cluster)[slot_of(key)][:2] == before
    change(cluster, "copies", 2)
    assert owners_of(cluster)[slot_of(key)] == before

    assert "does not go back" in change(cluster, "drain", address(cluster[3]))
    change(cluster, "add", address(cluster[3]))
    assert cluster.primary(key) is before[1] and cluster[3] not in owners_of(cluster)[slot_of(key)]

    change(cluster, "move", "key", key, address(cluster[3]))
    replica = owners_of(cluster)[slot_of(key)][1]
    cluster[3].expected_to_end = True
    plan = well(cluster, "remove", address(cluster[3]), "--yes", "--watch")
    assert "is rewritten" in plan and "is deleted" not in plan
    wait_until(lambda: len(status(cluster[0])["nodes"]) == 3)
    assert pinned(cluster[0])[slot_of(key)]["nodes"][0] == id_of(replica)
    assert ok(cluster[0], "GET", key) == b"1"


def test_the_plan_of_a_drain_has_the_moves_that_bring_the_pins_back(new_cluster):
    cluster = new_cluster(3, ONE_WORKER)
    away = address(cluster[2])
    pins = {1: [away, address(cluster[0])], 2: [address(cluster[1]), away],
            3: [address(cluster[0]), address(cluster[1])]}
    for slot, owners in pins.items():
        change(cluster, "move", "slot", slot, *owners)
    before = pinned(cluster[0])

    def moves_in(plan):
        return re.findall(r"^    (torc-ring move .*)", plan, flags=re.MULTILINE)

    moves = [f"torc-ring move slot {slot} {' '.join(pins[slot])} --watch" for slot in (1, 2)]
    assert moves_in(well(cluster, "plan", "drain", away)) == moves
    assert moves_in(well(cluster, "plan", "weight", away, 0)) == moves
    assert moves_in(well(cluster, "plan", "remove", away)) == []
    assert json.loads(well(cluster, "plan", "drain", away, "--json"))["moves_back"] == moves
    assert moves_in(change(cluster, "drain", away)) == moves
    change(cluster, "add", away)
    assert pinned(cluster[0]) != before
    for move in moves:
        well(cluster, *shlex.split(move)[1:], "--yes")
    cluster.settle()
    assert pinned(cluster[0]) == before


@pytest.mark.failover
def test_a_pin_returns_to_a_node_after_an_orderly_stop(new_cluster):
    cluster = new_cluster(3, [*ONE_WORKER, "--copies", 1])
    key = key_for(lambda slot, owners=owners_of(cluster): cluster[2] not in owners[slot])
    ok(cluster[0], "SET", key, 1)
    change(cluster, "move", "key", key, address(cluster[2]))
    assert cluster[2].terminate() == 0
    assert pinned(cluster[0])[slot_of(key)]["idle"] and "(idle pin)" in well(cluster, "slots", key)
    cluster[2].start().wait_answers()
    wait_until(lambda: owners_of(cluster)[slot_of(key)] == [cluster[2]], 30)
    assert ok(cluster[0], "GET", key) == b"1"


@pytest.mark.failover
def test_a_pinned_primary_dies_and_returns(new_cluster):
    cluster = new_cluster(4, [*ONE_WORKER, "--copies", 2])
    key = key_for(lambda slot, owners=owners_of(cluster): cluster[3] not in owners[slot])
    ok(cluster[0], "SET", key, 1)
    change(cluster, "move", "key", key, address(cluster[3]))
    replica, before = owners_of(cluster)[slot_of(key)][1], epoch(cluster, cluster[0])
    dead = id_of(cluster[3])
    cluster[3].kill()
    wait_until(lambda: owners_of(cluster).get(slot_of(key)) == [replica], 30)
    wait_until(lambda: cluster[0].ask("INCR", key) == 2)
    assert not pinned(cluster[0])[slot_of(key)]["idle"]
    expect_refusal(cluster, REFUSED, f"cannot move without node {dead[:8]}",
                   "move", "key", key, address(replica))
    cluster[3].start().wait_answers()
    wait_recovered(cluster, [key], after=before)
    assert cluster.primary(key) is cluster[3] and ok(cluster[3], "GET", key) == b"2"


@pytest.mark.failover
@pytest.mark.recovery
def test_pins_outlast_a_restart_of_all_nodes(new_cluster):
    cluster = persisting(new_cluster, 3, "always")
    keys = {f"key:{i}": str(i) for i in range(64)}
    cluster[0].client().mset(keys)
    pin_elsewhere(cluster, map(slot_of, keys))
    assert [ok(cluster[0], "INCR", key) for key in keys] == list(range(1, 65))
    before = owners_of(cluster), pinned(cluster[0])
    kill_all(cluster)
    start_all(cluster)
    wait_until(lambda: (owners_of(cluster), pinned(cluster[0])) == before)
    assert list(map(int, cluster[1].client().mget(keys))) == list(range(1, 65))


@pytest.mark.upgrade
def test_released_nodes_take_a_move_with_all_owners(new_cluster, old):
    cluster = new_cluster(3, ONE_WORKER, program=old.node)
    keys, slot = numbered("{cart}", 100), slot_of("cart")
    fill(cluster[0], keys)
    here = owners_of(cluster)[slot]
    for owners in here, [stranger_to(cluster, "cart"), here[0]]:
        change(cluster, "move", "slot", slot, *map(address, owners))
        assert pinned(cluster[0])[slot]["nodes"] == list(map(id_of, owners))
        assert cluster.primary("cart") is owners[0]
    assert cluster[0].client().exists(*keys) == len(keys)


def use_released_libtorc(cluster, old, keys):
    """With a key group, scripts and a near cache; some keys are read at replicas."""
    with Near(seeds_of(cluster), command=old.shell) as shell:
        for key in keys:
            assert shell.ask(f"SET {key} 1") == "OK"
            assert shell.ask(f"EVAL return(redis.call('INCR',KEYS[1])) 1 {key}") == "(2)"
        assert shell.ask("EVAL return(redis.call('RENAME',KEYS[1],KEYS[2])) 2 q:1 q:2") == "OK"
        assert shell.ask("RENAME q:2 q:1") == "OK"
        assert shell.ask(".mget " + " ".join(keys)).count("2") == len(keys)
        for key in keys[::8]:
            shell.wait_for_hits(key)
            ok(cluster[0], "SET", key, 3)
            wait_until(lambda: shell.get(key) == "3", what=f"{key} is invalidated")
        # The slot moves while the key is cached, and the client's view does not show that.
        shell.wait_for_hits(keys[1])
        change(cluster, "move", "key", keys[1], address(owners_of(cluster)[slot_of(keys[1])][1]))
        ok(cluster[0], "SET", keys[1], 4)
        wait_until(lambda: shell.get(keys[1]) == "4", what="the moved key is invalidated")
    with Shell(seeds_of(cluster), command=old.shell) as shell:
        for policy in range(2, 7):
            shell.ask(f".read {policy}")
            assert [shell.ask(f"GET {key}").encode() for key in keys] == cluster[0].client().mget(keys)


@pytest.mark.upgrade
def test_released_programs_work_with_64_pins(new_cluster, old, tmp_path):
    cluster = new_cluster(4, [*ONE_WORKER, "--replica-reads", "yes"])
    ok(cluster[0], "TORC.GROUP", "ADD", "jobs", "PREFIXES", "q:")
    keys = ["q:1", *numbered("key:", 23)]
    load = Load(seeds_of(cluster), 1, old.load)
    try:
        load.wait_progress(cluster[0].client().get)
        slots = {slot_of("jobs"), *map(slot_of, keys[1:] + numbered("load:0:", 40))}
        assert len(pin_elsewhere(cluster, slots)) == len(pinned(cluster[0])) == 64
        load.wait_progress(cluster[0].client().get)
    finally:
        counters = load.finish()
    check_counters(counters, cluster[0].client().get)
    assert not any(unknown or refused for _, _, unknown, refused in counters)
    use_released_libtorc(cluster, old, keys)
    old.run_ring(cluster[0], "check")

    values = cluster[0].client().mget(keys)
    old.run_ring(cluster[0], "export", tmp_path / "all.rdb")
    old.run_ring(cluster[0], "import", tmp_path / "all.rdb", "--flush", "--yes")
    assert cluster[1].client().mget(keys) == values

    # It cancels a change of pins.
    fill(cluster[0], numbered("q:large:", 2000))
    before = pinned(cluster[0])
    set_rate(cluster, "10kb")
    well(cluster, "move", "group", "jobs", address(stranger_to(cluster, "jobs")), "--yes")
    old.run_ring(cluster[0], "cancel", "--yes", "--watch")
    assert pinned(cluster[0]) == before
    set_rate(cluster, 0)

    old.run_ring(cluster[0], "drain", address(cluster[3]), "--yes", "--watch")
    drained = id_of(cluster[3])
    for slot, pin in pinned(cluster[0]).items():
        survivors = [node for node in before.pop(slot)["nodes"] if node != drained]
        assert pin["nodes"][:len(survivors)] == survivors and not pin["idle"]
    assert not before
    assert cluster[1].client().mget(keys) == values
    with Shell(seeds_of(cluster), command=old.shell) as shell:
        assert [shell.ask(f"GET {key}").encode() for key in keys] == values
    assert Checked(cluster).clean()
