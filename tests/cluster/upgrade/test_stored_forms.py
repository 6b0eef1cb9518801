"""Stored forms that only older releases write. docs/internals/protocol.md lists their readers, and
cluster_samples.py has made the samples."""

import hashlib

import pytest

import key_groups
from cluster_samples import (ACL_OPTION, ADMIN, DUMPED_VALUES, GROUP, IDLE_SLOT, INDEX_COUNT,
                             PASSWORD_OPTION, PREFIX, loaded, stop_words)
from data_samples import refuses_settled_write
from persisted import ok
from pins import pinned
from released import COMMITS
from ring_tool import WELL, address, run, well
from sample_cluster import contents
from stored_forms import stored_id, stored_setting
from torc_cluster import pairs, slot_of, wait_until
from users import code, error, try_login

pytestmark = pytest.mark.failover


def expect_all_keys(cluster):
    found = contents(cluster[-1])
    assert found == cluster.noted("contents") and len(found) >= 200
    well(cluster, "check")


# ---- views ----

def test_a_node_with_an_outline_joins():
    with loaded("outline") as cluster:
        cluster.open()
        expect_all_keys(cluster)


def test_a_removal_that_began_with_a_drain_comes_to_an_end():
    """It may be undone, as each change is that meets a slot without an owner."""
    with loaded("group-removal") as cluster:
        cluster.open()
        key_groups.wait_steady(cluster)
        expect_all_keys(cluster)
        if ok(cluster[0], "TORC.GROUP", "LIST") != []:
            key_groups.remove(cluster)
        assert ok(cluster[0], "CLUSTER", "KEYSLOT", PREFIX) == slot_of(PREFIX)
        expect_all_keys(cluster)


def test_a_prefix_that_the_rest_has_passed():
    with loaded("passed-prefix") as cluster:
        cluster.open()
        key_groups.wait_steady(cluster)
        assert ok(cluster[0], "CLUSTER", "KEYSLOT", PREFIX) == slot_of("rest")
        expect_all_keys(cluster)


def test_an_idle_pin_applies_again_when_its_node_has_a_weight():
    with loaded("idle-pin") as cluster:
        cluster.open()
        assert pinned(cluster[0])[IDLE_SLOT]["idle"]
        expect_all_keys(cluster)
        well(cluster, "weight", address(cluster[2]), 1, "--yes", "--watch")
        cluster.wait_formed()
        assert not pinned(cluster[0])[IDLE_SLOT]["idle"]
        assert cluster.primaries()[IDLE_SLOT] is cluster[1]
        expect_all_keys(cluster)


# ---- data files ----

@pytest.mark.sample
def test_a_sender_that_is_settled_by_an_outcome():
    with loaded("settled-sender") as cluster:
        cluster.open()
        assert refuses_settled_write(cluster[0])
        expect_all_keys(cluster)


@pytest.mark.sample
def test_the_strays_that_a_release_has_left_are_deleted():
    """Clients may have deleted these keys since, so they must not come back."""
    with loaded("strays") as cluster:
        cluster.open()
        before = cluster.noted("contents")
        wait_until(lambda: ok(cluster[0], "KEYS", PREFIX + b"*") == [], 30, "the strays are deleted")
        ok(cluster[0], "TORC.GROUP", "REMOVE", GROUP)
        assert contents(cluster[0]) == {key: before[key] for key in before if not key[1].startswith(PREFIX)}


# ---- backups and dumps ----

@pytest.mark.sample
@pytest.mark.parametrize("level", [2, 3], ids=lambda level: COMMITS[level][:12])
def test_an_export_without_definitions_is_imported(level):
    with loaded("backup", level) as cluster:
        cluster[0].forget()
        cluster.open()
        status, out, err = run(cluster, "import", cluster.folder / "backup.rdb")
        assert status == WELL and ("flags" in out + err) == (level == 3), (out, err)
        expect_all_keys(cluster)


@pytest.mark.sample
def test_the_dumps_of_the_first_release_are_restored():
    with loaded("dumps") as cluster:
        cluster.open()
        for words in DUMPED_VALUES:
            ok(cluster[0], *words)
        written = contents(cluster[0])
        ok(cluster[0], "FLUSHALL")
        for key, dump in cluster.noted("dumps").items():
            ok(cluster[0], "RESTORE", key, 0, dump)
        assert contents(cluster[0]) == written and len(written) == len(DUMPED_VALUES)


# ---- settings ----

@pytest.mark.sample
def test_a_delayed_flush_without_progress_empties_its_database():
    with loaded("delayed-flush") as cluster:
        cluster.open()
        wait_until(lambda: stored_setting(cluster[0], "flush:0") is None, 30, "the flush has ended")
        before = cluster.noted("contents")
        assert {database for database, _ in before} == {0, 5}
        assert contents(cluster[0]) == {key: value for key, value in before.items() if key[0] == 5}


@pytest.mark.sample
def test_definitions_above_their_share_load_and_can_be_dropped():
    with loaded("large-definitions") as cluster:
        cluster.open()
        node = cluster[0]
        ok(node, "HSET", "doc:1", "t", "word")
        assert ok(node, "FT.SEARCH", INDEX_COUNT - 1, "word", "NOCONTENT") == [1, b"doc:1"]
        ok(node, "FT.DROPINDEX", 0)
        ok(node, "CONFIG", "SET", "slowlog-max-len", 77)
        assert "would exceed their limits" in error(node.ask("FT.CREATE", "small", *stop_words(0)))
        assert len(ok(node, "FT._LIST")) == INDEX_COUNT - 1


@pytest.mark.sample
def test_a_config_file_with_lines_that_a_release_has_ignored():
    with loaded("config-file") as cluster:
        cluster.open("--config", "redis.conf")
        node = cluster[0]
        assert pairs(ok(node, "ACL", "GETUSER", "app"))[b"channels"] == b"&c"
        assert pairs(ok(node, "ACL", "GETUSER", "filed"))[b"channels"] == b"&a &b"
        ok(node, "ACL", "SETUSER", "app", "reset", "on", ">pw", "&c", "+@all")


# ---- one digest of the password option and the ACL file ----

def digest(text):
    return hashlib.sha256(text.encode()).hexdigest().encode()


def open_with(cluster, *options):
    cluster.credentials = ["admin", "pw"]
    cluster.open(*options)
    return cluster[0]


def restart(cluster):
    assert cluster[0].terminate() == 0
    cluster.open()


def add_user_to_file(cluster):
    with open(cluster.folder / "users.acl", "a") as file:
        file.write("user added on >pw\n")


def expect_password(node, password):
    assert pairs(ok(node, "ACL", "GETUSER", "default"))[b"passwords"] == [digest(password)]
    assert code(try_login(node, "default", "any other")) == "WRONGPASS"


def users(node):
    return b" ".join(ok(node, "ACL", "USERS")).decode()


def wait_recorded(node, password, file):
    name = f"access:options:{stored_id(node)}"
    wait_until(lambda: stored_setting(node, name) == digest(password) + digest(file),
               what="the digest has become two hashes")


@pytest.mark.sample
def test_a_digest_of_the_same_options_means_unchanged():
    with loaded("digest-rotated") as cluster:
        node = open_with(cluster, *PASSWORD_OPTION, *ACL_OPTION)
        wait_recorded(node, "first", ADMIN)
        expect_password(node, "second")
        assert users(node) == "admin by-command default"

        (cluster.folder / "password").write_text("third")
        add_user_to_file(cluster)
        restart(cluster)
        expect_password(node, "third")
        assert users(node) == "added admin default"


def test_the_acl_file_may_have_changed_since_the_digest():
    with loaded("digest-nopass") as cluster:
        add_user_to_file(cluster)
        node = open_with(cluster, *PASSWORD_OPTION, *ACL_OPTION)
        expect_password(node, "second")
        assert users(node) == "added admin default"


@pytest.mark.sample
def test_the_password_may_have_changed_since_the_digest():
    with loaded("digest") as cluster:
        (cluster.folder / "password").write_text("second")
        node = open_with(cluster, *PASSWORD_OPTION, *ACL_OPTION)
        expect_password(node, "second")
        assert users(node) == "admin by-command default"


def test_the_acl_file_may_have_gone_since_the_digest():
    with loaded("digest-rotated") as cluster:
        node = open_with(cluster, *PASSWORD_OPTION)
        wait_recorded(node, "first", "")  # the file's hash cannot be recovered from the digest
        expect_password(node, "second")
        (cluster.folder / "password").write_text("third")
        restart(cluster)
        expect_password(node, "third")
