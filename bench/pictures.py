#!/usr/bin/python3
"""Makes the pictures of the manual in docs/pictures/: ./dev bench pictures.

chart.svg draws the survey's means and the tables of memory and latency of docs/benchmarks.md, and measures
nothing itself. dashboard.png shows three nodes under a load of torc-bench.
"""

import argparse
import math
import subprocess
from collections.abc import Iterator
from html import escape

import survey_pages
from servers import ROOT, torc_cluster

FOLDER = ROOT / "docs" / "pictures"
TITLES = ("memory of a string, over all sizes", "latency of one client, loopback")  # of the tables
BASE = "Valkey 9.1"
RATIO_MIN, RATIO_MAX = 0.25, 25  # of the axis, which is logarithmic: a half is as far from 1 as a double
NOISE = 0.1  # a ratio so near to 1 is drawn as level
BETTER, WORSE, SAME = "#0b7a75", "#d9822b", "#8a9099"
INK, FAINT = "#22262b", "#6b7178"
WIDTH, MARGIN, LABEL, PLOT = 880, 32, 350, 420  # the plot begins where the labels end
BAR, GAP = 16, 8
LOAD_SECONDS = 45


class Sheet:
    def __init__(self) -> None:
        self.parts: list[str] = []
        self.y = MARGIN

    def text(self, x: float, words: str, size: int = 13, colour: str = INK, anchor: str = "start",
             weight: str = "normal") -> None:
        self.parts.append(f'<text x="{x:.0f}" y="{self.y}" font-size="{size}" fill="{colour}" '
                          f'text-anchor="{anchor}" font-weight="{weight}">{escape(words)}</text>')

    def dashes(self, x: float, top: int) -> None:
        self.parts.append(f'<line x1="{x:.1f}" x2="{x:.1f}" y1="{top}" y2="{self.y}" stroke="{INK}" '
                          'stroke-width="1" stroke-dasharray="3 3"/>')

    def svg(self) -> str:
        return (f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{self.y}" '
                f'viewBox="0 0 {WIDTH} {self.y}" font-family="system-ui, sans-serif">\n'
                '<rect width="100%" height="100%" fill="#ffffff"/>\n' + "\n".join(self.parts) + "\n</svg>\n")


def tables() -> Iterator[tuple[str, list[tuple[str, float]]]]:
    """For each table its title, and for each row Torc's figure as a multiple of Valkey's.

    Of a range such as "0.7 to 0.8", the worse end counts."""
    page = survey_pages.parse((ROOT / "docs" / "benchmarks.md").read_text().replace("`", ""))
    yield ("CPU, geometric mean of the survey",
           [(row["stage"], float(row["geometric mean"])) for row in page["stage"]])
    for title in TITLES:
        yield title, [(row[title], float(row["Torc"].split()[-1]) / float(row[BASE].split()[0]))
                      for row in page[title]]


def place(ratio: float) -> float:
    ratio = min(max(ratio, RATIO_MIN), RATIO_MAX)
    return LABEL + PLOT * math.log(ratio / RATIO_MIN) / math.log(RATIO_MAX / RATIO_MIN)


def draw_row(sheet: Sheet, label: str, ratio: float) -> None:
    """A bar from Valkey's line to the figure."""
    left, right = sorted((place(1), place(ratio)))
    colour = SAME if abs(ratio - 1) <= NOISE else BETTER if ratio < 1 else WORSE
    sheet.parts.append(f'<rect x="{left:.1f}" y="{sheet.y}" width="{right - left:.1f}" height="{BAR}" '
                       f'fill="{colour}"/>')
    sheet.y += BAR - 4
    sheet.text(LABEL - 10, label, anchor="end")
    sheet.text(right + 8, f"{round(ratio, 2):g}", size=12)
    sheet.y += GAP


def draw_chart() -> str:
    sheet = Sheet()
    sheet.text(MARGIN, f"What Torc takes, as a multiple of what {BASE} takes", size=16, weight="600")
    sheet.y += 18
    sheet.text(MARGIN, f"Dashed: {BASE}. Left of it is better. Logarithmic scale.", size=12, colour=FAINT)
    sheet.y += 16
    sheet.text(MARGIN, "For CPU the line is the better of Valkey and Redis, or memcached at its port.",
               size=12, colour=FAINT)
    sheet.y += 22
    for title, rows in tables():
        sheet.y += 6
        sheet.text(MARGIN, title, weight="600")
        sheet.y += 8
        top = sheet.y - 2
        for label, ratio in rows:
            draw_row(sheet, label, ratio)
        sheet.dashes(place(1), top)
        sheet.y += 12
    return sheet.svg()


def photograph_dashboard() -> bytes:
    from browser import Browser  # the chart needs no Selenium

    with torc_cluster.Cluster(3, ["--memory", "256mb"]) as cluster, Browser() as browser:
        seeds = ",".join(f"127.0.0.1:{node.port}" for node in cluster.nodes)
        bench = [str(torc_cluster.BENCH), "-s", seeds, "--quiet", "--keys", "100000"]
        subprocess.run([*bench, "--load", "--seconds", "0"], stdout=subprocess.DEVNULL, check=True)
        browser.show(cluster[0])
        browser.prefer("light")
        browser.resize(1280, 860)  # down to the ring and the nodes
        browser.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        with subprocess.Popen([*bench, *"--no-load --dist zipf:0.99 --rate 2000 --seconds 600".split()],
                              stdout=subprocess.DEVNULL) as load:
            try:
                load.wait(LOAD_SECONDS)  # the curves need a past
                raise SystemExit("pictures.py: torc-bench has ended too soon")
            except subprocess.TimeoutExpired:
                browser.wait_for("#health", "Healthy")
                return bytes(browser.get_screenshot_as_png())
            finally:
                load.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(prog="./dev bench pictures", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", choices=["chart", "dashboard"], help="make only this one")
    only = parser.parse_args().only
    FOLDER.mkdir(exist_ok=True)
    if only != "dashboard":
        (FOLDER / "chart.svg").write_text(draw_chart())
    if only != "chart":
        (FOLDER / "dashboard.png").write_bytes(photograph_dashboard())


if __name__ == "__main__":
    main()
