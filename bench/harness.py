"""What all benchmarks share: their options, taking turns, and the run from the command line to the report."""

import argparse
import contextlib
import pathlib
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import redis  # type: ignore[import]

import servers
from report import Report
from survey_load import WrongReply

Options = argparse.Namespace
Result = TypeVar("Result")


def count(word: str) -> int:
    if not word.isdecimal() or not 0 < int(word) <= 10**9:
        raise argparse.ArgumentTypeError(f"'{word}' is not a whole number from 1")
    return int(word)


def seconds(word: str) -> float:
    if not re.fullmatch(r"\d*\.?\d+", word) or not 0 < float(word) <= 3600:
        raise argparse.ArgumentTypeError(f"'{word}' is not a number of seconds up to 3600")
    return float(word)


def take_turns(rounds: int, runs: Mapping[str, Callable[[], Result]]) -> dict[str, list[Result]]:
    """Each round calls all runs, so that a change in the machine's speed hits them alike."""
    seen: dict[str, list[Result]] = {name: [] for name in runs}
    for _ in range(rounds):
        for name, run in runs.items():
            seen[name].append(run())
    return seen


class Benchmark(argparse.ArgumentParser):
    """One verb of ./dev bench. It is named after its file."""

    def __init__(self, description: str) -> None:
        super().__init__(prog=f"./dev bench {pathlib.Path(sys.argv[0]).stem}", description=description,
                         formatter_class=argparse.RawDescriptionHelpFormatter)
        self.sizes: dict[str, tuple[object, object, object]] = {}
        length = self.add_mutually_exclusive_group()
        length.add_argument("--short", action="store_true", help="fewer and shorter rounds")
        length.add_argument("--quick", action="store_true", help="tiny: shows only that all works")
        self.add_argument("--json", metavar="FILE", help="write the figures to FILE too")

    def size(self, name: str, what: str, full: object, short: object, quick: object,
             kind: Callable[[str], object] = count, **more: Any) -> None:
        """An option whose default depends on --short and --quick."""
        shown = " ".join(map(str, full)) if isinstance(full, list) else full
        self.add_argument(f"--{name}", type=kind, metavar="N", help=f"{what} ({shown})", **more)
        self.sizes[name.replace("-", "_")] = full, short, quick

    def rounds(self, full: int, short: int) -> None:
        self.size("rounds", "of which the median is shown", full, short, 1)

    def seconds(self, full: float, short: float) -> None:
        self.size("seconds", "of each measurement", full, short, 0.05, seconds)

    def keys(self, full: int = 1_000_000, short: int = 1_000_000) -> None:
        self.size("keys", "in each server", full, short, 2000)

    def peers(self, *default: str) -> None:
        """--server, for the releases that Torc is compared with. The first is the base of ratios."""
        self.set_defaults(releases=default or (servers.VALKEY, servers.REDIS))
        self.add_argument("--server", metavar="PROGRAM", action="append",
                          help="a valkey-server or redis-server to compare with; may be repeated "
                               f"({', '.join(self.get_default('releases'))}, from PATH or conda-forge)")

    def only(self) -> None:
        self.add_argument("--only", metavar="TEXT", nargs="+", help="the rows that contain one of these")

    def run(self, measure: Callable[[Options, Report, contextlib.ExitStack], None]) -> None:
        """What `measure` puts on the stack is stopped, however it ends."""
        options = self.parse_args()
        for name, defaults in self.sizes.items():
            if getattr(options, name) is None:
                setattr(options, name, defaults[2 if options.quick else 1 if options.short else 0])
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(f"{self.prog}: terminated"))
        try:
            if "releases" in options:
                programs = options.server or map(servers.find_release, options.releases)
                options.releases = {servers.name_of(program): program for program in programs}
            report = Report(getattr(options, "only", None))
            report.note(f"`{' '.join([self.prog, *sys.argv[1:]])}`: {servers.machine()}.")
            with contextlib.ExitStack() as stack:
                measure(options, report, stack)
            if not report.figures:
                raise servers.Failed("--only: no row contains that")
            if options.json:
                report.write_json(options.json, vars(options))
        except (servers.Failed, servers.netns.CannotMakeNetwork, AssertionError, OSError, EOFError,
                redis.ResponseError, subprocess.SubprocessError, WrongReply) as error:
            sys.exit(f"{self.prog}: {error}")
