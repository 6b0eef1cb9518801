"""Thousands of clients send transactions over slots at once. They wait at the door, and none fails."""

import contextlib
import random
import resource

import pytest

from node_figures import counter
from seeds import SEED
from torc_cluster import encode

CLIENTS = 12_000
ROUNDS = 3
SCRIPT = "for _, key in ipairs(KEYS) do redis.call('set', key, 1) end return redis.status_reply('OK')"
FORMS = {"MSET": (lambda keys: ("MSET", *(word for key in keys for word in (key, 1))), b"OK"),
         "SUNIONSTORE": (lambda keys: ("SUNIONSTORE", *keys), 0),
         "script": (lambda keys: ("EVAL", SCRIPT, len(keys), *keys), b"OK")}


@pytest.mark.long
@pytest.mark.parametrize("form", FORMS)
def test_a_surge_of_transactions_is_made(new_cluster, form):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    words, expected = FORMS[form]
    choices = random.Random(SEED)
    cluster = new_cluster(3, ["--threads", 1, "--proxy-timeout-ms", 1000])  # shorter than the surge
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster[number % 3].raw(limit=120)) for number in range(CLIENTS)]

        def send(client):
            client.send(encode(*words([f"key:{choices.randrange(10**6)}" for _ in range(10)])))

        for client in clients:
            send(client)
        for left in reversed(range(ROUNDS)):
            for client in clients:
                assert client.reply() == expected
                if left > 0:
                    send(client)
    assert sum(counter(node, "transactions_restarted") for node in cluster.nodes) < CLIENTS * ROUNDS
