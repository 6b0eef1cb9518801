"""Containers that outlive their neighbours do not keep their pages from other keys."""

import re

import pytest

from memory_peak import MIB, assert_within, send, send_well
from thinned_containers import FULL_SIZE, KINDS, find_whole, write_and_thin, write_strings
from torc_cluster import parse_info, wait_until


@pytest.mark.long
@pytest.mark.resident
@pytest.mark.parametrize("name", KINDS)
def test_keys_get_the_memory_of_deleted_containers(new_cluster, name):
    node = new_cluster(1, ["--threads", 2, "--memory", FULL_SIZE])[0]
    kind = KINDS[name]
    kept = write_and_thin(node, kind, FULL_SIZE)
    assert len(kept) > kind.keys / 20
    dumps = [kind.command("DUMP {key}", key) for key in kept[:20]]
    before = send(node, dumps)
    write_strings(node, kind, kept, 2 * FULL_SIZE)
    assert int(parse_info(node.ask("INFO", "memory"))["used_memory"]) >= 0.75 * FULL_SIZE
    assert find_whole(node, kind, kept) == kept
    assert send(node, dumps) == before
    assert_within(node, FULL_SIZE)


@pytest.mark.long
@pytest.mark.resident
def test_what_a_helper_has_freed_keeps_no_pages(new_cluster):
    """It frees in the order of the hashes, so the last blocks, which its cache holds, lie far apart."""
    node = new_cluster(1, ["--threads", 1])[0]

    def holes():
        report = node.ask("MEMORY", "MALLOC-STATS")
        allocated, active = re.search(rb"Allocated: (\d+), active: (\d+)", report).groups()
        return int(active) - int(allocated)

    for size in (50, 110, 230):
        send_well(node, (("SADD", "set", *(f"{first + n:0{size}}" for n in range(100)))
                         for first in range(0, 100_000, 100)))
    assert node.ask("UNLINK", "set") == 1
    wait_until(lambda: parse_info(node.ask("INFO", "memory"))["lazyfree_pending_bytes"] == "0", 60)
    wait_until(lambda: holes() < 6 * MIB, 20)
