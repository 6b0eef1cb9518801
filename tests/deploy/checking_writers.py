"""Three clients that write to the chart's Service all the time, and remember every acknowledged write.

trial_kubernetes.py runs this in the cluster's network. For each line of its input the program reads all
those writes back, and prints a line of JSON: for each client the longest time without an acknowledgement
since the previous line.

usage: checking_writers.py SERVICE PASSWORD"""

import json
import logging
import sys
import threading
import time

import redis
import redis.cluster
import redis.sentinel

SERVICE, PASSWORD = sys.argv[1:]
TIMEOUTS = {"socket_timeout": 3, "socket_connect_timeout": 1}
CLIENT_COUNT, RENEWAL_PERIOD = 6, 49  # of each kind; writes
CLIENTS = {
    "plain": lambda: redis.Redis(SERVICE, 7001, password=PASSWORD, **TIMEOUTS),
    "sentinel": lambda: redis.sentinel.Sentinel(
        [(SERVICE, 26379)], sentinel_kwargs={"password": PASSWORD, **TIMEOUTS}, password=PASSWORD,
        **TIMEOUTS).master_for("mymaster"),
    "cluster": lambda: redis.cluster.RedisCluster(SERVICE, 8001, password=PASSWORD, **TIMEOUTS),
}


class Writer(threading.Thread):
    def __init__(self, name):
        super().__init__(name=name, daemon=True)
        self.acknowledged = 0  # the keys below this number
        self.acknowledged_at = time.monotonic()
        self.stall_s = 0.0
        self.errors = set()

    def run(self):
        clients = {}  # several, and renewed in turn, so that all pods have connections
        while True:
            time.sleep(0.02)
            turn = self.acknowledged % CLIENT_COUNT
            try:
                if turn not in clients or self.acknowledged % RENEWAL_PERIOD == 0:
                    clients[turn] = CLIENTS[self.name]()
                clients[turn].set(f"{self.name}:{self.acknowledged}", self.acknowledged)
            except Exception as error:  # an application makes a new client, whatever the library throws
                self.errors.add(type(error).__name__)
                clients.pop(turn, None)
                continue
            now = time.monotonic()
            self.stall_s = max(self.stall_s, now - self.acknowledged_at)
            self.acknowledged_at = now
            self.acknowledged += 1

    def count_lost(self, count):
        client = CLIENTS["plain"]()
        batches = [range(first, min(first + 1000, count)) for first in range(0, count, 1000)]
        return sum(value != b"%d" % number for numbers in batches
                   for number, value in zip(numbers, client.mget(f"{self.name}:{each}" for each in numbers)))

    def report(self):
        """Waits until all clients are renewed. An old one may yet stall at the address of a deleted pod."""
        count = self.acknowledged + CLIENT_COUNT * RENEWAL_PERIOD
        deadline = time.monotonic() + 120
        while self.acknowledged <= count:
            assert time.monotonic() < deadline, f"{self.name} cannot write: {self.errors}"
            time.sleep(0.1)
        report = {"stall_s": round(self.stall_s, 1), "errors": sorted(self.errors), "written": count + 1}
        self.stall_s, self.errors = 0.0, set()
        return report | {"lost": self.count_lost(count + 1)}


def main():
    logging.disable()  # redis-py logs every redirection
    writers = [Writer(name) for name in CLIENTS]
    for writer in writers:
        writer.start()
    for _ in sys.stdin:
        print(json.dumps({writer.name: writer.report() for writer in writers}), flush=True)


main()
