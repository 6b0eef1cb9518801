"""Consumer groups against redis-server: the same random commands, and every reply the same.

Both sides have their own clocks, so times are not compared; entries get their time by XCLAIM where it decides
on something."""

from random_stream_groups import GroupCommands


def test_all_that_clients_see_is_as_in_redis(comparison):
    comparison.run(GroupCommands)
