"""Options of the whole cluster. The stored files of data_samples.py have these values, so do not change
them."""

from persisted import ok, setting

POLICIES = {"slow-node-exclude": "no", "last-copy-lost": "older", "eviction": "hit-density"}
REPLACE_AFTER = "4711"


def set_policies(node):
    for name, value in POLICIES.items():
        ok(node, "CONFIG", "SET", name, value)


def expect_policies(node):
    assert {name: setting(node, name) for name in POLICIES} == POLICIES


def set_replace_after(node):
    ok(node, "CONFIG", "SET", "replace-after", REPLACE_AFTER)


def expect_replace_after(node):
    assert setting(node, "replace-after") == REPLACE_AFTER
