"""Strings, expiry and commands on whole keys against redis-server. No reply depends on the clock: each time
is past or far ahead."""

from random_strings import StringCommands


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(StringCommands)
