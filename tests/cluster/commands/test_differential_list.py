"""Lists against redis-server: the same random commands, and every reply the same."""

from random_lists import ListCommands


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(ListCommands)
