"""Clients route by what COMMAND says, and users' rules name categories. So neither changes by accident."""

from released import each_of, from_level

ARITY, FLAGS, CATEGORIES, SUBCOMMANDS = 1, 2, 6, 9
# The categories that a command has gained since 0.3.0. CHANGELOG.md names each.
STRICTER = {b"ft.dropindex": {b"dangerous"}}


def described(node):
    """COMMAND INFO by name, with subcommands beside their containers."""
    rows = node.ask("COMMAND", "INFO")
    rows += [sub for row in rows for sub in row[SUBCOMMANDS]]
    return {row[0]: [*row[:CATEGORIES], set(row[CATEGORIES]), *row[CATEGORIES + 1:SUBCOMMANDS]]
            for row in rows}


@each_of(from_level(3))
def test_commands_are_described_as_in_the_release(cluster, new_cluster, old):
    before, now = new_cluster(1, program=old.node)[0], cluster[0]
    expected, found = described(before), described(now)
    assert len(expected) > 500
    if old.level == 3:
        for name, gained in STRICTER.items():
            expected[name][CATEGORIES] |= {b"@" + category for category in gained}
        expected[b"torc.recover"][ARITY] = -2  # KEEP-OLDER names a node
        expected[b"ft.info"][FLAGS].remove(b"noscript")
    if old.level <= 6:
        expected[b"script|debug"][ARITY] = -3  # it takes an engine, as in Valkey 9.1
        expected[b"torc.group|size"][ARITY] = -3  # without prefixes, it measures a removal
    assert {name: found.get(name) for name in expected} == expected

    assert now.ask("ACL", "CAT") == before.ask("ACL", "CAT")
    for category in before.ask("ACL", "CAT"):
        gained = {name for name in STRICTER if category in STRICTER[name]}
        members = set(now.ask("ACL", "CAT", category)) & set(expected)
        assert members == set(before.ask("ACL", "CAT", category)) | gained, category
