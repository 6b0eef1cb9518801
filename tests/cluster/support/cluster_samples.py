"""The folders of clusters that released programs have run, which every later version must open. They are in
cluster_files/COMMIT-FORM.tar.xz. After a release, add its commit to tools/released_commits.txt, and run this
as root:

    /usr/bin/python3 tests/cluster/support/cluster_samples.py COMMIT [FORM ...]

It makes the samples of that release which are missing. FORMS says which releases have each form, and how to
tell that the files really have it. `contents.txt` in a sample lists its keys. Releases before 0.2.0 store no
keys, and the first one stores no settings."""

import contextlib
import dataclasses
import itertools
import signal
import subprocess
import sys
from collections.abc import Callable, Sequence

import stored_forms as stored
from data_samples import PORT, write_settled_sender
from memcached_wire import Memcached
from persisted import FAR, data_files, fill, info, kill_all, ok, start, start_all, stop_all, wait_ready
from pins import pinned, propose, tag_without_pins
from recovery import status
from released import COMMITS, released
from ring_tool import address
from sample_cluster import FOLDER, SampleCluster, contents, pack, sample_path
from torc_cluster import encode, slot_of, wait_until
from users import add_user, set_user

ATTEMPTS = 5  # a process may have passed the wanted moment before it is stopped
TRANSACTIONS = [(f"first:{number}", f"second:{number}") for number in range(40)]
LARGE_KEYS, LARGE_VALUE = 600, b"v" * 50_000
THINNING_MEMORY = "40mb"
GROUP, PREFIX = b"jobs", b"key:1"
IDLE_SLOT = slot_of("text")
PASSWORD_OPTION = ["--requirepass-file", "password"]
ACL_OPTION = ["--aclfile", "users.acl"]
ADMIN = "user admin on >pw ~* &* +@all\n"
NOPASS = "user default on nopass ~* &* +@all\n"
CONFIG_FILE = "bind 127.0.0.1 192.0.2.1\nacl-pubsub-default allchannels\nuser filed on >pw &a &b +@all\n"
INDEX_COUNT = 20
DUMPED_VALUES = [("SET", "text", "one"), ("SET", "number", -7), ("RPUSH", "list", *range(1000)),
                 ("SADD", "set", 1, "a"), ("HSET", "hash", "a", 1, "b", 2),
                 ("ZADD", "zset", 1.5, "a", 2, "b")]


def found(cluster, count, *options):
    cluster.arguments += options
    cluster.add()
    for node in [cluster.start_next() for _ in range(1, count)]:
        node.wait_answers()
    cluster.wait_formed(60)
    return cluster[0]


def write_history(cluster, level, mode):
    """Some keys are in a checkpoint, and the others only in the log."""
    node = cluster[0]
    if level >= 1:
        wait_until(lambda: node.ask("ACL", "SETUSER", "reader", "on", ">word", "~*", "+get") == b"OK")
        ok(node, "CONFIG", "SET", "timeout", 777)
    if level >= 2:
        fill(node, large=False)
        ok(node, "CONFIG", "SET", "persist", mode)
        ok(node, "SAVE")
        ok(node, "APPEND", "text", " three")
        ok(node, "MSET", *(word for number in range(50) for word in (f"late:{number}", number)))
    note_contents(cluster, level)


def note_contents(cluster, level):
    cluster.note("contents", contents(cluster[0]) if level >= 2 else {})


def three_nodes(cluster, programs, mode="always"):
    found(cluster, 3)
    write_history(cluster, programs.level, mode)
    return cluster[0]


def kill_when(cluster, condition, limit=10):
    """Kills all nodes once the files of one meet the condition."""
    wait_until(lambda: any(map(condition, cluster.nodes)), limit)
    kill_all(cluster)


# ---- how a cluster of three can end ----

def stop_in_turn(cluster, programs):
    """The node that stops first has an older view, and keys that the others have deleted."""
    node = three_nodes(cluster, programs, "everysec")
    assert cluster[2].terminate(60) == 0
    if programs.level >= 2:
        ok(node, "DEL", *(f"key:{number}" for number in range(50)))
        note_contents(cluster, programs.level)
    assert cluster[1].terminate(60) == 0
    assert cluster[0].terminate(60) == 0


def kill(cluster, programs):
    three_nodes(cluster, programs)
    kill_all(cluster)


def change_weight(node, weight):
    """Does not wait for the reply. Returns the connection."""
    raw = node.raw()
    raw.send(encode("TORC.RING", "CHANGE", tag_without_pins(node), stored.stored_id(node), weight))
    return raw


def kill_in_ring_change(cluster, programs):
    with change_weight(three_nodes(cluster, programs), 3000):
        kill_when(cluster, stored.is_changing)


def kill_in_vote(cluster, programs):
    """A voter has accepted a view only for a moment, so this looks without a pause."""
    with change_weight(three_nodes(cluster, programs), 3000):
        for node in itertools.islice(itertools.cycle(cluster.nodes), 200_000):
            if stored.has_accepted_view(node):
                for each in cluster.nodes:
                    each.signal(signal.SIGSTOP)
                break
        kill_all(cluster)


def kill_in_transactions(cluster, programs):
    """A frozen node holds each transaction up at the step that needs it. No reply is awaited, so
    `contents.txt` has none of their keys."""
    node = three_nodes(cluster, programs)
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(node.raw()) for _ in TRANSACTIONS]
        cluster[2].pause()
        for client, keys in zip(clients, TRANSACTIONS):
            writes = b"".join(encode("SET", key, "new") for key in keys)
            client.send(encode("MULTI") + writes + encode("EXEC"))
        wait_until(lambda: all(b"second:" in data_files(each)[-1].read_bytes() for each in cluster.nodes[:2]))
        kill_all(cluster)


def stop_with_thinned_copies(cluster, programs):
    """The nodes have started once with too little memory for their files. Before level 5 they evict only keys
    that expire, and later they spare a kept group. Both show in the same bits of a position."""
    node = three_nodes(cluster, programs, "everysec")
    if programs.level >= 5:
        ok(node, "TORC.GROUP", "ADD", GROUP, "KEEP", "PREFIXES", PREFIX)
    with node.raw(limit=60) as raw:
        for number in range(LARGE_KEYS):
            raw.send(encode("SET", f"large:{number}", LARGE_VALUE, "PXAT", FAR))
        assert {raw.reply() for _ in range(LARGE_KEYS)} == {b"OK"}
    stop_all(cluster)
    policy = "lru" if programs.level >= 5 else "volatile-lru"
    for each in cluster.nodes:
        each.arguments += ["--memory", THINNING_MEMORY, "--eviction", policy]
    start_all(cluster)
    for each in cluster.nodes:
        ok(each, "CONFIG", "SET", "maxmemory", "1gb")  # so that no key goes after it is noted
    note_contents(cluster, programs.level)
    stop_all(cluster)


def is_thinned(cluster):
    return any(expiring for node in cluster.nodes for _, expiring in stored.thinning_notes(node))


# ---- forms that only older releases write ----

def keep_an_outline(cluster, programs):
    """The third node is of the first release. The others do not admit it."""
    found(cluster, 2)
    write_history(cluster, programs.level, "always")
    cluster.program = released(COMMITS[0]).node
    cluster.add()
    kill_when(cluster, stored.has_outline)


def kill_in_group_removal(cluster, programs):
    """A frozen node holds the removal up at its first step."""
    node = three_nodes(cluster, programs)
    ok(node, "TORC.GROUP", "ADD", GROUP, "PREFIXES", PREFIX)
    wait_until(lambda: len({stored.stored_epoch(each) for each in cluster.nodes}) == 1)
    with node.raw() as raw:
        max(cluster.nodes[1:], key=stored.stored_id).pause()
        raw.send(encode("TORC.GROUP", "REMOVE", GROUP))
        kill_when(cluster, drains)


def drains(node):
    return stored.drains_for_removal(node, GROUP, PREFIX)


def pass_a_prefix(cluster, programs):
    node = three_nodes(cluster, programs)
    for words in (["ADD", GROUP, "PREFIXES", PREFIX], ["REMOVE", GROUP], ["ADD", "rest", "REST"]):
        ok(node, "TORC.GROUP", *words)
    kill_all(cluster)


def make_a_pin_idle(cluster, programs):
    node = three_nodes(cluster, programs)
    assert propose(node, [(IDLE_SLOT, cluster.nodes[1:])]) == b"OK"
    wait_until(lambda: (now := status(node))["pins"] and not now["changing"], 30)
    programs.run_ring(node, "drain", address(cluster[2]), "--yes", "--watch")
    assert pinned(node)[IDLE_SLOT]["idle"]
    stop_all(cluster)


def kill_before_a_flush(cluster, programs):
    node = found(cluster, 1, *PORT)
    write_history(cluster, programs.level, "always")
    with Memcached(node.memcached_port) as client:
        assert client.ask("flush_all 10") == b"OK"
    kill_all(cluster)


def settle_a_sender(cluster, programs):
    """Only a release that is held below its level writes this form."""
    write_settled_sender(found(cluster, 1, "--feature-level-max", 6))
    write_history(cluster, programs.level, "always")
    stop_all(cluster)


def leave_strays(cluster, programs):
    """Damage takes the slots back to the time before a key group was added. The keys of that group are then
    in slots in which nobody looks for them."""
    node = found(cluster, 1)
    write_history(cluster, programs.level, "everysec")
    mark = b"the damage begins here"
    for words in (["SAVE"], ["SET", "mark", mark], ["SAVE"], ["TORC.GROUP", "ADD", GROUP, "PREFIXES", PREFIX],
                  ["TORC.GROUP", "ADD", "next", "PREFIXES", "next:"]):
        ok(node, *words)
    kill_all(cluster)
    path = data_files(node)[-1]
    path.write_bytes(path.read_bytes().replace(mark, mark.upper()))
    start([node])
    wait_until(lambda: info(node)["recovery_stage"] == "stuck", 30)
    ok(node, "TORC.RECOVER", "ACCEPT-LOSS")
    wait_ready(cluster)
    assert PREFIX in ok(node, "KEYS", "*") and ok(node, "GET", PREFIX) is None
    stop_all(cluster)


def stop_words(count):
    return ("STOPWORDS", count, *(f"{number:01000}" for number in range(count)), "SCHEMA", "t", "TEXT")


def define_large_indexes(cluster, _):
    node = found(cluster, 1)
    for number in range(INDEX_COUNT):
        wait_until(lambda: node.ask("FT.CREATE", number, *stop_words(240)) == b"OK")
    stop_all(cluster)


def read_a_config_file(cluster, _):
    """The release ignores the second address, which no machine has, and acl-pubsub-default."""
    (cluster.folder / "redis.conf").write_text(CONFIG_FILE)
    node = found(cluster, 1, "--config", "redis.conf")
    wait_until(lambda: node.ask("ACL", "SETUSER", "app", "on", ">pw", "&c", "+@all") == b"OK")
    stop_all(cluster)


def record_options(users, rotates):
    """The node has a password file and an ACL file. Commands then change its users."""
    def make(cluster, _):
        (cluster.folder / "password").write_text("first\n")
        (cluster.folder / "users.acl").write_text(users)
        cluster.credentials = ["admin", "pw"]
        node = found(cluster, 1, *PASSWORD_OPTION, *ACL_OPTION)
        if rotates:
            set_user(node, "default", ">second")
            set_user(node, "default", "<first")
        add_user(node, "by-command")
        stop_all(cluster)
    return make


def has_option_digest(node):
    return len(stored.stored_setting(node, f"access:options:{stored.stored_id(node)}")) == 64


def run_init(machine):
    """It writes the folder `mycluster`. The certificates expire, so a test must renew them first."""
    def make(cluster, programs):
        subprocess.run([programs.ring, "init", "mycluster", machine], cwd=cluster.folder,
                       stdout=subprocess.DEVNULL, check=True)
    return make


def export(cluster, programs):
    """An export of 0.3.0 cannot hold the flags of an item, and says so."""
    node = found(cluster, 1, *(PORT if programs.level >= 3 else []))
    fill(node, large=False)
    if programs.level >= 3:
        with Memcached(node.memcached_port) as client:
            assert client.ask("ms item 2 F77\r\nab") == b"HD"
    note_contents(cluster, programs.level)
    programs.run_ring(node, "export", cluster.folder / "backup.rdb")
    stop_all(cluster)


def is_old_backup(cluster):
    data = (cluster.folder / "backup.rdb").read_bytes()
    has_item = (0, b"item") in cluster.noted("contents")
    return b"torc-definitions" not in data and (b"torc-lost-flags" in data) == has_item


def dump_values(cluster, _):
    node = found(cluster, 1)
    for words in DUMPED_VALUES:
        ok(node, *words)
    cluster.note("dumps", {key: ok(node, "DUMP", key) for _, key, *_ in DUMPED_VALUES})
    stop_all(cluster)


def at_some_node(condition):
    return lambda cluster: any(map(condition, cluster.nodes))


@dataclasses.dataclass
class Form:
    levels: Sequence[int]  # of the releases that have a sample
    make: Callable
    shows: Callable = lambda cluster: True  # the test of the sample checks what the files do not show


def from_level(lowest):
    return range(lowest, len(COMMITS))


ENDS = {
    "in-turn": Form(from_level(0), stop_in_turn,
                    lambda cluster: stored.stored_epoch(cluster[2]) <= stored.stored_epoch(cluster[0])),
    "kill": Form(from_level(0), kill),
    "ring-change": Form(from_level(0), kill_in_ring_change, at_some_node(stored.is_changing)),
    "vote": Form([0, 2, 7], kill_in_vote, at_some_node(stored.has_accepted_view)),
    "prepared": Form(from_level(2), kill_in_transactions, at_some_node(stored.has_prepared_slot)),
    "thinned": Form(from_level(3), stop_with_thinned_copies, is_thinned),
}
FORMS = ENDS | {
    "outline": Form([2], keep_an_outline, at_some_node(stored.has_outline)),
    "group-removal": Form([2], kill_in_group_removal, at_some_node(drains)),
    "passed-prefix": Form([3], pass_a_prefix,
                          at_some_node(lambda node: stored.has_passed_prefix(node, GROUP, PREFIX))),
    "idle-pin": Form([7], make_a_pin_idle),
    "delayed-flush": Form([3], kill_before_a_flush,
                          at_some_node(lambda node: stored.stored_setting(node, "flush:0").isdigit())),
    "settled-sender": Form([7], settle_a_sender, at_some_node(
        lambda node: any(op.payload.endswith(b"-UNCERTAIN old\r\n") for op in stored.stored_ops(node)))),
    "strays": Form([4], leave_strays),
    "large-definitions": Form([3], define_large_indexes),
    "config-file": Form([4], read_a_config_file),
    "digest": Form([5], record_options(ADMIN, rotates=False), at_some_node(has_option_digest)),
    "digest-rotated": Form([5], record_options(ADMIN, rotates=True), at_some_node(has_option_digest)),
    "digest-nopass": Form([5], record_options(ADMIN + NOPASS, rotates=True), at_some_node(has_option_digest)),
    "backup": Form([2, 3], export, is_old_backup),
    "dumps": Form([0], dump_values),
    "init": Form(from_level(6), run_init("127.0.0.1")),
    "init-clients": Form([6], run_init("clients"),
                         lambda cluster: (cluster.folder / "mycluster" / "clients" / "torc.conf").exists()),
}


@contextlib.contextmanager
def loaded(form, level=None):
    """The cluster of a sample, whose nodes do not run yet. A form of one release needs no level."""
    with SampleCluster() as cluster:
        cluster.load(form, FORMS[form].levels[0] if level is None else level)
        assert FORMS[form].shows(cluster), f"the sample does not have the form {form}"
        yield cluster


def make_sample(programs, form):
    for _ in range(ATTEMPTS):
        with SampleCluster(programs.node) as cluster:
            FORMS[form].make(cluster, programs)
            if FORMS[form].shows(cluster):
                pack(cluster.folder, sample_path(form, programs.level))
                return
    raise AssertionError(f"the files never had the form {form}")


def main(commit, *forms):
    programs = released(commit)
    FOLDER.mkdir(exist_ok=True)
    for form in forms or FORMS:
        if programs.level in FORMS[form].levels and not sample_path(form, programs.level).exists():
            make_sample(programs, form)


if __name__ == "__main__":
    main(*sys.argv[1:])
