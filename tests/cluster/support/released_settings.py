"""Options of the whole cluster that need feature level 6 or 8. The stored files of data_samples.py have
these values, so do not change them."""

from persisted import ok, setting

LEVEL_6_SETTINGS = {"slow-node-exclude": "no", "last-copy-lost": "older", "eviction": "hit-density"}
REPLACE_AFTER = "4711"


def set_level_6_settings(node):
    for name, value in LEVEL_6_SETTINGS.items():
        ok(node, "CONFIG", "SET", name, value)


def expect_level_6_settings(node):
    assert {name: setting(node, name) for name in LEVEL_6_SETTINGS} == LEVEL_6_SETTINGS


def set_level_8_settings(node):
    ok(node, "CONFIG", "SET", "replace-after", REPLACE_AFTER)


def expect_level_8_settings(node):
    assert setting(node, "replace-after") == REPLACE_AFTER
