"""Values such as applications cache, made from public data. The first use writes them into build-corpora/.

    flights    flights in the USA: Bureau of Transportation Statistics
    strikes    collisions of aircraft with wildlife: Federal Aviation Administration
    quakes     earthquakes, as GeoJSON: United States Geological Survey
    packages   the index of Debian's packages, as apt has it on this machine
    pages      the same, twenty packages in a value
    random     random bytes

The first three come from npm's vega-datasets (BSD-3-Clause). All but the last are minified JSON.
No value occurs twice in a corpus. A benchmark that repeats values under many keys must say so, since a
dictionary may learn them.
"""

import csv
import json
import pathlib
import random
import struct
import subprocess
from collections.abc import Callable, Iterable

FOLDER = pathlib.Path(__file__).resolve().parents[1] / "build-corpora"
DATASETS = "vega-datasets@3.3.1"


def dataset(name: str) -> str:
    file = FOLDER / "node_modules" / "vega-datasets" / "data" / name
    if not file.exists():
        subprocess.run(["npm", "install", "--prefix", FOLDER, "--no-audit", "--no-fund", "--ignore-scripts",
                        DATASETS], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
    return file.read_text()


def packages() -> list[dict[str, str]]:
    text = subprocess.check_output(["apt-cache", "dumpavail"], text=True)
    blocks = (block.splitlines() for block in text.split("\n\n") if block.strip())
    return [dict(line.split(": ", 1) for line in block if ": " in line and line[0] != " ")
            for block in blocks]


def pages() -> list[object]:
    records = packages()
    return [records[at:at + 20] for at in range(0, len(records), 20)]


def minified(records: Iterable[object]) -> list[bytes]:
    return [json.dumps(record, separators=(",", ":"), ensure_ascii=False).encode() for record in records]


MAKERS: dict[str, Callable[[], list[bytes]]] = {
    "flights": lambda: minified(json.loads(dataset("flights-20k.json"))),
    "strikes": lambda: minified(csv.DictReader(dataset("birdstrikes.csv").splitlines())),
    "quakes": lambda: minified(json.loads(dataset("earthquakes.json"))["features"]),
    "packages": lambda: minified(packages()),
    "pages": lambda: minified(pages()),
    "random": lambda: [random.Random(seed).randbytes(400) for seed in range(20000)],
}


def write(file: pathlib.Path, values: Iterable[bytes]) -> None:
    """In the format of torc-bench --values."""
    file.write_bytes(b"".join(struct.pack("<I", len(value)) + value for value in values))


def path(name: str) -> pathlib.Path:
    """The corpus as a file for torc-bench --values."""
    file = FOLDER / name
    if not file.exists():
        FOLDER.mkdir(exist_ok=True)
        values = sorted(set(MAKERS[name]()))
        random.Random(1).shuffle(values)
        write(file.with_suffix(".new"), values)
        file.with_suffix(".new").rename(file)
    return file


def read(file: pathlib.Path) -> list[bytes]:
    data, at, values = file.read_bytes(), 0, []
    while at < len(data):
        end = at + 4 + int.from_bytes(data[at:at + 4], "little")
        values.append(data[at + 4:end])
        at = end
    return values
