"""Tenants of every form, which a release sets and every later version must still have. The stored files of
data_samples.py have them, so do not change these."""

from persisted import ok
from torc_cluster import pairs

MEGABYTE = 1 << 20
ALL_DATABASES = -1
FIELDS = (b"name", b"db", b"prefixes", b"evict", b"limit")
TENANTS = [
    [b"literal", ALL_DATABASES, [b"\\xac", b"star:*"], b"default", 0],
    [b"pages", 5, [], b"any", 64 * MEGABYTE],
    [b"sessions", 0, [b"session:", b"\xac\xed\x00\x05"], b"never", MEGABYTE],
    [b"tags", ALL_DATABASES, [b"doc:", b"it's tagged"], b"expiring", 0],
]


def set_tenants(node):
    ok(node, "TORC.TENANT", "SET", "removed", "DB", 9)  # leaves a gap in the ids
    for name, database, prefixes, evict, limit in TENANTS:
        words = [word for prefix in prefixes for word in ("PREFIX", prefix)]
        if database != ALL_DATABASES:
            words += ["DB", database]
        if evict != b"default":
            words += ["EVICT", evict]
        if limit:
            words += ["LIMIT", limit]
        ok(node, "TORC.TENANT", "SET", name, *words)
    ok(node, "TORC.TENANT", "REMOVE", "removed")


def listed(node, *fields):
    return [[pairs(tenant)[field] for field in fields] for tenant in ok(node, "TORC.TENANT", "LIST")]


def expect_tenants(node):
    assert listed(node, *FIELDS) == TENANTS
    assert "tenant 'sessions'" in str(node.ask("SET", b"\xac\xed\x00\x05large", b"x" * 2 * MEGABYTE))
