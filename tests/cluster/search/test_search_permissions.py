"""What a user needs to change a search index, or to delete its keys."""

import contextlib

import pytest
from persisted import ok
from torc_cluster import encode, pairs

SHOP = ("~cart:*", "%R~price:*", "+@all", "-@dangerous")
FIELD = ("SCHEMA", "a", "TAG")


@contextlib.contextmanager
def user(node, *rules):
    ok(node, "ACL", "SETUSER", "shop", "on", ">word", *rules)
    try:
        with node.raw() as raw:
            assert raw.command("AUTH", "shop", "word") == b"OK"
            yield raw
    finally:
        node.ask("ACL", "DELUSER", "shop")


def is_denied(reply):
    return str(reply).startswith("NOPERM")


@pytest.mark.parametrize("rules, drops, deletes", [
    (["-del"], False, False), ([], False, False), (["+ft.dropindex", "-del"], True, False),
    (["+ft.dropindex", "-del", "(+del ~other:*)"], True, False), (["+ft.dropindex"], True, True)])
def test_dropping_is_dangerous_and_deleting_needs_del(cluster, rules, drops, deletes):
    node = cluster[0]
    ok(node, "HSET", "cart:1", "a", "x")
    with user(node, *SHOP, *rules) as raw:
        assert raw.command("FT.CREATE", "carts", "PREFIX", 1, "cart:", *FIELD) == b"OK"
        assert is_denied(raw.attempt("FT.DROPINDEX", "carts", "DD")) != deletes
        assert node.ask("EXISTS", "cart:1") == (0 if deletes else 1)
        assert is_denied(raw.attempt("FT.DROPINDEX", "carts")) != drops
    assert len(node.ask("FT._LIST")) == (0 if drops else 1)


@pytest.mark.parametrize("in_multi", [False, True])
def test_who_only_reads_a_prefix_cannot_change_its_indexes(cluster, in_multi):
    node = cluster[0]
    ok(node, "HSET", "price:1", "a", "x")
    ok(node, "FT.CREATE", "prices", "PREFIX", 1, "price:", *FIELD)
    ok(node, "FT.CREATE", "carts", "PREFIX", 1, "cart:", *FIELD)
    ok(node, "FT.ALIASADD", "offers", "prices")
    ok(node, "FT.ALIASADD", "baskets", "carts")
    with user(node, *SHOP, "+ft.dropindex") as raw:
        for words in (("FT.ALTER", "prices", "SCHEMA", "ADD", "b", "TAG"),
                      ("FT.ALTER", "offers", "SCHEMA", "ADD", "b", "TAG"),
                      ("FT.DROPINDEX", "prices"), ("FT.DROPINDEX", "offers"),
                      ("FT.DROPINDEX", "offers", "DD"), ("FT.ALIASDEL", "offers"),
                      ("FT.ALIASADD", "mine", "prices"),
                      ("FT.ALIASUPDATE", "offers", "carts"), ("FT.ALIASUPDATE", "baskets", "prices"),
                      ("FT.CREATE", "mine", "PREFIX", 2, "cart:", "price:", *FIELD)):
            if in_multi:
                assert [raw.command("MULTI"), raw.command(*words)] == [b"OK", b"QUEUED"]
            assert is_denied(raw.command("EXEC")[0] if in_multi else raw.attempt(*words)), words
        assert raw.command("FT.SEARCH", "offers", "*", "NOCONTENT") == [1, b"price:1"]
        assert raw.command("FT.ALTER", "baskets", "SCHEMA", "ADD", "b", "TAG") == b"OK"
        assert raw.command("FT.ALIASDEL", "baskets") == b"OK"


def test_an_alias_that_another_user_gets_first_is_not_taken_from_it(cluster):
    """Of two changes at the same time, one is planned again. Its user is then checked again."""
    ok(cluster[0], "FT.CREATE", "prices", "PREFIX", 1, "price:", *FIELD)
    ok(cluster[0], "FT.CREATE", "carts", "PREFIX", 1, "cart:", *FIELD)
    with user(cluster[1], *SHOP) as shop, cluster[0].raw() as owner:
        for number in range(20):
            alias = f"alias{number}"
            owner.send(encode("FT.ALIASUPDATE", alias, "prices"))
            reply = shop.attempt("FT.ALIASUPDATE", alias, "carts")
            assert owner.reply() == b"OK"
            assert reply == b"OK" or is_denied(reply)
            assert pairs(ok(cluster[0], "FT.INFO", alias))[b"index_name"] == b"prices"


def test_separate_patterns_may_give_the_rights_to_read_and_to_write(cluster):
    with user(cluster[0], "%R~*", "%W~cart:*", "+@all") as raw:
        assert raw.command("FT.CREATE", "carts", "PREFIX", 1, "cart:", *FIELD) == b"OK"
        assert raw.command("FT.DROPINDEX", "carts", "DD") == b"OK"


def test_what_looks_into_a_database_needs_permission_for_it(cluster):
    with user(cluster[0], "~*", "+@all", "db=1") as raw:
        commands = [("FT._LIST",), ("CLUSTER", "COUNTKEYSINSLOT", 0), ("CLUSTER", "GETKEYSINSLOT", 0, 1)]
        assert [is_denied(raw.attempt(*words)) for words in commands] == [True] * 3
        assert raw.command("SELECT", 1) == b"OK"
        assert [raw.command(*words) for words in commands] == [[], 0, []]
