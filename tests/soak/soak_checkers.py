"""The clients that check the answers of a soak."""

import threading
from typing import Any

import redis  # type: ignore[import]

import everything
from collections_load import EXPIRE_MS, CollectionsClient
from fault_rounds import SERVED_SECONDS
from history import History, endpoints
from persisted import Teller
from soak_cache import Cache
from soak_cluster import LIMIT_SECONDS, PREFIX, SoakCluster
from soak_features import DATABASE, Features
from torc_cluster import PATIENCE, wait_until

PACE_SECONDS = 0.04  # between the requests of one checking client


class Collections(CollectionsClient):
    def write(self) -> None:
        self.stopping.wait(PACE_SECONDS)
        super().write()

    def write_expiring(self, lifetime_ms: int) -> None:
        """A key that should last for an hour might be evicted."""
        super().write_expiring(EXPIRE_MS)


class Checkers:
    """The checking clients of one round. They remember every write, so each round has new ones, with keys
    of their own: that bounds their memory and that of their keys."""

    def __init__(self, cluster: SoakCluster, cache: Cache, seed: int, number: int) -> None:
        self.cluster = cluster
        where = endpoints(cluster) + endpoints(cluster, direct=True)
        self.history = History(where, f"{seed}/{number}", keys=5, pace=PACE_SECONDS, suffix=f":{number}")
        self.features = Features(cluster, str(number), cache, self.history.stopping)
        self.collections = Collections(self.history, f"round{number}", self.connect)
        self.tellers = [Teller(f"teller:{number}:{node.index}") for node in cluster.nodes]
        self.threads: list[threading.Thread] = [
            self.features, self.collections,
            threading.Thread(target=cache.churn, args=[self.history.stopping], daemon=True)]
        for teller, node in zip(self.tellers, cluster.nodes):
            teller.node = node
            self.threads.append(threading.Thread(target=teller.work, daemon=True, args=[
                lambda: not self.history.stopping.wait(4 * PACE_SECONDS)]))

    def connect(self) -> Any:
        return redis.Redis(unix_socket_path=str(self.cluster[0].socket_path), socket_timeout=30 * PATIENCE)

    def __enter__(self) -> "Checkers":
        self.history.start()
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.collections.stopping.set()
        self.history.stop()
        for thread in self.threads:
            thread.join(60 * PATIENCE)
            assert not thread.is_alive(), f"{thread.name} hangs"

    def wait_served(self) -> None:
        """Errors are lawful during a fault. So a feature that only ever fails would pass without this."""
        before = self.features.completed.copy()

        def served() -> bool:
            unserved = [name for name, count in before.items() if self.features.completed[name] == count]
            if unserved and not self.features.problems:
                raise OSError(f"not served: {unserved}")  # so that wait_until shows it
            return True

        wait_until(served, SERVED_SECONDS, "every feature works again")
        if not self.history.violations:  # check_history reports those
            self.history.wait_progress(SERVED_SECONDS)

    def requests(self) -> int:
        """The history does not count its reads."""
        return (self.history.operations() + self.features.requests + self.collections.written
                + sum(6 * teller.acknowledged for teller in self.tellers))

    def check_history(self) -> None:
        self.history.where = endpoints(self.cluster)  # the members may have changed
        self.history.check()

    def check_collections(self) -> None:
        self.collections.stop()
        with self.connect() as client:
            self.collections.expiries[EXPIRE_MS].setdefault("none", 0)  # EXISTS wants a key
            problems = self.collections.problems(client)
        assert not problems, problems

    def check_transactions(self) -> None:
        for teller in self.tellers:
            teller.check(self.cluster[0], teller.acknowledged)

    def check_features(self) -> None:
        assert not self.features.problems, "\n".join(self.features.problems)

    def delete_keys(self) -> None:
        with self.cluster[0].raw(limit=LIMIT_SECONDS) as raw:
            everything.ask(raw, ("UNLINK", *self.history.keys(),
                                 *(each.key for each in self.collections.collections),
                                 *(f"{teller.name}:{part}" for teller in self.tellers
                                   for part in ("count", "receipt", *range(Teller.ACCOUNTS)))))
            everything.ask(raw, ("UNLINK", "none", *everything.ask(raw, ("KEYS", f"{PREFIX}use*"))))
            everything.ask(raw, ("UNLINK", "none", *everything.ask(raw, f"SELECT {DATABASE}", "KEYS *")))
