"""The seed of the tests decides the ids of their nodes."""

import pytest

import seeds
from torc_cluster import Cluster


@pytest.mark.long
def test_a_seed_repeats_the_ids_of_nodes(new_cluster, monkeypatch):
    def next_id():
        return new_cluster(1, ["--threads", 1])[0].ask("CLUSTER", "MYID")

    with Cluster.seeded_for("a test"):
        first, second = next_id(), next_id()
    with Cluster.seeded_for("a test"):
        assert next_id() == first != second
    monkeypatch.setattr(seeds, "SEED", seeds.SEED + 1)
    with Cluster.seeded_for("a test"):
        assert next_id() != first
