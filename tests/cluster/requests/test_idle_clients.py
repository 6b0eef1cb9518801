"""--idle-timeout."""

import pytest

from torc_cluster import wait_until


@pytest.mark.long
def test_a_client_that_has_waited_is_idle_only_from_its_reply_on(new_cluster):
    node = new_cluster(1)[0]
    with node.raw() as raw:
        number = raw.command("CLIENT", "ID")

        def idle_seconds():
            return int(node.client().client_list(client_id=[str(number)])[0]["idle"])

        raw.send(b"BLPOP queue 0\r\n")
        wait_until(lambda: idle_seconds() >= 3)
        assert node.ask("CONFIG", "SET", "timeout", 3) == b"OK"
        assert node.ask("RPUSH", "queue", "job") == 1 and raw.reply() == [b"queue", b"job"]
        node.cluster.settle()
        assert idle_seconds() < 3 and raw.command("PING") == b"PONG"
