#!/usr/bin/python3
"""The ten nearest neighbours among the pictures of Fashion-MNIST, which have 784 dimensions.

The node's index is compared as a library with faiss and hnswlib, and a whole node with Redis's vector sets.
All use one thread and get one query at a time. Graphs have M 16 and EF_CONSTRUCTION 200, and each is
searched with the least ef that gives a recall of 0.95.
"""

import contextlib
import ctypes
import functools
import gzip
import importlib
import pathlib
import time
from collections.abc import Callable, Sequence
from typing import Any

import harness
import servers
from report import Report
from servers import Target, torc_cluster

# Imported by name, so that mypy needs none of them.
faiss, hnswlib, numpy = map(importlib.import_module, ("faiss", "hnswlib", "numpy"))

DATASET = pathlib.Path("/usr/share/datasets/fashion-mnist")
DIMENSIONS = 784
K, M, EF_CONSTRUCTION, RECALL = 10, 16, 200, 0.95
EFS = (*range(K, 20), *range(20, 40, 2), 48, 64, 96, 128, 256)
EXACT_QUERIES = 50
REPLACEMENTS = 5
BATCH = 100
FLAT, HNSW = 0, 1  # enum vector_algorithm
L2, COSINE = 0, 2  # enum vector_metric

Array = Any
Found = Sequence[Sequence[int]]  # for each query the numbers of its neighbours
Search = Callable[[int], Found]  # asks all queries with this ef


class Rows(ctypes.Structure):
    _fields_ = [("components", ctypes.c_void_p), ("count", ctypes.c_uint32), ("dimensions", ctypes.c_uint32)]


class Index:
    """The node's index, through vector_calls.c. It is freed when the process ends."""

    def __init__(self, algorithm: int, metric: int) -> None:
        self.library = ctypes.CDLL(str(torc_cluster.BUILD / "bench" / "libvector-calls.so"))
        self.library.calls_create.restype = ctypes.c_void_p
        self.library.vector_index_memory.restype = ctypes.c_size_t
        self.index = ctypes.c_void_p(self.library.calls_create(algorithm, metric, DIMENSIONS))

    def add(self, vectors: Array, entries: Array = None) -> "Index":
        numbers = numpy.array(range(len(vectors)) if entries is None else entries, numpy.uint32)
        error = self.library.calls_add(self.index, Rows(vectors.ctypes.data, *vectors.shape), numbers.ctypes)
        assert error == 0, "a vector was refused"
        return self

    def remove(self, entries: Array) -> None:
        for entry in entries:
            self.library.vector_index_remove_one(self.index, int(entry))

    def search(self, queries: Array, ef: int = 0) -> Array:
        found = numpy.zeros((len(queries), K), numpy.uint32)
        error = self.library.calls_search(self.index, Rows(queries.ctypes.data, *queries.shape), K, ef,
                                          found.ctypes)
        assert error == 0, "a query was refused"
        return found

    def memory(self) -> int:
        return int(self.library.vector_index_memory(self.index))


def read_pictures(name: str, count: int) -> Array:
    with gzip.open(DATASET / f"{name}-images-idx3-ubyte.gz") as file:
        file.read(16)  # the header
        pixels = numpy.frombuffer(file.read(count * DIMENSIONS), numpy.uint8)
    assert len(pixels) == count * DIMENSIONS, f"the dataset has fewer than {count} pictures in '{name}'"
    return pixels.reshape(count, DIMENSIONS).astype(numpy.float32)


def recall(found: Found, truth: Found) -> float:
    return sum(len(set(some) & set(true)) for some, true in zip(found, truth)) / (K * len(truth))


def cpu_us(run: Callable[[], object], count: int, clock: Callable[[], int] = time.process_time_ns) -> float:
    before = clock()
    run()
    return (clock() - before) / 1e3 / count


def compare_graphs(options: harness.Options, report: Report, searches: dict[str, Search],
                   clocks: dict[str, Callable[[], int]], truth: Found) -> None:
    efs = {name: next((ef for ef in EFS if recall(search(ef), truth) >= RECALL), EFS[-1])
           for name, search in searches.items()}
    runs = {name: functools.partial(cpu_us, functools.partial(search, efs[name]), len(truth), clocks[name])
            for name, search in searches.items()}
    report.ratios("CPU of a query", harness.take_turns(options.rounds, runs), "µs")
    report.row("ef", efs)
    report.row("recall", {name: recall(search(efs[name]), truth) for name, search in searches.items()})


def measure_exact(options: harness.Options, report: Report, vectors: Array, queries: Array) -> None:
    ours, theirs = Index(FLAT, L2).add(vectors), faiss.IndexFlatL2(DIMENSIONS)
    faiss.omp_set_num_threads(1)
    theirs.add(vectors)
    searches = {"faiss": lambda: [theirs.search(query[None], K)[1][0] for query in queries],
                "Torc": lambda: ours.search(queries)}
    assert recall(searches["Torc"](), searches["faiss"]()) == 1, "faiss finds other neighbours"
    runs = {name: functools.partial(cpu_us, search, len(queries)) for name, search in searches.items()}
    report.table(f"exact, L2, {len(vectors)} vectors", searches)
    report.ratios("CPU of a query", harness.take_turns(options.rounds, runs), "µs")


def measure_hnswlib(options: harness.Options, report: Report, vectors: Array, queries: Array) -> None:
    truth = Index(FLAT, L2).add(vectors).search(queries)
    ours, theirs = Index(HNSW, L2), hnswlib.Index("l2", DIMENSIONS)
    theirs.init_index(len(vectors), M, EF_CONSTRUCTION)
    theirs.set_num_threads(1)

    def search_theirs(ef: int) -> Array:
        theirs.set_ef(ef)
        return theirs.knn_query(queries, K)[0]

    searches: dict[str, Search] = {"hnswlib": search_theirs, "Torc": functools.partial(ours.search, queries)}
    report.table(f"HNSW, L2, {len(vectors)} vectors", searches)
    adding = {"hnswlib": [cpu_us(lambda: theirs.add_items(vectors), len(vectors))],
              "Torc": [cpu_us(lambda: ours.add(vectors), len(vectors))]}
    report.ratios("CPU to add a vector", adding, "µs")
    compare_graphs(options, report, searches, dict.fromkeys(searches, time.process_time_ns), truth)


def measure_replacing(report: Report, vectors: Array, queries: Array) -> None:
    """A random half is removed, and then added again. So the true neighbours stay the same."""
    truth = Index(FLAT, L2).add(vectors).search(queries)
    index, random = Index(HNSW, L2).add(vectors), numpy.random.default_rng(1)

    def show(label: str, more: dict[str, float]) -> None:
        report.row(label, {f"recall at ef {K}": recall(index.search(queries, K), truth),
                           "bytes a vector": index.memory() / len(vectors)} | more)

    report.table(f"HNSW, L2, {len(vectors)} vectors, replaced",
                 [f"recall at ef {K}", "bytes a vector", "µs to remove one"])
    show("at first", {})
    removing = 0.0
    for _ in range(REPLACEMENTS):
        half = random.choice(len(vectors), len(vectors) // 2, replace=False)
        removing += cpu_us(functools.partial(index.remove, half), len(half)) / REPLACEMENTS
        index.add(vectors[half], half)
    show(f"after replacing a half {REPLACEMENTS} times", {"µs to remove one": removing})


def store(target: Target, commands: list[servers.Words]) -> None:
    with target.connect() as raw:
        for first in range(0, len(commands), BATCH):
            batch = commands[first:first + BATCH]
            raw.send(b"".join(torc_cluster.encode(*words) for words in batch))
            assert all(raw.reply() == 1 for _ in batch), "a vector was refused"


def measure_servers(options: harness.Options, report: Report, stack: contextlib.ExitStack, vectors: Array,
                    queries: Array) -> None:
    truth = Index(FLAT, COSINE).add(vectors).search(queries)
    name, program = next(iter(options.releases.items()))
    redis = stack.enter_context(servers.start_release(program))
    torc = stack.enter_context(servers.start_torc("--compress", "off"))
    torc.command(*f"FT.CREATE pictures SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM {DIMENSIONS} "
                 "DISTANCE_METRIC COSINE".split())
    store(redis, [("VADD", "pictures", "FP32", v.tobytes(), i) for i, v in enumerate(vectors)])
    store(torc, [("HSET", i, "v", v.tobytes()) for i, v in enumerate(vectors)])
    torc.command("FT.SEARCH", "pictures", "*", "LIMIT", 0, 0, "TIMEOUT", 1000 * servers.LIMIT_SECONDS)

    def search_redis(ef: int) -> Found:
        # Without NOTHREAD each query starts a thread, which costs more, and is missed by cpu_ns().
        with redis.connect() as raw:
            return [list(map(int, raw.command("VSIM", "pictures", "FP32", query.tobytes(), "COUNT", K,
                                              "EF", ef, "NOTHREAD"))) for query in queries]

    def search_torc(ef: int) -> Found:
        with torc.connect() as raw:
            return [list(map(int, raw.command("FT.SEARCH", "pictures", f"*=>[KNN {K} @v $q EF_RUNTIME {ef}]",
                                              "NOCONTENT", "PARAMS", 2, "q", query.tobytes(),
                                              "DIALECT", 2)[1:])) for query in queries]

    searches: dict[str, Search] = {f"{name}, `VSIM`": search_redis, "Torc, `FT.SEARCH`": search_torc}
    report.table(f"HNSW, cosine, {len(vectors)} vectors", searches)
    compare_graphs(options, report, searches, dict(zip(searches, (redis.cpu_ns, torc.cpu_ns))), truth)


def measure(options: harness.Options, report: Report, stack: contextlib.ExitStack) -> None:
    vectors, queries = read_pictures("train", options.vectors), read_pictures("t10k", options.queries)
    if report.wants("exact"):
        measure_exact(options, report, vectors, queries[:EXACT_QUERIES])
    if report.wants("hnswlib"):
        measure_hnswlib(options, report, vectors, queries)
    if report.wants("replaced"):
        measure_replacing(report, vectors, queries)
    if report.wants("VSIM"):
        measure_servers(options, report, stack, vectors, queries)


if __name__ == "__main__":
    benchmark = harness.Benchmark(__doc__)
    benchmark.size("vectors", "in each index", 60_000, 10_000, 1200)
    benchmark.size("queries", "for the recall and the time of a graph", 1000, 1000, 20)
    benchmark.rounds(5, 3)
    benchmark.peers(servers.REDIS)
    benchmark.add_argument("--only", nargs="+", choices=("exact", "hnswlib", "replaced", "VSIM"),
                           help="these tables")
    benchmark.run(measure)
