"""The address that a node announces, on machines with IPv6 or with several interfaces."""

import json
import socket
import subprocess

import pytest

import sentinel_port
from lan import Lan, LanCluster
from libtorc import EXAMPLES, Shell
from ring_tool import WELL, run_at
from torc_cluster import NODE, PATIENCE, SENTINEL_PORT, Cluster, Raw, parse_info, wait_until
from users import http_get

IPV6 = [[f"fd77::{index}/64"] for index in (1, 2, 3)]
BOTH = [[f"fd77::{index}/64", f"10.77.0.{index}/24"] for index in (1, 2)]
NAT = "10.0.2.15"
LINK_LOCAL = "169.254.172.2"
KEYS = [f"key:{number}" for number in range(20)]


def announced(cluster):
    return [parse_info(node.ask("INFO", "torc"))["announce"] for node in cluster.nodes]


def run_on(machine, *command, stdin=""):
    done = subprocess.run([*machine.runner, *map(str, command)], input=stdin, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=20 * PATIENCE, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.fixture(name="check")
def check_fixture(tmp_path):
    """Gives the output of --check-config, which must succeed."""
    return lambda machine, *options: run_on(
        machine, NODE, "--check-config", "--state-dir", tmp_path / "state", "--secret-mode", "none", *options)


def bus_is_open(node, host):
    with node.machine, socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        return probe.connect_ex((host, node.bus_port)) == 0


def use_from(machine, cluster, node):
    """As an application and an operator on another machine, who know only this node."""
    host = cluster.lan.host(node.index)
    lines = "".join(f"SET {key} {node.index}\n" for key in KEYS)
    replies = run_on(machine, "redis-cli", "-c", "-h", host, "-p", node.direct_port, stdin=lines)
    assert replies.splitlines().count("OK") == len(KEYS) and "Redirected" in replies, replies
    with Shell(cluster.address(node), command=(*machine.runner, EXAMPLES / "shell")) as shell:
        assert [shell.ask(f"GET {key}") for key in KEYS] == [str(node.index)] * len(KEYS)
    with machine:
        assert http_get(node, "/view", host=host).status == 200
        with Raw(node.sentinel_port, host=host) as raw:
            master, port = raw.command(*sentinel_port.ADDRESS, "any")
        with Raw(int(port), host=master.decode()) as raw:
            assert raw.command("GET", KEYS[0]) == b"%d" % node.index


def test_a_cluster_forms_on_machines_with_only_ipv6():
    with Lan([*IPV6, ["fd77::9/64"]]) as lan, \
            LanCluster(lan, ["--bind", "::", "--sentinel-port", SENTINEL_PORT], count=3) as cluster:
        assert announced(cluster) == ["fd77::1", "fd77::2", "fd77::3"]
        use_from(lan.machines[3], cluster, cluster[0])
        with lan.machines[3]:
            code, out, err = run_at(cluster.address(cluster[0]), "status", "--json")
        assert (code, err) == (WELL, "") and len(json.loads(out)["nodes"]) == 3, out
        assert not any("this node announces" in node.log() for node in cluster.nodes)


@pytest.mark.failover
def test_a_cluster_on_ipv6_fails_over():
    with Lan([*IPV6, ["fd77::9/64"]]) as lan, \
            LanCluster(lan, ["--bind", "::", "--sentinel-port", SENTINEL_PORT], count=3) as cluster:
        use_from(lan.machines[3], cluster, cluster[0])
        cluster[0].kill_process()
        wait_until(lambda: all(cluster.info(node)["cluster_nodes_down"] == "1" for node in cluster.running()))
        assert cluster[1].ask("MGET", *KEYS) == [b"0"] * len(KEYS)
        use_from(lan.machines[3], cluster, cluster[1])
        cluster[0].start()
        cluster.wait_formed()


def test_an_ipv6_address_that_will_not_last_is_not_announced():
    with Lan([["fd77::1/64"]]) as lan:
        machine = lan.machines[0]
        run_on(machine, "sh", "-c",
               "cd /proc/sys/net/ipv6/conf/eth0 && echo 2 >use_tempaddr && echo 0 >accept_dad")
        machine.add_address("fd78::1/64", "preferred_lft", 0)
        machine.ip("address", "change", "fd77::1/64", "dev", "eth0", "nodad", "mngtmpaddr")
        wait_until(lambda: "temporary" in run_on(machine, "ip", "address"))
        with LanCluster(lan, ["--bind", "::"]) as cluster:
            assert announced(cluster) == ["fd77::1"]


@pytest.mark.parametrize("addresses, bind, expected", [
    (BOTH[0], "::", "10.77.0.1"),
    (BOTH[0], "* -::*", "10.77.0.1"),
    (IPV6[0], "* -::*", "127.0.0.1"),
    (IPV6[0], "0.0.0.0", "127.0.0.1"),
    (["fe80::1/64"], "::", "127.0.0.1")])
def test_ipv6_is_the_default_only_without_ipv4(addresses, bind, expected):
    with Lan([addresses]) as lan, LanCluster(lan, ["--bind", bind]) as cluster:
        assert announced(cluster) == [expected]
        assert bus_is_open(cluster[0], expected)
        assert bus_is_open(cluster[0], "::1") == (bind == "::")


@pytest.mark.parametrize("address, bind, expected", [
    ("fd77::1/64", "::", "fd77::1"),
    ("10.77.0.1/24", "::", "10.77.0.1"),
    ("10.77.0.1/24", "0.0.0.0", "10.77.0.1"),
    ("fd77::1/64", "0.0.0.0", LINK_LOCAL),
    ("fe80::1/64", "::", LINK_LOCAL)])
def test_a_link_local_address_comes_last(address, bind, expected):
    with Lan([[address]], nat=f"{LINK_LOCAL}/22") as lan, LanCluster(lan, ["--bind", bind]) as cluster:
        assert announced(cluster) == [expected]


def test_pods_with_ipv6_and_the_same_link_local_address_form_a_cluster():
    with Lan(IPV6[:2], nat=f"{LINK_LOCAL}/22") as lan, LanCluster(lan, ["--bind", "::"]) as cluster:
        assert announced(cluster) == ["fd77::1", "fd77::2"]


class BootstrappedCluster(Cluster):
    def join_words(self):
        return ["--bootstrap", "yes", "--join", f"127.0.0.1:{self.base}"]


@pytest.mark.parametrize("kind, options, founder", [
    (Cluster, ["--secret-mode", "none"], "127.0.0.1"),
    (BootstrappedCluster, ["--protected-mode", "no"], "127.0.0.1"),
    (Cluster, ["--protected-mode", "no"], "fd77::1")], ids=["protected", "bootstrap", "open"])
def test_nodes_that_share_a_machine_with_only_ipv6_go_on_working(kind, options, founder):
    with Lan(IPV6[:1]) as lan, lan.machines[0], \
            kind(2, ["--bind", "::", "--threads", 1, *options]) as cluster:
        assert announced(cluster) == [founder, "127.0.0.1"]
        lines = "".join(f"SET {key} 1\n" for key in KEYS)
        replies = run_on(lan.machines[0], "redis-cli", "-c", "-p", cluster[0].direct_port, stdin=lines)
        assert replies.splitlines().count("OK") == len(KEYS), replies


def test_nodes_that_share_a_machine_with_only_ipv6_may_listen_as_redis_does():
    """The node that joins has its bus on IPv4, so it could not reach a founder at an IPv6 address."""
    with Lan(IPV6[:1]) as lan, lan.machines[0], \
            Cluster(2, ["--bind", "* -::*", "--threads", 1, "--protected-mode", "no"]) as cluster:
        assert announced(cluster) == ["127.0.0.1", "127.0.0.1"]


@pytest.mark.parametrize("bind, announce", [
    ("0.0.0.0 ::", "{host}"), ("* -::*", "cache-{index}.test"), ("127.0.0.1 ::*", "{host}")])
def test_the_bus_is_open_at_an_announced_ipv6_address(bind, announce):
    with Lan(BOTH) as lan:
        lan.set_names({f"cache-{index}.test": lan.host(index) for index in range(2)})
        with LanCluster(lan, ["--bind", bind, "--announce", announce]) as cluster:
            assert cluster[1].ask("MSET", *(word for key in KEYS for word in (key, 1))) == b"OK"
            assert bus_is_open(cluster[0], "10.77.0.1") == (not bind.startswith("127."))
            assert "this node announces" not in cluster[0].log()


def test_a_bus_on_ipv4_on_a_machine_with_only_ipv6_gets_a_warning(check):
    with Lan(IPV6[:2]) as lan:
        output = check(lan.machines[1], "--bind", "* -::*", "--join", "[fd77::1]:7001")
        assert "set --announce fd77::2," in output, output
        with LanCluster(lan, ["--bind", "* -::*", "--announce", "{host}"]) as cluster:
            assert announced(cluster) == ["fd77::1", "fd77::2"]


def test_an_ipv6_address_beside_a_bus_on_ipv4_gets_a_warning(check):
    warning = "which needs IPv6, but it listens for other nodes only at 0.0.0.0. Set --bind ::"
    with Lan(BOTH[:1]) as lan:
        lan.set_names({"six.test": "fd77::1", "four.test": "10.77.0.1"})
        for host, is_wrong in [("fd77::1", True), ("six.test", True),
                               ("four.test", False), ("192.0.2.1", False)]:
            output = check(lan.machines[0], "--bind", "0.0.0.0", "--announce", host)
            assert (warning in output) == is_wrong, output
        with LanCluster(lan, ["--bind", "0.0.0.0", "--announce", "fd77::1"]) as cluster:
            cluster[0].wait_for_log(warning)
        with LanCluster(lan, ["--bind", "0.0.0.0", "--announce", "six.test"]) as cluster:
            cluster[0].wait_for_log("If the name has only IPv6 addresses, set --bind ::")


def test_a_first_interface_that_does_not_lead_to_the_seeds_gets_a_warning(check):
    with Lan([["10.77.0.1/24"], ["10.77.0.2/24", "fd77::2/64"]], nat=f"{NAT}/24") as lan:
        lan.set_names({"seed.test": "10.77.0.1"})
        for bind, seed, cure in [("0.0.0.0", "10.77.0.1", "--announce 10.77.0.2"),
                                 ("0.0.0.0", "seed.test", "--announce 10.77.0.2"),
                                 ("127.0.0.1", "10.77.0.1", "--bind 10.77.0.2"),
                                 ("::", "[fd77::1]", "--announce fd77::2"),
                                 ("0.0.0.0", "[fd77::1]", "--bind fd77::2")]:
            assert f"set {cure}," in check(lan.machines[1], "--bind", bind, "--join", f"{seed}:7001")
        for options in (["--join", "10.0.2.16:7001"], ["--join", "127.0.0.1:7001"],
                        ["--join", "unknown.test:7001"],
                        ["--join", "10.77.0.1:7001", "--announce", "192.0.2.1"]):
            assert "this node announces" not in check(lan.machines[1], "--bind", "0.0.0.0", *options)

        with LanCluster(lan, ["--bind", "0.0.0.0"], count=1) as cluster:
            node = cluster.start_next()
            node.wait_for_log(f"this node announces {NAT}, but it reaches 10.77.0.1 (--join) from 10.77.0.2")
            node.wait_answers()
            assert announced(cluster) == [NAT, NAT]
        with LanCluster(lan, ["--bind", "0.0.0.0", "--announce", "{host}"]) as cluster:
            assert announced(cluster) == ["10.77.0.1", "10.77.0.2"]
