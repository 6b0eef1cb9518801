"""Messages while nodes are killed, stopped for a while, and started again: whoever stays connected gets every
message whose PUBLISH was answered after SUBSCRIBE was, once and in order.

TORC_ROUNDS=N makes more rounds, TORC_SEED=n repeats a run.
"""

import os
import threading
import time

import pytest
import redis
from seeds import generator
from torc_cluster import PATIENCE, wait_until

CHANNELS = ["news", "a:1", "a:2"]
PAUSE = 0.002  # between the messages of a publisher


class Publisher(threading.Thread):
    """Numbers its messages. One whose answer is missing may or may not have been sent."""

    def __init__(self, name, nodes):
        super().__init__()
        self.name, self.nodes = name, nodes
        self.number = 0
        self.answered = []  # (number, when PUBLISH was sent)
        self.ended = threading.Event()

    def run(self):
        node, client = 0, None
        while not self.ended.is_set():
            self.number += 1
            try:
                client = client or redis.Redis(port=self.nodes[node].port, socket_timeout=2 * PATIENCE,
                                               retry=None)
                sent = time.monotonic()
                client.publish(CHANNELS[self.number % len(CHANNELS)], f"{self.name}:{self.number}")
                self.answered.append((self.number, sent))
                time.sleep(PAUSE)
            except redis.RedisError:
                client = None
                node = (node + 1) % len(self.nodes)


class Subscriber(threading.Thread):
    """Notes what it hears in each connection."""

    def __init__(self, node):
        super().__init__()
        self.node = node
        self.sessions = []  # (when it was subscribed, [messages], when it was last connected)
        self.ended = threading.Event()

    def hear(self, raw):
        raw.send(b"SUBSCRIBE news\r\nPSUBSCRIBE a:*\r\n")
        assert raw.reply()[0] == b"subscribe" and raw.reply()[0] == b"psubscribe"
        session = [time.monotonic(), [], None]
        self.sessions.append(session)
        while not self.ended.is_set():
            session[1].append(raw.reply()[-1].decode())
            session[2] = time.monotonic()

    def run(self):
        while not self.ended.is_set():
            try:
                with self.node.raw(limit=3) as raw:
                    self.hear(raw)
            except (OSError, EOFError, AssertionError, TypeError):
                time.sleep(0.01)


def check(session, publisher):
    """Nothing is missing, nothing comes twice."""
    subscribed, messages, _ = session
    numbers = [int(number) for name, number in (message.split(":") for message in messages)
               if name == publisher.name]
    assert len(numbers) == len(set(numbers)), "twice"
    # One whose answer is missing may have been sent by a node that went on later.
    answered = {number for number, _ in publisher.answered}
    ordered = [number for number in numbers if number in answered]
    assert ordered == sorted(ordered), "out of order"
    if ordered:
        due = {number for number, sent in publisher.answered if sent > subscribed and number <= ordered[-1]}
        missing = sorted(due - set(numbers))
        assert not missing, f"{publisher.name} published {missing[:10]} unheard; heard up to {ordered[-1]}"
    return len(numbers)


@pytest.mark.failover
def test_who_stays_connected_misses_nothing(new_cluster):
    rounds = int(os.environ.get("TORC_ROUNDS", 4))
    rng = generator()
    cluster = new_cluster(4, ["--copies", 2])
    publishers = [Publisher(f"p{i}", cluster.nodes[i:] + cluster.nodes[:i]) for i in range(3)]
    subscribers = [Subscriber(node) for node in cluster.nodes for _ in range(2)]
    threads = publishers + subscribers
    for thread in threads:
        thread.start()
    try:
        for _ in range(rounds):
            time.sleep(rng.uniform(0.2, 0.5))
            node = rng.choice(cluster.nodes)
            if rng.random() < 0.5:
                node.kill()
                time.sleep(rng.uniform(0, 2))
                node.start()
            else:
                node.pause()
                time.sleep(rng.uniform(0, 3))
                node.resume()
            wait_until(cluster.formed, 60)
        before = [publisher.number for publisher in publishers]
        wait_until(lambda: all(one.number > number + 50 for one, number in zip(publishers, before)), 30)
        wait_until(lambda: sum(len(session[1]) for one in subscribers for session in one.sessions) > 1000, 60)
    finally:
        for thread in threads:
            thread.ended.set()
        for thread in threads:
            thread.join()
    heard = sum(check(session, publisher) for subscriber in subscribers for session in subscriber.sessions
                for publisher in publishers)
    assert heard > 1000
