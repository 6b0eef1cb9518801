"""Prints figures as Markdown tables for docs/benchmarks.md, each row as soon as it is measured."""

import json
import math
import pathlib
import statistics
from collections.abc import Iterable, Mapping, Sequence


def rounded(value: float, digits: int = 3) -> str:
    """With so many significant digits, but with all of them before the point."""
    decimals = max(0, digits - 1 - math.floor(math.log10(abs(value)))) if 0 < abs(value) < math.inf else 0
    return f"{value:,.{decimals}f}".replace(",", " ")


def ratio_text(ratio: float) -> str:
    return f"{ratio:.2f}" if ratio < 10 else rounded(ratio, 2)


def print_cells(cells: Iterable[str]) -> None:
    print("| " + " | ".join(cells) + " |", flush=True)


class Report:
    def __init__(self, only: Sequence[str] | None) -> None:
        self.only = only
        self.figures: dict[str, dict[str, dict[str, float]]] = {}  # by table, row and column
        self.title = ""
        self.columns: list[str] = []

    def note(self, text: str) -> None:
        print(f"\n{text}", flush=True)

    def table(self, title: str, columns: Iterable[str]) -> None:
        """Begins a table. It appears with its first row."""
        self.title, self.columns = title, list(columns)

    def wants(self, label: str) -> bool:
        return self.only is None or any(text in label.replace("`", "") for text in self.only)

    def row(self, label: str, figures: Mapping[str, float], unit: str = "") -> None:
        """A column without a figure stays empty."""
        self.add(label, figures,
                 {column: f"{rounded(value) if isinstance(value, float) else value} {unit}".rstrip()
                  for column, value in figures.items()})

    def medians(self, label: str, rounds: Mapping[str, Sequence[float]], unit: str = "") -> None:
        self.row(label, {column: statistics.median(seen) for column, seen in rounds.items()}, unit)

    def ratios(self, label: str, rounds: Mapping[str, Sequence[float]], unit: str) -> None:
        """Multiples of the first column: the medians of each round's ratio. JSON has the figures."""
        base = rounds[self.columns[0]]
        cells = {column: ratio_text(statistics.median(a / b if b else 0 for a, b in zip(seen, base)))
                 for column, seen in rounds.items()}
        cells[self.columns[0]] = f"1 ({rounded(statistics.median(base), 2)} {unit})" if unit else "1"
        self.add(label, {column: statistics.median(seen) for column, seen in rounds.items()}, cells)

    def add(self, label: str, figures: Mapping[str, float], cells: Mapping[str, str]) -> None:
        """A row whose cells the caller has formatted."""
        if self.title not in self.figures:
            print()
            print_cells([self.title, *self.columns])
            print("|---" * (1 + len(self.columns)) + "|")
        self.figures.setdefault(self.title, {})[label.replace("`", "")] = dict(figures)
        print_cells([label, *(cells.get(column, "") for column in self.columns)])

    def write_json(self, path: str, options: Mapping[str, object]) -> None:
        text = json.dumps({"options": options, "tables": self.figures}, indent=2, default=str)
        pathlib.Path(path).write_text(text + "\n")
