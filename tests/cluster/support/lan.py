"""Machines on one network, whose addresses and names a test chooses and changes.

    with Lan([["fd77::1/64"], ["fd77::2/64"]]) as lan, LanCluster(lan, ["--bind", "::"]) as cluster:

Each machine is a network namespace with the interface eth0, which a bridge connects to the others. For faults
between machines, see netns.py.
"""

import contextlib
import os
import pathlib
import shutil

from netns import Namespace, ip, remove_leftovers
from torc_cluster import Cluster, Node


class Machine(Namespace):
    def __init__(self, name):
        super().__init__(name)
        self.runner = ("ip", "netns", "exec", name)
        self.etc = pathlib.Path("/etc/netns") / name  # see ip-netns(8)
        self.etc.mkdir(parents=True, exist_ok=True)
        (self.etc / "nsswitch.conf").write_text("hosts: files\n")
        (self.etc / "hosts").touch()

    def ip(self, *words):
        ip("-n", self.name, *words)

    def add_address(self, address, *flags, device="eth0"):
        """It can be used at once: an IPv6 address would first be tested for duplicates."""
        self.ip("address", "add", address, "dev", device, *(["nodad"] if ":" in address else []), *flags)

    def add_interface(self, device, address):
        """One that leads to no other machine."""
        self.ip("link", "add", device, "up", "type", "veth", "peer", f"{device}-end")
        self.ip("link", "set", f"{device}-end", "up")
        self.add_address(address, device=device)

    def close(self):
        shutil.rmtree(self.etc)
        super().close()


class Lan:
    """`addresses` has a list for each machine. With `nat`, each machine has an earlier interface with that
    address, as under Vagrant."""

    def __init__(self, addresses, nat=None):
        self.addresses, self.nat = addresses, nat
        self.machines = []
        self.stack = contextlib.ExitStack()

    def __enter__(self):
        remove_leftovers()
        with contextlib.ExitStack() as stack:
            hub = Namespace(f"torc-test-{os.getpid()}-hub")
            stack.callback(hub.close)
            ip("-n", hub.name, "link", "add", "bridge0", "up", "type", "bridge", "mcast_snooping", 0)
            for index, addresses in enumerate(self.addresses):
                machine = Machine(f"torc-test-{os.getpid()}-lan{index}")
                stack.callback(machine.close)
                self.machines.append(machine)
                if self.nat is not None:
                    machine.add_interface("nat0", self.nat)
                machine.ip("link", "add", "eth0", "up", "type", "veth", "peer", f"port{index}",
                           "netns", hub.name)
                ip("-n", hub.name, "link", "set", f"port{index}", "up", "master", "bridge0")
                for address in addresses:
                    machine.add_address(address)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *_):
        self.stack.close()

    def host(self, index):
        """The first address that the machine was given."""
        return self.addresses[index][0].split("/")[0]

    def set_names(self, hosts):
        """{name: address}, for all machines."""
        for machine in self.machines:
            with open(machine.etc / "hosts", "r+") as file:  # running nodes have this very file mounted
                file.write("".join(f"{host} {name}\n" for name, host in hosts.items()))
                file.truncate()


class LanNode(Node):
    """A node on the machine of its index. In its options, {host} and {index} stand for that machine's. The
    test asks it from that machine, over loopback."""

    def __init__(self, cluster, index, port, arguments):
        self.machine = cluster.lan.machines[index]
        self.runner = self.machine.runner
        words = [word.format(host=cluster.lan.host(index), index=index) for word in arguments]
        super().__init__(cluster, index, port, ["--threads", 2, "--protected-mode", "no", *words])

    def raw(self, direct=False, limit=10.0):
        with self.machine:
            return super().raw(direct, limit)


class LanCluster(Cluster):
    node_class = LanNode

    def __init__(self, lan, arguments=(), count=None):
        self.lan = lan
        super().__init__(len(lan.machines) if count is None else count, arguments)

    def address(self, node, port=None):
        """HOST:PORT, as other machines reach the node."""
        host = self.lan.host(node.index)
        return f"{f'[{host}]' if ':' in host else host}:{port or node.port}"

    def join_words(self):
        running = ",".join(map(self.address, self.running()))
        return ["--join", running] if running else []
