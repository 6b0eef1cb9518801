#!/usr/bin/python3
"""Builds the manual as a site with search, into build-docs/site/.

usage: make_site.py [ROOT]

Pages link to files outside docs/, so MkDocs reads a copy that has the layout of the repository. The sections
of docs/README.md are the navigation. Ends with 1 if a page is not listed there, if a link or an anchor is
broken, or if a page loads something from the network.
"""

import logging
import shutil
import sys
from pathlib import Path
from urllib.parse import unquote

from mkdocs.commands.build import build
from mkdocs.config import load_config

from check_docs import pages
from site_links import faults_of_site
from site_markdown import PARSER, local_targets, plain_text

TOOLS = Path(__file__).resolve().parent
INDEX = Path("docs/README.md")

Sections = dict[str, list[Path]]


def linked_path(page: Path, target: str) -> Path:
    return (page.parent / unquote(target)).resolve()


def read_sections(root: Path, all_pages: list[Path]) -> Sections:
    """A page belongs to the first section of the index that links to it. The index opens the first."""
    tokens = PARSER.parse((root / INDEX).read_text(encoding="utf-8"))
    sections: Sections = {}
    section: list[Path] | None = None
    placed = {root / INDEX}
    for previous, token in zip(tokens, tokens[1:]):
        if previous.type == "heading_open" and previous.tag == "h2":
            section = [] if sections else [root / INDEX]
            sections[plain_text(token)] = section
        for target in local_targets([token]):
            page = linked_path(root / INDEX, target)
            if section is not None and page in all_pages and page not in placed:
                placed.add(page)
                section.append(page)
    return sections


def copy_sources(root: Path, all_pages: list[Path], copy: Path) -> None:
    """Copies the pages, and what they link to. The check of the built site names what is missing."""
    paths = set(all_pages)
    for page in all_pages:
        for target in local_targets(PARSER.parse(page.read_text(encoding="utf-8"))):
            path = linked_path(page, target)
            paths.update(path.rglob("*") if path.is_dir() else [path])
    for path in paths:
        if path.is_file() and path.is_relative_to(root):
            (copy / path.relative_to(root)).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, copy / path.relative_to(root))


def fail_on(faults: list[str]) -> None:
    if faults:
        sys.exit("\n".join(faults))


def main() -> None:
    if len(sys.argv) > 2 or sys.argv[-1].startswith("-"):
        sys.exit(__doc__)
    root = Path(sys.argv[1]).resolve() if len(sys.argv) > 1 else TOOLS.parent
    output = root / "build-docs"
    all_pages = pages(root)
    sections = read_sections(root, all_pages)
    listed = {page for section in sections.values() for page in section}
    fail_on([f"{page.relative_to(root)}: no section of {INDEX} lists it"
             for page in all_pages if page not in listed])

    shutil.rmtree(output, ignore_errors=True)
    copy_sources(root, all_pages, output / "source")
    navigation = [{title: [str(page.relative_to(root)) for page in section]}
                  for title, section in sections.items()]
    logging.basicConfig(format="mkdocs: %(message)s")
    build(load_config(str(TOOLS / "mkdocs.yml"), nav=navigation,
                      docs_dir=str(output / "source"), site_dir=str(output / "site")))
    fail_on(faults_of_site(output / "site"))
    print(f"{len(all_pages)} pages: {output / 'site' / 'index.html'}")


if __name__ == "__main__":
    main()
