"""Containers that outlive their neighbours do not keep their pages from other keys."""

import pytest

from memory_peak import assert_within, send
from thinned_containers import FULL_SIZE, KINDS, find_whole, write_and_thin, write_strings
from torc_cluster import parse_info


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
