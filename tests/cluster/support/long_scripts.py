"""Scripts that keep their slots busy."""

import threading

import pytest
import redis

from torc_cluster import key_for

BUSY_SCRIPT = "redis.log(redis.LOG_WARNING, 'looping') while true do end"


def key_of(cluster, node, prefix="key"):
    primaries = cluster.primaries()
    return key_for(lambda slot: primaries[slot] is node, prefix)


def error_of(function, *arguments):
    with pytest.raises(redis.ResponseError) as caught:
        function(*arguments)
    return str(caught.value)


class Running:
    """A script that a client of its own waits for."""

    def __init__(self, node, script, *words):
        self.result = None
        self.client = node.client(socket_timeout=60)
        self.thread = threading.Thread(target=self._run, args=(script, *words))
        self.thread.start()

    def _run(self, *words):
        try:
            self.result = self.client.eval(*words)
        except redis.RedisError as error:
            self.result = error

    def wait(self):
        self.thread.join(60)
        assert not self.thread.is_alive()
        return self.result


def is_busy(client, key):
    try:
        client.touch(key)  # a replica would answer GET
        return False
    except redis.ResponseError as error:
        return "Redis is busy running a script" in str(error)
