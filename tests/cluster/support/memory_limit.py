"""Watches that nodes stay within --memory."""

import contextlib
import threading

import pytest

from torc_cluster import encode, parse_info, wait_until

MEGABYTE = 1 << 20
MEMORY = 96 * MEGABYTE


@contextlib.contextmanager
def watched(nodes, memory=MEMORY):
    """The largest size_bytes() of each node while the block runs, as a part of --memory."""
    peaks = [0.0] * len(nodes)
    ended = threading.Event()

    def look():
        while not ended.wait(0.002):
            for i, node in enumerate(nodes):
                if not node.is_pinned:
                    peaks[i] = max(peaks[i], node.resident_bytes() / memory)

    thread = threading.Thread(target=look)
    thread.start()
    try:
        yield peaks
    finally:
        ended.set()
        thread.join()
    for i, node in enumerate(nodes):
        if node.is_pinned:  # it keeps its own peak
            peaks[i] = node.counted_bytes(peak=True) / memory


def wait_resident(nodes, part=1.05, memory=MEMORY, limit=10):
    """Until each size_bytes() is below that part of --memory. It lets ordinary nodes rest meanwhile."""
    try:
        wait_until(lambda: all(node.size_bytes() < part * memory for node in nodes), limit)
    except AssertionError:
        figures = [f"{node.size_bytes() / memory:.3f} {parse_info(node.ask('INFO', 'memory'))}"
                   for node in nodes]
        pytest.fail("\n".join([f"not all nodes are below {part} of --memory:", *figures]))


def wait_for_overhead(node, memory=MEMORY):
    """Until a node that has just filled up has learned its overhead, and has evicted for that.

    The overhead follows the resident size seconds late (rule 6 of node/memory/README.md). The size alone does
    not tell: a node whose overhead is 4 % too low may have just as much as one that has a few holes."""
    def is_explained():
        info = parse_info(node.ask("INFO", "memory"))
        holes = int(info["allocator_active"]) - int(info["allocator_allocated"])
        explained = int(info["used_memory"]) + int(info["used_memory_overhead"]) + holes
        # INFO does not show the spare buffers of the log, which take up to 0.9 %.
        return int(info["used_memory_rss"]) - explained < 0.015 * memory

    wait_until(lambda: node.is_pinned or is_explained(), 30, "the node has learned its overhead")
    wait_resident([node], 1.02, memory, limit=30)


def expect_peaks_of_searches(nodes, memory):
    """The counters of a search include the ends of its buffers, which are never touched. So they have a wider
    bound than the resident size."""
    for node in nodes:
        part = node.size_bytes(peak=True) / memory
        assert part <= (1.25 if node.is_pinned else 1.1), f"node {node.index} has had {part:.3f} of --memory"


def all_replies(node, commands):
    with node.raw(limit=60) as raw:
        return [raw.attempt(*words) for words in commands]


def writes(name, size, count):
    request = encode("SET", f"{name}:000000", b"x" * size).replace(b"000000", b"%06d")
    return b"".join(request % i for i in range(count))
