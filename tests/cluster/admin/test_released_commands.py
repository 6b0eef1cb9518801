"""Clients route by what COMMAND says, and users' rules name categories. So neither changes by accident."""

CATEGORIES, SUBCOMMANDS = 6, 9


def described(node):
    """COMMAND INFO by name, with subcommands beside their containers."""
    rows = node.ask("COMMAND", "INFO")
    rows += [sub for row in rows for sub in row[SUBCOMMANDS]]
    return {row[0]: [*row[:CATEGORIES], set(row[CATEGORIES]), *row[CATEGORIES + 1:SUBCOMMANDS]]
            for row in rows}


def test_commands_are_described_as_in_the_release(cluster, new_cluster, old):
    before, now = new_cluster(1, program=old.node)[0], cluster[0]
    expected, found = described(before), described(now)
    assert len(expected) > 500
    assert {name: found.get(name) for name in expected} == expected

    assert now.ask("ACL", "CAT") == before.ask("ACL", "CAT")
    for category in before.ask("ACL", "CAT"):
        members = set(now.ask("ACL", "CAT", category)) & set(expected)
        assert members == set(before.ask("ACL", "CAT", category)), category
