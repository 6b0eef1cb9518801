"""Figures with their targets and verdicts, as ./dev bench compare and ./dev bench transactions show them."""

import argparse
import collections
import dataclasses
import json
import pathlib
import re
import statistics

WIDTH = 80


@dataclasses.dataclass
class Row:
    """One figure with its target, where it has one; at most, unless at_least is given."""
    name: str
    what: str
    value: float | None
    unit: str = ""
    form: str = ".2f"
    target: float | None = None
    at_least: float = None
    table: list = None      # shown above it: rows of texts, the first of them heads
    figures: dict = dataclasses.field(default_factory=dict)
    missing: str = None     # why there is no figure, in a word or two; then `value` is None

    def verdict(self):
        if self.value is None:
            return "not measured"
        if self.target is None and self.at_least is None:
            return "reported"
        good = self.value <= self.target if self.at_least is None else self.value >= self.at_least
        return "pass" if good else "falls short"

    def as_json(self):
        return {"row": self.name, "what": self.what, "value": self.value, "unit": self.unit.strip(),
                "target_at_most": self.target, "target_at_least": self.at_least,
                "verdict": self.verdict(), "figures": self.figures}


def medians(rounds, runs):
    """Takes turns between runs {name: function}; the medians of each figure of each."""
    seen = {name: [] for name in runs}
    for _ in range(rounds):
        for name, run in runs.items():
            seen[name].append(run())
    return {name: {figure: statistics.median(each[figure] for each in results)
                   for figure in results[0]} for name, results in seen.items()}


def print_table(table):
    """A table of servers in columns of one width each; the first one has names."""
    widths = [max(len(row[at]) for row in table) for at in range(len(table[0]))]
    for row in table:
        cells = [row[0].ljust(widths[0])] + [cell.rjust(width)
                                             for cell, width in zip(row[1:], widths[1:])]
        print("  " + "  ".join(cells))


def print_group(title, rows):
    print(f"\n{title}")
    for row in rows:
        if row.table:
            print_table(row.table)
        print(verdict_line("  " + row.what, row), flush=True)


def verdict_line(head, row):
    figure = row.missing if row.value is None else f"{row.value:{row.form}}{row.unit}"
    target = f"<= {row.target:{row.form}}" if row.target is not None else ""
    if row.at_least is not None:
        target = f">= {row.at_least:{row.form}}"
    return f"{head:<46} {figure:>9}  {target:<9} {row.verdict()}".rstrip()


def print_all(rows):
    print("\n" + "-" * WIDTH + f"\n{'':<46} {'figure':>9}  target")
    for row in rows:
        print(verdict_line(row.what, row))
    seen = collections.Counter({"pass": 0, "falls short": 0, "reported": 0})
    seen.update(row.verdict() for row in rows)
    print("; ".join(f"{count} {verdict}" for verdict, count in seen.items()) + f"; {len(rows)} rows")


def write_json(path, machine, options, rows):
    report = {"machine": machine, "options": vars(options), "rows": [row.as_json() for row in rows]}
    pathlib.Path(path).write_text(json.dumps(report, indent=2) + "\n")


# ---------------------------------------------------------------------------------- options

def seconds(word):
    number = float(word)
    if not 0 < number <= 3600:
        raise argparse.ArgumentTypeError(f"'{word}' is not a number of seconds up to 3600")
    return number


def count(word):
    number = int(word)
    if not 0 < number <= 10**9:
        raise argparse.ArgumentTypeError(f"'{word}' is not a whole number from 1")
    return number


def peer(word):
    """NAME=PORT:COMMAND, another server that is to be measured."""
    match = re.fullmatch(r"([\w.-]+)=(\d+):(.+)", word)
    if match is None or not 0 < int(match[2]) < 65536:
        raise argparse.ArgumentTypeError(f"'{word}' is not NAME=PORT:COMMAND")
    return match[1], int(match[2]), match[3]


def add_run_options(parser, rounds, shown="median"):
    """What most measurements can be told."""
    parser.add_argument("--rounds", type=count, help=f"of which the {shown} is shown ({rounds})")
    parser.add_argument("--quick", action="store_true", help="short: to see that all works, not to compare")
    parser.add_argument("--json", metavar="FILE", help="write all figures to FILE")


def finish(options, machine, shown):
    """Prints all rows with their verdicts, and writes them to a file if that is wanted."""
    print_all(shown)
    if options.json:
        write_json(options.json, machine, options, shown)
