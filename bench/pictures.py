#!/usr/bin/python3
"""Makes the pictures of the README in docs/pictures/: ./dev bench pictures.

chart.svg draws the tables at the top of docs/benchmarks.md, and measures nothing itself. dashboard.png shows
three nodes under a load of torc-bench.
"""

import argparse
import math
import re
import subprocess
from collections.abc import Iterator

import chart
from servers import ROOT, torc_cluster

FOLDER = ROOT / "docs" / "pictures"
SECTION = "## Beside Valkey 9.1 and Redis 8.8"
BASE = "Valkey 9.1"
RATIO_MIN, RATIO_MAX = 0.25, 25  # of the axis, which is logarithmic: a half is as far from 1 as a double
BETTER, WORSE, SAME = "#0b7a75", "#d9822b", "#8a9099"
LOAD_SECONDS = 45


def cells(line: str) -> list[str]:
    return [cell.strip().replace("`", "") for cell in line.strip("|").split("|")]


def tables() -> Iterator[tuple[str, list[tuple[str, list[float]]]]]:
    """For each table its title, and for each row Torc's figure or range as a multiple of Valkey's."""
    section = (ROOT / "docs" / "benchmarks.md").read_text().split(SECTION)[1].split("\n## ")[0]
    for table in re.findall(r"(?:^\|.*\n)+", section, re.MULTILINE):
        head, _, *rows = map(cells, table.splitlines())
        torc, base = head.index("Torc"), head.index(BASE)
        yield head[0], [(row[0], [float(end) / float(row[base]) for end in row[torc].split(" to ")])
                        for row in rows]


def place(ratio: float) -> float:
    """From 0 to 1 along the axis."""
    return math.log(ratio / RATIO_MIN) / math.log(RATIO_MAX / RATIO_MIN)


def draw_row(sheet: chart.Sheet, label: str, ends: list[float]) -> None:
    """A bar from Valkey's line to the figure, paler along a range."""
    one, low, high = (chart.LABEL + chart.PLOT * place(ratio) for ratio in (1, ends[0], ends[-1]))
    colour = BETTER if high < one else WORSE if low > one else SAME
    for left, right, opacity in ((low, high, 0.45), (min(high, one), max(low, one), 1)):
        if left < right:
            sheet.parts.append(f'<rect x="{left:.1f}" y="{sheet.y}" width="{right - left:.1f}" '
                               f'height="{chart.BAR}" fill="{colour}" opacity="{opacity}"/>')
    sheet.y += chart.BAR - 4
    sheet.text(chart.LABEL - 10, label, anchor="end")
    sheet.text(max(high, one) + 8, " to ".join(f"{round(end, 2):g}" for end in ends), size=12)
    sheet.y += chart.GAP


def draw_chart() -> str:
    sheet = chart.Sheet()
    sheet.head(f"What Torc takes, as a multiple of what {BASE} takes",
               f"Dashed: {BASE}. Left of it is better. Pale: the range of several runs. Logarithmic scale.")
    for title, rows in tables():
        sheet.y += 6
        sheet.text(chart.MARGIN, title, weight="600")
        sheet.y += 8
        top = sheet.y - 2
        for label, ends in rows:
            draw_row(sheet, label, ends)
        sheet.line(place(1), top)
        sheet.y += 12
    sheet.y -= chart.MARGIN // 2
    return str(sheet.svg())


def photograph_dashboard() -> bytes:
    from browser import Browser  # the chart needs no Selenium

    with torc_cluster.Cluster(3, ["--memory", "256mb"]) as cluster, Browser() as browser:
        seeds = ",".join(f"127.0.0.1:{node.port}" for node in cluster.nodes)
        bench = [str(torc_cluster.BENCH), "-s", seeds, "--quiet", "--keys", "100000"]
        subprocess.run([*bench, "--load", "--seconds", "0"], stdout=subprocess.DEVNULL, check=True)
        browser.show(cluster[0])
        browser.prefer("light")
        browser.resize(1280, 742)  # down to the ring and the nodes
        browser.execute_cdp_cmd("Emulation.setScrollbarsHidden", {"hidden": True})
        with subprocess.Popen([*bench, "--dist", "zipf:0.99", "--rate", "2000", "--seconds", "600"],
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
