"""A node that has only been alone, as after a package's first start, and then gets --join."""

import shutil
import socket

import pytest

from ring_tool import UNREACHABLE, address, run_at, well
from torc_cluster import PATIENCE, Cluster, Node, listening_socket, parse_info, wait_until

pytestmark = pytest.mark.failover

GIVES_UP = "gives up its cluster"


@pytest.fixture
def empty():
    cluster = Cluster(0, room=4)
    Cluster.live.append(cluster)
    yield cluster
    cluster.close()


def new_node(cluster, *arguments):
    index = len(cluster.nodes)
    cluster.nodes.append(Node(cluster, index, cluster.base + index, list(arguments)))
    return cluster.nodes[-1]


def serves(node):
    wait_until(lambda: node.ask("SET", "key", "value") == b"OK", 20)


def running(cluster, *arguments):
    """A node that has founded a cluster, and has nothing."""
    node = new_node(cluster, *arguments).start()
    wait_until(lambda: node.ask("DEL", "key") == 0, 20)
    return node


def installed(cluster, has_user=True):
    """A node that has founded a cluster, and has stopped."""
    node = running(cluster)
    if has_user:
        assert node.ask("ACL", "SETUSER", f"user{node.index}") == b"OK"
    node.terminate()
    return node


def start(node, seeds, *arguments):
    join = ",".join(f"127.0.0.1:{node.cluster.base + index}" for index in seeds)
    node.arguments = ["--join", join, *arguments]
    return node.start()


def test_it_waits_for_its_seed_and_joins_but_a_former_member_does_not(empty):
    seed, node = installed(empty), installed(empty)
    start(node, [0])
    node.wait_for_log("waits for the nodes of --join")
    node.kill()
    node.start()
    seed.start()
    empty.wait_formed()
    assert node.ask("ACL", "USERS") == [b"default", b"user0"]
    assert len(list(node.state_dir.glob("*.former"))) == 2

    serves(new_node(empty).start())
    node.kill()
    start(node, [2])
    wait_until(lambda: empty.formed([seed, node]), 20)
    assert node.log().count(GIVES_UP) == 1


@pytest.mark.parametrize("users, copies", [([b"user0"], b"2"), ([], b"3")], ids=["used", "fresh"])
def test_clones_with_equal_options_form_one_cluster(empty, users, copies):
    first = installed(empty, has_user=bool(users))
    for _ in range(2):
        shutil.copytree(first.state_dir, new_node(empty).state_dir)
    for node in reversed(empty.nodes):
        start(node, [0, 1, 2], "--bootstrap", "yes", "--copies", 3)
    empty.wait_formed()
    assert first.ask("ACL", "USERS") == [b"default", *users]
    assert first.ask("CONFIG", "GET", "copies")[1] == copies


def incarnation(node):
    return int(parse_info(node.ask("INFO", "torc"))["incarnation"])


def test_a_clone_that_waits_for_its_seed_is_not_taken_for_the_member(empty):
    first, clone, joiner = installed(empty), new_node(empty), new_node(empty)
    shutil.copytree(first.state_dir, clone.state_dir)
    serves(first.start())
    start(clone, [3]).wait_answers()
    while incarnation(clone) <= incarnation(first):  # each start adds to it
        clone.kill()
        clone.start().wait_answers()
    start(joiner, [0, 1])
    wait_until(lambda: empty.formed([first, joiner]), 20)
    assert "refused a connection" not in clone.log()


def test_a_founder_keeps_its_cluster_for_nodes_that_join_it(empty):
    founder = start(installed(empty), [1])
    start(new_node(empty), [0])
    empty.wait_formed()
    assert founder.ask("ACL", "USERS") == [b"default", b"user0"]


def test_a_founder_that_names_itself_does_not_wait_for_silent_nodes(empty):
    founder = start(installed(empty), [0], "--bootstrap", "yes")
    serves(founder)
    founder.terminate()
    serves(start(founder, [0, 1, 2], "--bootstrap", "yes"))
    assert founder.ask("ACL", "USERS") == [b"default", b"user0"]


LIBRARY = "#!lua name=kept\nredis.register_function('f', function() return 1 end)"


def test_a_changed_number_of_copies_is_no_reason_to_begin_again(empty):
    node = running(empty)
    well(empty, "copies", 1, "--yes", "--watch")
    node.terminate()
    serves(start(node, [0], "--bootstrap", "yes"))
    assert node.ask("CONFIG", "GET", "copies")[1] == b"1" and GIVES_UP not in node.log()


@pytest.mark.parametrize("words", [
    ("FUNCTION", "LOAD", LIBRARY),
    ("TORC.GROUP", "ADD", "g", "PREFIXES", "p:"),
    ("CONFIG", "SET", "persist", "snapshot"),
    ("CONFIG", "SET", "last-copy-lost", "older"),
], ids=["library", "group", "persist", "last_copy_lost"])
def test_other_options_do_not_cost_what_commands_have_made(empty, words):
    node = running(empty)
    assert node.ask(*words) in (b"OK", b"kept")
    node.terminate()
    serves(start(node, [0], "--bootstrap", "yes", "--databases", 32))
    assert "--databases 32 has no effect" in node.log() and GIVES_UP not in node.log()


def test_users_of_the_options_leave_a_cluster_fresh(empty):
    users = empty.folder / "users.acl"
    users.write_text("user default on nopass ~* &* +@all\nuser app on >secret ~* +get\n")
    node = running(empty, "--aclfile", users)
    serves(node)
    node.terminate()
    serves(start(node, [0], "--bootstrap", "yes", "--databases", 32, "--aclfile", users,
                 "--secret-mode", "none"))
    assert node.ask("CONFIG", "GET", "databases")[1] == b"32"


def test_a_fresh_node_gives_way_although_it_is_listed_first(empty):
    fresh, used = running(empty), installed(empty)
    start(used, [0, 1], "--bootstrap", "yes")
    used.wait_for_log("its cluster is empty")
    fresh.terminate()
    start(fresh, [0, 1], "--bootstrap", "yes")
    empty.wait_formed()
    assert fresh.ask("ACL", "USERS") == [b"default", b"user1"]


def joins(node, seed):
    start(node, [seed.index])
    wait_until(lambda: len(seed.ask("CLUSTER", "NODES").splitlines()) == 2, 20)


@pytest.mark.parametrize("has_user", [False, True], ids=["fresh", "used"])
def test_it_joins_a_single_node_that_forbids_info(empty, has_user):
    seed = running(empty)
    assert seed.ask("ACL", "SETUSER", "default", "-@dangerous") == b"OK"
    joins(installed(empty, has_user), seed)


def test_it_joins_a_single_node_of_the_last_release(empty, old):
    node, seed = installed(empty), new_node(empty)
    seed.program = old.node
    serves(seed.start())
    joins(node, seed)


def test_the_settings_outlive_a_lost_state_file(empty):
    node = installed(empty)
    (node.state_dir / "node.state").unlink()
    serves(node.start())
    assert b"user0" in (node.state_dir / "settings.state.former").read_bytes()


def join_fields(node):
    info = parse_info(node.ask("INFO", "torc"))
    return {name: value for name, value in info.items() if name.startswith("join_seed")}


def await_problems(node, *names):
    """Until every seed has answered or failed, and only these have a problem."""
    def are_reported():
        fields = join_fields(node)
        return (fields and "it has not answered yet" not in fields.values()
                and [name for name in fields if name.endswith("_problem")] == list(names))

    node.wait_answers()
    wait_until(are_reported)


def explanation(node):
    code, _, err = run_at(address(node), "status")
    assert code == UNREACHABLE
    return err


@pytest.mark.parametrize("make", [installed, new_node])
def test_the_tool_names_the_silent_machine_and_the_cure(empty, make):
    first, second, silent = make(empty), make(empty), new_node(empty)
    start(first, [0, 1, 2], "--bootstrap", "yes")
    start(second, [0, 1], "--bootstrap", "yes")  # as if only the first could not reach the third
    await_problems(first, "join_seed2_problem")
    await_problems(second)
    for asked in (first, second):
        err = explanation(asked)
        assert [line for line in err.splitlines() if line.startswith("  ")] == [
            f"  {address(first)} waits for {address(silent)}: cannot connect: Connection refused"]
        assert "open that port" in err and "correct --join" in err and "rank" not in err

    start(silent, [0, 1, 2], "--bootstrap", "yes")
    empty.wait_formed()
    assert [join_fields(node) for node in empty.nodes] == [{}] * 3


def test_the_tool_says_that_nobody_founds_the_cluster(empty):
    node = start(new_node(empty), [0])
    await_problems(node)
    assert "They all answer, but none has a cluster" in explanation(node)


def test_the_reply_of_another_server_adds_no_field(empty):
    with listening_socket() as server:
        server.settimeout(10 * PATIENCE)
        join = f"127.0.0.1:{empty.base},127.0.0.1:{server.getsockname()[1]}"
        node = new_node(empty, "--join", join).start()

        def quotes_the_reply():
            connection, _ = server.accept()
            with connection:
                connection.recv(100)
                connection.sendall(b"-ERR a=1,\x1b\nepoch:9\r\n")
                connection.shutdown(socket.SHUT_WR)
            return "(it says: ERR a?1,??epoch:9)" in join_fields(node).get("join_seed1_problem", "")

        node.wait_answers()
        wait_until(quotes_the_reply)
