"""The one seed behind every random choice of the tests. TORC_SEED=n sets it, and a failure shows it.

A seed repeats the choices of a test and the ids of its nodes, not their timing.
Secrets and ports are not drawn from it."""

import os
import random

SEED = int(os.environ.get("TORC_SEED") or 1)


def generator(*names):
    """Draws the same for the same seed and names, whichever tests have run before."""
    return random.Random("/".join(map(str, (SEED, *names))))


def random_bytes(size, name=""):
    return generator("bytes", size, name).randbytes(size)
