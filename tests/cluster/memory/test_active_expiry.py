"""DEBUG SET-ACTIVE-EXPIRE, by which test suites of applications keep expired keys in place."""

import time

from torc_cluster import parse_info, wait_until

KEYS = 60


def test_expired_keys_stay_while_no_node_looks_for_them(cluster):
    def expired():
        return sum(int(parse_info(node.ask("INFO", "stats"))["expired_keys"]) for node in cluster.nodes)

    with cluster[0].raw() as raw:
        assert raw.command("DEBUG", "SET-ACTIVE-EXPIRE", 0) == b"OK"
        try:
            for number in range(KEYS):
                raw.command("SET", f"kept:{number}", 1, "PX", 50)
            time.sleep(0.4)  # for a search that must not come
            before = expired()
            assert raw.command("GET", "kept:0") is None
        finally:
            raw.command("DEBUG", "SET-ACTIVE-EXPIRE", 1)
    wait_until(lambda: expired() >= before + KEYS)
