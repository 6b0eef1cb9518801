"""The faults of a soak. Each leaves the cluster in the shape that it had, so that rounds can be compared."""

from collections.abc import Callable, Iterator

import bad_machines
import persisted
from fault_rounds import Rounds
from recovery import wait_recovered
from soak_cache import KEY_PREFIX, Cache
from soak_cluster import COPIES, LIMIT_SECONDS, SoakCluster, SoakNode
from torc_cluster import PATIENCE, wait_until

Fault = Callable[[], int | None]  # returns an epoch that the recovered view must be beyond, if there is one


class Faults(Rounds):
    def __init__(self, cluster: SoakCluster, cache: Cache, seed: int) -> None:
        super().__init__(cluster, None, seed)
        self.cache = cache

    def victims(self, count: int = 1) -> list[SoakNode]:
        return self.rng.sample(self.cluster.nodes[1:], count)

    def anyone(self) -> SoakNode:
        """For faults that the process survives."""
        return self.rng.choice(self.cluster.nodes)

    def change(self, *words: object) -> None:
        code, text = self.cluster.ring(*words, "--yes")
        assert code == 0, f"torc-ring {' '.join(map(str, words))} ended with {code}: {text}"

    def end_and_start(self, end: Callable[[SoakNode], object]) -> int:
        (node,) = self.victims()
        before = self.epoch()
        code = end(node)
        assert not code, f"node {node.index} ended with {code}"
        self.within(0, 2)
        node.start().wait_answers(LIMIT_SECONDS)
        return before

    def cut_off(self, both: bool) -> None:
        self.cluster.network.isolate(self.anyone().index, both)
        self.within(0.5, 4)
        self.cluster.network.heal()

    def turn_bad(self, fault: str) -> None:
        """For long enough that the node is set aside, unless another node needs it."""
        node = self.anyone()
        machine = bad_machines.Machine(self.cluster.network, node.index, [node.process.pid])
        with bad_machines.FAULTS[fault](machine):
            self.within(5, 10)

    def add(self) -> None:
        self.cluster.add()
        self.cluster.wait_formed()
        wait_recovered(self.cluster, limit=LIMIT_SECONDS)

    def remove(self, node: SoakNode) -> None:
        node.expected_to_end = True
        self.change("remove", f"{node.host}:{node.port}", "--watch")
        code = node.process.wait(LIMIT_SECONDS * PATIENCE)
        assert code == 0, f"node {node.index} ended with {code} after its removal"
        self.cluster.nodes.remove(node)
        node.forget()

    def replace(self) -> None:
        (node,) = self.victims()
        self.add()
        self.remove(node)

    def fill_disk(self) -> None:
        node = self.anyone()
        node.disk.fill()

        def fails() -> bool:
            node.disk.fill()  # the node may have deleted a file
            return persisted.info(node)["disk_failing"] != "0"

        wait_until(fails, LIMIT_SECONDS, f"node {node.index} notices its full disk")
        self.within(1, 4)
        node.disk.empty()
        wait_until(lambda: persisted.info(node)["disk_failing"] == "0", LIMIT_SECONDS,
                   f"node {node.index} writes its files again")

    def corrupt_flash(self) -> int:
        """The node steps down, and is refilled. After a second time in one process it would stay out."""
        (node,) = self.victims()
        before = self.epoch()
        starts = node.log().count("this node starts")
        with open(next(node.flash_dir.iterdir()), "r+b") as file:
            for _ in range(self.cluster.flash):
                file.write(self.rng.randbytes(1 << 20))
        wait_until(lambda: node.log().count("this node starts") > starts, LIMIT_SECONDS,
                   f"node {node.index} steps down")
        wait_recovered(self.cluster, limit=LIMIT_SECONDS, after=before)
        before = self.epoch()
        assert node.terminate(LIMIT_SECONDS) == 0
        node.start().wait_answers(LIMIT_SECONDS)
        return before

    def hang_flash(self, least: float, most: float) -> None:
        path = self.cluster.folder / f"hang.{self.anyone().process.pid}"
        path.touch()
        self.within(least, most)
        path.unlink()

    def overload(self) -> None:
        """More than a cluster on one machine can do, from clients that give up and connect again."""
        with self.cache.in_use("--rate", 200_000, "--timeout", 250):
            self.within(1, 4)

    def change_copies(self) -> None:
        for copies in (COPIES + 1, COPIES):
            self.change("copies", copies, "--watch")
            self.within(0.5, 2)

    def change_groups(self) -> None:
        """The keys that move are those that the checker works on, unless those have their groups already."""
        prefixes = self.rng.sample(["counter:", "list:", "{set:", "Hash:", "teller:"], 2)
        if self.cluster.evicts_any_key:
            prefixes = [f"{KEY_PREFIX}001"]
        self.change("group", "add", "moving", *prefixes)
        self.within(0.5, 2)
        self.change("group", "remove", "moving")

    def faults(self) -> dict[str, Fault]:
        inherited = super().faults()
        del inherited["restart the founder"]
        disks: dict[str, Fault] = {"full disk": self.fill_disk}
        if self.cluster.flash:
            disks = {"corrupt flash": self.corrupt_flash, "flash stalls": lambda: self.hang_flash(0.1, 1),
                     "flash hangs": lambda: self.hang_flash(5, 10)}
        return inherited | disks | {
            "long pause": lambda: self.pause(self.anyone(), 1.5, 4),
            "kill the process": lambda: self.end_and_start(SoakNode.kill_process),
            "stop and start": lambda: self.end_and_start(lambda node: node.terminate(LIMIT_SECONDS)),
            "cut off": lambda: self.cut_off(both=True),
            "cut off one way": lambda: self.cut_off(both=False),
            "late": lambda: self.turn_bad(bad_machines.LATE),
            "wrong MTU": lambda: self.turn_bad(bad_machines.WRONG_MTU),
            "add and remove": self.replace,
            "overload": self.overload,
            "copies": self.change_copies,
            "groups": self.change_groups,
        }

    def deal(self) -> Iterator[tuple[str, Fault]]:
        """Each kind once in a random order, again and again: so all parts of a run are alike."""
        faults = self.faults()
        while True:
            for name in self.rng.sample(sorted(faults), len(faults)):
                yield name, faults[name]
