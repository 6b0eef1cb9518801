"""Options of the whole cluster that need feature level 6. The stored files of data_samples.py have these
values, so do not change them."""

from persisted import ok, setting

LEVEL_6_SETTINGS = {"slow-node-exclude": "no", "last-copy-lost": "older", "eviction": "hit-density"}


def set_level_6_settings(node):
    for name, value in LEVEL_6_SETTINGS.items():
        ok(node, "CONFIG", "SET", name, value)


def expect_level_6_settings(node):
    assert {name: setting(node, name) for name in LEVEL_6_SETTINGS} == LEVEL_6_SETTINGS
