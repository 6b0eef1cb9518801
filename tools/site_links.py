"""Checks the links of a built site, which MkDocs 1.4 does not do for anchors."""

from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit


class Page(HTMLParser):
    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()  # which the reader may follow
        self.loads: set[str] = set()  # which the browser fetches by itself
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag: str, attributes: list[tuple[str, str | None]]) -> None:
        for name, value in attributes:
            if value is None:
                continue
            if name == "id":
                self.anchors.add(value)
            elif name == "href" and tag == "a":
                self.links.add(value)
            elif name in ("href", "src"):
                self.loads.add(value)


def is_remote(address: str) -> bool:
    parts = urlsplit(address)
    return bool(parts.scheme or parts.netloc)


def faults_of_page(site: Path, path: Path, pages: dict[Path, Page]) -> Iterator[str]:
    page = pages[path]
    for address in sorted(page.links | page.loads):
        if is_remote(address):
            if address in page.loads:
                yield f"it loads {address} from the network"
            continue
        parts = urlsplit(address)
        name, anchor = unquote(parts.path), unquote(parts.fragment)
        folder = site if name.startswith("/") else path.parent
        target = (folder / name.lstrip("/")).resolve() if name else path
        if not target.is_relative_to(site) or not target.exists():
            yield f"the link {address} leads nowhere"
        elif anchor and (target not in pages or anchor not in pages[target].anchors):
            yield f"the link {address} names no heading there"


def faults_of_site(site: Path) -> list[str]:
    """`site` is a resolved path."""
    pages = {path: Page(path) for path in sorted(site.rglob("*.html"))}
    return [f"{path.relative_to(site)}: {fault}"
            for path in pages for fault in faults_of_page(site, path, pages)]
