"""Eight clients count by WATCH over slots, work off a queue and listen to messages, while nodes are killed
and stopped and the network between them is cut. Nothing is lost, and nothing happens twice.

Everything that a client does has a name. It sets a key and publishes a message of that name, so the keys say
in the end what has taken effect.

TORC_ROUNDS=50 has so many faults one after the other. TORC_SEED=n repeats their sequence.
"""

import collections
import dataclasses
import os
import threading
import time

import pytest
import redis

from netns import NetCluster, Network
from recovery import fast_arguments, lease_seconds, wait_recovered
from seeds import SEED, generator
from torc_cluster import encode, wait_until

ROUNDS = int(os.environ.get("TORC_ROUNDS", "3"))
CLIENTS = 8
PAUSE = 0.01  # between the actions of a client
COUNTERS = ["count:left", "count:right"]
LEDGER, WAITING, ACTIVE, DONE = "ledger", "{jobs}:waiting", "jobs:active", "jobs:done"
MARK = "{jobs}:did:"  # in the slot of the waiting jobs, so that a push stays in one slot
NEWS, EVENTS = b"news", b"__keyevent@0__:set"
FINISH = """
    if redis.call('lrem', KEYS[1], 1, ARGV[1]) ~= 1 then return redis.error_reply('LOST ' .. ARGV[1]) end
    redis.call('rpush', KEYS[2], ARGV[1])
    redis.call('set', KEYS[3], 1)
    redis.call('publish', 'news', ARGV[2])
    return 1"""


@dataclasses.dataclass
class Action:
    """One that was answered with success."""
    kind: str
    name: str
    sent: float
    answered: float


class Worker(threading.Thread):
    """Does one thing after the other at one node."""

    def __init__(self, node, number):
        super().__init__()
        self.node = node
        self.number = number
        self.rng = generator(number)
        self.actions = []
        self.stopped = []  # names of transactions that WATCH has stopped
        self.taken = []  # jobs
        self.wrong = []
        self.raw = None
        self.ended = threading.Event()

    def ask(self, *commands):
        self.raw.send(b"".join(encode(*words) for words in commands))
        replies = [self.raw.reply() for _ in commands]
        for reply in replies:
            if isinstance(reply, Exception):
                raise reply
        return replies[-1]

    def transact(self, name, *commands):
        replies = self.ask(("MULTI",), *commands, ("SET", MARK + name, 1), ("PUBLISH", NEWS, name), ("EXEC",))
        if replies is None:
            self.stopped.append(name)
        return replies is not None

    def count(self, name):
        counters = self.rng.sample(COUNTERS, 2)  # so either is the home slot
        self.ask(("WATCH", *counters))
        values = [int(self.ask(("GET", key))) + 1 for key in counters]
        done = self.transact(name, *[("SET", key, value) for key, value in zip(counters, values)],
                             ("RPUSH", LEDGER, f"{values[0]} {name}"))
        if done and values[0] != values[1]:
            self.wrong.append(f"{name} has counted on from {values}")
        return done

    def push(self, name):
        return self.transact(name, ("LPUSH", WAITING, name))

    def work(self, name):
        job = self.ask(("BLMOVE", WAITING, ACTIVE, "RIGHT", "LEFT", 0.05))
        if job is not None:
            self.taken.append(job.decode())
            self.ask(("EVAL", FINISH, 3, ACTIVE, DONE, MARK + name, job, name))
        return job is not None

    def run(self):
        number = 0
        while not self.ended.wait(PAUSE):
            number += 1
            name = f"{self.number}.{number}"
            action = self.rng.choice([self.count, self.count, self.push, self.work])
            try:
                self.connect()
                sent = time.monotonic()
                if action(name):
                    self.actions.append(Action(action.__name__, name, sent, time.monotonic()))
            except (OSError, EOFError, redis.RedisError) as error:  # nothing was done, or nobody knows
                if isinstance(error, redis.RedisError) and \
                        not str(error).startswith(("UNCERTAIN", "CLUSTERDOWN", "TRYAGAIN", "BUSY")):
                    self.wrong.append(f"{name}: {error}")
                self.disconnect()
        self.disconnect()

    def connect(self):
        if self.raw is None:
            self.raw = self.node.raw(limit=15)
            self.ask(("EXISTS", LEDGER))  # fails until a node that has just started has joined

    def disconnect(self):
        if self.raw is not None:
            self.raw.socket.close()
        self.raw = None


@dataclasses.dataclass
class Session:
    """What one connection has heard."""
    subscribed: float
    news: list
    events: list


class Listener(threading.Thread):
    """Listens at one node until it hears "end", and connects again whenever it must."""

    def __init__(self, node):
        super().__init__()
        self.node = node
        self.sessions = []
        self.ended = threading.Event()

    def listen(self, raw):
        raw.send(encode("SUBSCRIBE", NEWS, EVENTS))
        if any(isinstance(raw.reply(), Exception) for _ in range(2)):
            return
        session = Session(time.monotonic(), [], [])
        self.sessions.append(session)
        while not self.ended.is_set():
            _, channel, text = raw.reply()
            if channel == NEWS:
                session.news.append(text.decode())
            elif text.startswith(MARK.encode()):
                session.events.append(text.decode().removeprefix(MARK))
            if text == b"end":
                self.ended.set()

    def run(self):
        while not self.ended.wait(PAUSE):
            try:
                with self.node.raw(limit=15) as raw:
                    self.listen(raw)
            except (OSError, EOFError):
                pass


def fail(kind, rng, cluster):
    """One fault, for a while."""
    node = rng.choice(cluster.nodes)
    other = rng.choice(cluster.network.others(node.index))
    print(f"{time.monotonic():.3f}: {kind} {node.index}")
    if kind == "kill":
        node.kill()
    elif kind == "pause":
        node.pause()
    else:
        rng.choice([lambda: cluster.network.isolate(node.index), lambda: cluster.network.deafen(node.index),
                    lambda: cluster.network.cut([node.index], [other])])()
    time.sleep(rng.uniform(0.4, 4) * lease_seconds(cluster))
    if kind == "kill":
        node.start()
    elif kind == "pause":
        node.resume()
    else:
        cluster.network.heal()


def doubled(items):
    return [item for item, count in collections.Counter(items).items() if count > 1]


def read(cluster, *words):
    def reply():
        replied = cluster[0].ask(*words)
        return not isinstance(replied, Exception) and [replied]

    return wait_until(reply, 30)[0]


def read_list(cluster, key):
    return [item.decode() for item in read(cluster, "LRANGE", key, 0, -1)]


def check_counters(cluster, actions):
    numbers, names = zip(*(entry.split() for entry in read_list(cluster, LEDGER)))
    assert list(map(int, numbers)) == list(range(1, len(numbers) + 1)), "a count was lost"
    assert [int(value) for value in read(cluster, "MGET", *COUNTERS)] == [len(numbers)] * 2
    assert not doubled(names)
    assert {action.name for action in actions if action.kind == "count"} <= set(names)
    return set(names)


def check_jobs(cluster, actions, workers):
    waiting, active, done = (read_list(cluster, key) for key in (WAITING, ACTIVE, DONE))
    taken = [job for worker in workers for job in worker.taken]
    assert not doubled(waiting + active + done) and not doubled(taken)
    assert {action.name for action in actions if action.kind == "push"} <= {*waiting, *active, *done}
    assert set(done) <= set(taken) <= {*active, *done}
    return {*waiting, *active, *done}, len(done)


def check_session(session, actions, effective):
    news = [name for name in session.news if name != "end"]
    for names in (news, session.events):
        assert not doubled(names)
        assert not set(names) - effective, "it has heard of something that has not taken effect"
    # Whatever was answered before another action began comes before it.
    by_name = {action.name: action for action in actions}
    latest_sent = 0
    for action in (by_name[name] for name in news if name in by_name):
        assert action.answered > latest_sent, f"{action.name} came too late"
        latest_sent = max(latest_sent, action.sent)
    until = float("inf") if "end" in session.news else latest_sent  # or it has ended
    due = {action.name for action in actions if session.subscribed < action.sent and action.answered < until}
    missed = sorted((by_name[name] for name in due - set(news)), key=lambda action: action.sent)
    last = [by_name.get(name, name) for name in session.news[-3:]]
    assert not missed, f"since {session.subscribed}: missed {len(missed)} from {missed[0]} on; heard {last}"
    return len(news)


def check(cluster, workers, listeners):
    actions = [action for worker in workers for action in worker.actions]
    effective = {key.decode().removeprefix(MARK) for key in read(cluster, "KEYS", MARK + "*")}
    assert not [wrong for worker in workers for wrong in worker.wrong]
    assert {action.name for action in actions} <= effective
    assert not effective & {name for worker in workers for name in worker.stopped}
    counts = check_counters(cluster, actions)
    jobs, finished = check_jobs(cluster, actions, workers)
    assert counts | jobs <= effective and len(effective) == len(counts) + len(jobs) + finished
    sessions = [session for listener in listeners for session in listener.sessions]
    heard = sum(check_session(session, actions, effective) for session in sessions)
    assert heard > 0 and any(session.events for session in sessions)
    print(f"{len(counts)} counts, {len(jobs)} jobs, {finished} finished; {len(effective) - len(actions)} of "
          f"these unanswered; {heard} messages heard in {len(sessions)} connections")


def wait_progress(workers):
    def totals():
        return collections.Counter(action.kind for worker in workers for action in worker.actions)

    before = totals()
    wait_until(lambda: all((totals() - before)[kind] >= 10 for kind in ("count", "push", "work")), 60)


@pytest.mark.failover
def test_nothing_is_lost_or_doubled():
    rng = generator()
    with Network(3, SEED) as network, NetCluster(network, fast_arguments(500)) as cluster:
        wait_recovered(cluster)
        assert cluster[0].ask("MSET", COUNTERS[0], 0, COUNTERS[1], 0) == b"OK"
        assert cluster[0].ask("CONFIG", "SET", "notify-keyspace-events", "E$") == b"OK"
        workers = [Worker(cluster[number % 3], number) for number in range(CLIENTS)]
        listeners = [Listener(worker.node) for worker in workers]
        for thread in listeners + workers:
            thread.start()
        try:
            wait_progress(workers)
            for number in range(ROUNDS):
                fail(["kill", "pause", "cut"][number % 3], rng, cluster)
                wait_recovered(cluster, COUNTERS)
                wait_progress(workers)
        finally:
            for worker in workers:
                worker.ended.set()
            for worker in workers:
                worker.join()
            try:
                wait_until(lambda: isinstance(cluster[0].ask("PUBLISH", NEWS, "end"), int) and
                           all(listener.ended.is_set() for listener in listeners), 30)
            finally:
                for listener in listeners:
                    listener.ended.set()
                for listener in listeners:
                    listener.join()
        check(cluster, workers, listeners)
