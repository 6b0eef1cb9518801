#!/usr/bin/env python3
"""Checks that the files, links and names in the documentation are there.

usage: check_docs.py [ROOT]

Looks at *.md and the pages under PAGE_FOLDERS. A link must lead to a file, and to a heading if it names
one. A file in `code` must exist, as seen from the root or from a folder in BASES. A name with underscores in
`code` must be a word somewhere in the sources.

Programs, man pages and the files under deploy/ send their readers to the manual, as in: see "Scale" in
docs/install.md. Each such page and heading must exist, and so must those in PRINTED_BY_RELEASES.
"""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

PAGE_FOLDERS = ["docs", "ring", "replication", "node", "client", "bench"]
BASES = ("", "node", "client", "client/include", "tests")
SOURCES = {".c", ".h", ".py", ".sh", ".js", ".txt", ".json", ".bash"}
NOT_OURS = {"build", "node_modules", ".git"}
QUOTING_FILES = ("deploy/", "docs/man/", "dev", "CMakeLists.txt")  # besides the strings of the programs in C
# What the programs and packages of 0.9.0 print. Their users read today's manual, so these must stay.
PRINTED_BY_RELEASES: dict[str, list[str]] = {
    "alerts.md": [],
    "backup.md": [],
    "errors.md": [],
    "flash.md": [],
    "install.md": [],
    "kubernetes.md": ["Scale"],
    "memcached.md": [],
    "monitoring.md": ["Hot keys and big keys"],
    "operations.md": [],
    "persistence.md": [],
    "reads.md": [],
    "runbook.md": ["A machine never returns", "A state file is lost", "Data files are damaged everywhere",
                   "Restore a backup", "The majority is lost for good", "Too few nodes have returned"],
    "tenants.md": [],
    "upgrade.md": [],
}

FENCE = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)
LINK = re.compile(r"\]\(([^)\s]+)\)")
CODE = re.compile(r"`([^`\n]+)`")
HEADING = re.compile(r"^#+ +(.+?) *$", re.MULTILINE)
FILE = re.compile(r"[\w*-][\w.*-]*(/[\w.*-]+)*(/|\.(c|h|py|sh|js|md|txt|json|xz))")
NAME = re.compile(r"([a-z][a-z0-9]*(?:_[a-z0-9]+)+)(?:\(\))?")
# Comments and characters are matched too, so that a quotation mark in them begins no string.
C_TOKEN = re.compile(r"""/\*.*?\*/|//[^\n]*|'(?:\\.|[^'\\])+'|"(?P<string>(?:\\.|[^"\\])*)\"""", re.DOTALL)
STRING_BREAK = re.compile(r'(?<!\\)"[ \\]*\n\s*f?"')
QUOTE = re.compile(r"""(?:(?:"([^"]+)"|'([^']+)') in )?(?:docs/)?\b((?:internals/)?[a-z][a-z0-9-]*\.md)\b""")


def sources(root: Path) -> Iterator[Path]:
    """Every file of the checkout, without what was built or installed in it."""
    for path in root.iterdir():
        if path.name in NOT_OURS or path.name.startswith("build-"):
            continue
        if path.is_dir():
            yield from sources(path)
        else:
            yield path


def pages(root: Path) -> list[Path]:
    inner = [page for folder in PAGE_FOLDERS for page in (root / folder).rglob("*.md")]
    return sorted([*root.glob("*.md"), *inner])


def anchor_of(heading: str, taken: set[str]) -> str:
    """The anchor that GitHub gives a heading, if those before it have these."""
    plain = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
    anchor, number = plain, 0
    while anchor in taken:
        number += 1
        anchor = f"{plain}-{number}"
    return anchor


def anchors(text: str) -> set[str]:
    found: set[str] = set()
    for heading in HEADING.findall(FENCE.sub("", text)):
        found.add(anchor_of(heading, found))
    return found


def wrong_links(page: Path, text: str) -> Iterator[str]:
    for target in LINK.findall(text):
        if re.match(r"[a-z]+:", target):
            continue
        name, _, anchor = target.partition("#")
        other = page.parent / name if name else page
        if not other.exists():
            yield f"the link {target} leads nowhere"
        elif anchor and anchor not in anchors(other.read_text(encoding="utf-8")):
            yield f"the link {target} names no heading there"


def wrong_names(root: Path, text: str, files: set[str], words: set[str]) -> Iterator[str]:
    for code in CODE.findall(text):
        name = NAME.fullmatch(code)
        if name and name[1] not in words:
            yield f"`{code}` is no name in the sources"
        elif FILE.fullmatch(code) and not code.startswith("build/"):
            alone = "/" not in code and code in files
            if not alone and not any(any((root / base).glob(code.rstrip("/"))) for base in BASES):
                yield f"`{code}` is no file"


def text_for_users(name: str, path: Path) -> str:
    """What a user may read of a file, as one line, with split strings joined and without markup."""
    is_program = path.suffix in (".c", ".h") and not name.startswith("tests/")
    if not is_program and not name.startswith(QUOTING_FILES):
        return ""
    text = STRING_BREAK.sub("", path.read_text(encoding="utf-8", errors="replace"))
    if is_program:
        text = " ".join(C_TOKEN.findall(text))
    text = re.sub(r"^\.Dq (.*)", r'"\1"', text, flags=re.MULTILINE)
    text = re.sub(r"^\.Pa |^ *#|\\n", " ", text, flags=re.MULTILINE)
    return " ".join(text.replace('\\"', '"').split())


def wrong_quote(root: Path, name: str, headings: list[str]) -> Iterator[str]:
    page = root / "docs" / name
    if not page.is_file():
        yield f"docs/{name} is no page"
        return
    present = HEADING.findall(FENCE.sub("", page.read_text(encoding="utf-8")))
    for heading in headings:
        if heading not in present:
            yield f'docs/{name} has no heading "{heading}"'


def wrong_quotes(root: Path) -> Iterator[str]:
    for path in sorted(sources(root)):
        name = str(path.relative_to(root))
        for in_double, in_single, page in QUOTE.findall(text_for_users(name, path)):
            heading = in_double or in_single
            yield from (f"{name}: {line}" for line in wrong_quote(root, page, [heading] if heading else []))
    for page, headings in PRINTED_BY_RELEASES.items():
        yield from (f"printed by a release: {line}" for line in wrong_quote(root, page, headings))


def main() -> int:
    root = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).resolve().parent.parent
    files: set[str] = set()
    words: set[str] = set()
    for path in sources(root):
        files.add(path.name)
        if path.suffix in SOURCES or path.name == "dev":
            words.update(re.findall(r"\w+", path.read_text(encoding="utf-8", errors="replace")))
    wrong = 0
    for page in pages(root):
        text = FENCE.sub("", page.read_text(encoding="utf-8"))
        for line in [*wrong_links(page, text), *wrong_names(root, text, files, words)]:
            print(f"{page.relative_to(root)}: {line}")
            wrong += 1
    for line in wrong_quotes(root):
        print(line)
        wrong += 1
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
