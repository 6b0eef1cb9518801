"""Copies the figures of a whole survey into the tables of docs/benchmarks.md.

usage: survey_pages.py FILE

FILE has what `./dev bench survey` has printed, without --baseline or with it.
The README's few figures are copied by hand: test_check_docs.py fails until they agree.
"""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
TABLE = re.compile(r"(?:^\|.*\n)+", re.MULTILINE)
BEHIND = 1.25
WORST_AT_LEAST = 3  # for each stage
WORST_AT_THREE_NODES = 12  # where most rows are behind
EVERYDAY_TITLES = ("everyday commands", "CPU, if a server with a replica is 1")

Table = list[dict[str, str]]  # rows, by column; the first column has the label


def parse(text: str) -> dict[str, Table]:
    """By the title of their first column."""
    tables = {}
    for table in TABLE.findall(text):
        head, _, *rows = ([cell.strip() for cell in line[1:-1].split("|")] for line in table.splitlines())
        tables[head[0]] = [dict(zip(head, row)) for row in rows]
    return tables


def render(table: Table) -> str:
    head = [column for column in table[0] if not column.startswith("baseline")]
    lines = ["|" + "".join(f" {cell} |" if cell else " |" for cell in cells)
             for cells in [head, *([row[column] for column in head] for row in table)]]
    lines.insert(1, "|---" * len(head) + "|")
    return "\n".join(lines) + "\n"


def ratio_of(row: dict[str, str]) -> float:
    return float(row["ratio"].replace(" ", ""))


def worst(stage: str, rows: Table) -> Table:
    count = max(WORST_AT_LEAST, sum(ratio_of(row) > BEHIND for row in rows))
    return rows[:min(count, WORST_AT_THREE_NODES) if stage == "three nodes" else count]


def everyday(old: Table, survey: dict[str, Table]) -> Table:
    """The page chooses the rows and the stages."""
    title, *stages = old[0]
    ratios = {(stage, row[stage]): row["ratio"] for stage in stages for row in survey[stage]}
    return [{title: row[title]} | {stage: ratios.get((stage, row[title]), "") for stage in stages}
            for row in old]


def replace_tables(page: pathlib.Path, tables: list[Table]) -> None:
    new = {next(iter(table[0])): render(table) for table in tables}
    page.write_text(TABLE.sub(lambda old: new.pop(old[0].split("|")[1].strip(), old[0]), page.read_text()))
    if new:
        sys.exit(f"survey_pages.py: {page.name} has no table that begins with: {', '.join(new)}")


def main() -> None:
    if len(sys.argv) != 2 or not pathlib.Path(sys.argv[1]).is_file():
        sys.exit(__doc__)
    manual = ROOT / "docs" / "benchmarks.md"
    old, survey = parse(manual.read_text()), parse(pathlib.Path(sys.argv[1]).read_text())
    stages = [row["stage"] for row in old["stage"]]
    if missing := [stage for stage in stages if stage not in survey]:
        sys.exit(f"survey_pages.py: {sys.argv[1]} lacks these stages: {', '.join(missing)}")
    replace_tables(manual, [[row for row in survey["stage"] if row["stage"] in stages],
                            *(everyday(old[title], survey) for title in EVERYDAY_TITLES),
                            *(worst(stage, survey[stage]) for stage in stages)])


if __name__ == "__main__":
    main()
