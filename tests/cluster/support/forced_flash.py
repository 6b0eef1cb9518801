"""Clusters whose nodes have flash, and move every string there at once: see DEBUG FLASH-ALL."""

import contextlib

from filling import fill
from memory_peak import send
from torc_cluster import FLASH_DIR, Cluster, parse_info, wait_until


def flash_options(size="32mb"):
    return ["--flash-dir", FLASH_DIR, "--flash-size", size]


def flash_dir(node):
    return node.arguments[node.arguments.index("--flash-dir") + 1]


def nodes_with_flash(cluster):
    return [node for node in cluster.running() if "--flash-dir" in node.arguments]


def force(cluster, is_forced=True):
    for node in nodes_with_flash(cluster):
        assert node.ask("DEBUG", "FLASH-ALL", int(is_forced)) == b"OK"


@contextlib.contextmanager
def forced_cluster(count, arguments=()):
    with Cluster(count, [*arguments, *flash_options()], steady=True) as cluster:
        force(cluster)
        yield cluster


def flash_metric(cluster, name):
    """The sum of a field of INFO flash."""
    infos = [parse_info(node.ask("INFO", "flash")) for node in nodes_with_flash(cluster)]
    return sum(int(info[f"flash_{name}"]) for info in infos)


def wait_absent(cluster, size):
    """Until at least so many bytes of values are only on flash, at all nodes together."""
    wait_until(lambda: flash_metric(cluster, "value_bytes") >= size, 20, f"{size} bytes are only on flash")


def fill_all(node, keys, value):
    """Writes until all the keys exist: a write that the disk does not keep up with evicts one."""
    def is_filled():
        found = send(node, (["EXISTS", key] for key in keys))
        fill(node, [key for key, exists in zip(keys, found) if not exists], value)
        return all(found) and flash_metric(node.cluster, "wait_ms") == 0

    wait_until(is_filled, 60)


def wait_nothing_left(cluster):
    names = ("values", "value_bytes", "live_bytes")
    wait_until(lambda: not any(flash_metric(cluster, name) for name in names), 20, "nothing is left on flash")
