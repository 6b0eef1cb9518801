"""A node restarts with a changed password file or ACL file. The file that has not changed undoes nothing."""

import hashlib

import pytest

from recovery import fast_arguments
from released import NEW
from torc_cluster import pairs, wait_until
from users import LockedCluster, add_user, code, set_user, try_login

pytestmark = pytest.mark.failover

ADMIN = "user admin on >pw ~* &* +@all\n"
NOPASS = "user default on nopass ~* &* +@all\n"
ADDED = "user added on >pw\n"


class Files:
    def __init__(self, folder):
        self.password, self.users = folder / "password", folder / "users.acl"

    def cluster(self, users, count=1, programs=NEW):
        self.password.write_text("first\n")
        self.users.write_text(users)
        words = ["--requirepass-file", self.password, "--aclfile", self.users, *fast_arguments()]
        return LockedCluster(count, words, ["admin", "pw"], program=programs.node)

    def add_user(self):
        self.users.write_text(self.users.read_text() + ADDED)


@pytest.fixture
def files(tmp_path):
    return Files(tmp_path)


def restart(node):
    assert node.terminate() == 0
    node.program = NEW.node
    node.start()
    node.cluster.wait_formed()


def restart_without(node, option):
    """The next restart has the option again."""
    words = node.arguments
    at = words.index(option)
    node.arguments = words[:at] + words[at + 2:]
    restart(node)
    node.arguments = words


def digest(data):
    return hashlib.sha256(data).hexdigest().encode()


def rotate(node):
    """As users.md says."""
    set_user(node, "default", ">second")
    set_user(node, "default", "<first")
    add_user(node, "by-command")


def expect_passwords(node, *passwords):
    stored = pairs(node.ask("ACL", "GETUSER", "default"))[b"passwords"]
    assert stored == [digest(password.encode()) for password in passwords]
    assert code(try_login(node, "default", "any other")) == "WRONGPASS"


def users(node):
    return b" ".join(node.ask("ACL", "USERS")).decode()


@pytest.mark.recovery(cases=["no_line"])
@pytest.mark.parametrize("default", ["", NOPASS], ids=["no_line", "nopass"])
def test_a_changed_acl_file_brings_no_revoked_password_back(files, default):
    with files.cluster(ADMIN + default) as cluster:
        node = cluster[0]
        rotate(node)
        assert "has replaced" not in node.log()
        files.add_user()
        restart(node)
        expect_passwords(node, "second")
        assert users(node) == "added admin default"
        text = f"{files.users} is new, and has replaced the cluster's users; removed: by-command"
        line, = wait_until(lambda: [line for line in node.log().splitlines() if line.endswith(text)])
        assert " warning " in line and text in node.ask("INFO", "events").decode()


def test_acl_load_keeps_the_present_passwords_but_never_nopass(files):
    with files.cluster(ADMIN + NOPASS) as cluster:
        for rules, expected in (((">a", ">b", "<first"), ["a", "b"]), (["resetpass"], []),
                                (["nopass"], ["first"])):
            set_user(cluster[0], "default", *rules)
            assert cluster[0].ask("ACL", "LOAD") == b"OK"
            expect_passwords(cluster[0], *expected)


@pytest.mark.parametrize("default, expected", [
    ("", "third"), (NOPASS, "third"), ("user default on >first\n", "first")],
    ids=["no_line", "nopass", "own_password"])
def test_a_changed_password_replaces_no_users(files, default, expected):
    with files.cluster(ADMIN + default) as cluster:
        rotate(cluster[0])
        files.password.write_text("third")
        restart(cluster[0])
        assert users(cluster[0]) == "admin by-command default"
        expect_passwords(cluster[0], expected)


@pytest.mark.parametrize("default", ["", NOPASS], ids=["no_line", "nopass"])
def test_a_password_that_is_left_out_once_changes_nothing(files, default):
    with files.cluster(ADMIN + default) as cluster:
        rotate(cluster[0])
        restart_without(cluster[0], "--requirepass-file")
        expect_passwords(cluster[0], "second")
        restart(cluster[0])
        expect_passwords(cluster[0], "second")


def test_the_same_password_closes_a_cluster_that_a_file_has_opened(files):
    with files.cluster(ADMIN) as cluster:
        files.users.write_text(ADMIN + NOPASS)
        restart_without(cluster[0], "--requirepass-file")
        assert try_login(cluster[0], "default", "any") == b"OK"
        restart(cluster[0])
        expect_passwords(cluster[0], "first")


@pytest.mark.parametrize("load", [restart, lambda node: node.ask("ACL", "LOAD")], ids=["restart", "acl_load"])
def test_a_password_that_outlives_its_line_causes_a_warning(files, load):
    with files.cluster(ADMIN + "user default on >own\n") as cluster:
        files.users.write_text(ADMIN + NOPASS)
        load(cluster[0])
        expect_passwords(cluster[0], "own")
        wait_until(lambda: "the default user keeps passwords" in cluster[0].log())


@pytest.mark.parametrize("saves, password", [(False, "second"), (True, "first")], ids=["nopass", "saved"])
def test_a_new_password_ends_a_lockout(files, saves, password):
    with files.cluster(ADMIN + NOPASS) as cluster:
        if saves:
            assert cluster[0].ask("ACL", "SAVE") == b"OK"
        set_user(cluster[0], "default", "reset")
        files.password.write_text("second")
        restart(cluster[0])
        assert try_login(cluster[0], "default", password) == b"OK"


def test_what_another_node_has_imported_is_not_new(files):
    with files.cluster(ADMIN, count=3) as cluster:
        files.password.write_text("second")
        restart(cluster[0])
        set_user(cluster[0], "default", ">third", "<second")
        files.add_user()
        restart(cluster[1])
        expect_passwords(cluster[1], "third")
        add_user(cluster[1], "by-command")
        restart(cluster[2])
        expect_passwords(cluster[2], "third")
        assert users(cluster[2]) == "added admin by-command default"


@pytest.mark.upgrade
def test_the_hashes_of_a_release_mean_unchanged(files, old):
    with files.cluster(ADMIN, programs=old) as cluster:
        node = cluster[0]
        rotate(node)
        restart(node)
        expect_passwords(node, "second")
        assert users(node) == "admin by-command default"

        hashes = digest(b"first") + digest(ADMIN.encode())
        wait_until(lambda: hashes in (node.state_dir / "settings.state").read_bytes())
        files.password.write_text("third")
        files.add_user()
        restart(node)
        expect_passwords(node, "third")
        assert users(node) == "added admin default"


def test_the_acl_file_may_change_with_the_upgrade(files, old):
    with files.cluster(ADMIN + NOPASS, programs=old) as cluster:
        rotate(cluster[0])
        files.add_user()
        restart(cluster[0])
        expect_passwords(cluster[0], "second")
        assert users(cluster[0]) == "added admin default"


def test_the_password_may_change_with_the_upgrade(files, old):
    with files.cluster(ADMIN, programs=old) as cluster:
        add_user(cluster[0], "by-command")
        files.password.write_text("second")
        restart(cluster[0])
        expect_passwords(cluster[0], "second")
        assert users(cluster[0]) == "admin by-command default"


def test_the_acl_file_may_go_with_the_upgrade(files, old):
    with files.cluster(ADMIN, programs=old) as cluster:
        node = cluster[0]
        rotate(node)
        restart_without(node, "--aclfile")
        hashes = digest(b"first") + digest(ADMIN.encode())
        wait_until(lambda: hashes in (node.state_dir / "settings.state").read_bytes())
        expect_passwords(node, "second")
        files.password.write_text("third")
        restart_without(node, "--aclfile")
        expect_passwords(node, "third")
