"""./dev docs: the manual as a site, read and searched in a real browser."""

import os
import re
import signal
import subprocess
import sys
import urllib.request

import pytest
from selenium.webdriver.common.keys import Keys

from browser import Browser
from torc_cluster import PATIENCE, ROOT, free_port_base, listening_socket, wait_until

SITE = ROOT / "build-docs" / "site"
SMALL_MANUAL = {
    "README.md": "# Home\n\n[the end](docs/page.md#the-end) [web](https://example.org/) [code](node/a.h)\n",
    "docs/README.md": "# Index\n\n## Start\n\n[home](../README.md) [page](page.md)\n",
    "docs/page.md": "# Page\n\n## The `end`\n",
    "node/a.h": "",
}


def build_small_manual(folder, additions):
    for name in SMALL_MANUAL | additions:
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_text(SMALL_MANUAL.get(name, "") + additions.get(name, ""))
    done = subprocess.run([sys.executable, ROOT / "tools" / "make_site.py", folder], capture_output=True,
                          text=True, timeout=120 * PATIENCE, check=False)
    return done.returncode, done.stderr.splitlines()


def test_a_sound_manual_builds_and_keeps_its_paths(tmp_path):
    assert build_small_manual(tmp_path, {}) == (0, [])
    for name in ("index.html", "docs/index.html", "docs/page.html", "node/a.h"):
        assert (tmp_path / "build-docs" / "site" / name).is_file()


@pytest.mark.parametrize("text, complaint", [
    ("[x](none.md)", "the link none.html leads nowhere"),
    ("![x](none.png)", "the link none.png leads nowhere"),
    ("[x](../..)", "the link ../.. leads nowhere"),
    ("[x](#nothing)", "the link #nothing names no heading there"),
    ("[x](../README.md#nothing)", "the link ../index.html#nothing names no heading there"),
    ("![x](https://example.org/x.png)", "it loads https://example.org/x.png from the network"),
    ('<script src="//example.org/x.js"></script>', "it loads //example.org/x.js from the network"),
])
def test_a_fault_of_a_page_fails_the_build(tmp_path, text, complaint):
    assert build_small_manual(tmp_path, {"docs/page.md": text}) == (1, [f"docs/page.html: {complaint}"])


def test_a_page_that_the_index_lacks_fails_the_build(tmp_path):
    assert build_small_manual(tmp_path, {"docs/new.md": "# New\n"}) == (
        1, ["docs/new.md: no section of docs/README.md lists it"])


def test_a_port_in_use_is_named(tmp_path):
    with listening_socket() as taken:
        port = taken.getsockname()[1]
        done = subprocess.run([sys.executable, ROOT / "tools" / "serve_site.py", tmp_path, str(port)],
                              capture_output=True, text=True, timeout=60 * PATIENCE, check=False)
    assert done.returncode == 1 and done.stderr.startswith(f"cannot listen on 127.0.0.1:{port}")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    """The address of ./dev docs --serve."""
    base = free_port_base(1)
    address = f"http://127.0.0.1:{base + 1000}/"
    log = tmp_path_factory.mktemp("site") / "log"
    with log.open("w") as output:
        server = subprocess.Popen([ROOT / "dev", "docs", "--serve"], stdin=subprocess.DEVNULL, stdout=output,
                                  stderr=output, env=dict(os.environ, TORC_DEV_PORT=str(base)))
    try:
        wait_until(lambda: address in log.read_text() or server.poll() is not None, 300)
        assert server.poll() is None, log.read_text()
        yield address
    finally:
        server.send_signal(signal.SIGTERM)
        server.wait(60 * PATIENCE)


@pytest.fixture(scope="module")
def browser():
    with Browser() as started:
        yield started


def visit(browser, address, width=1280):
    browser.resize(width)
    browser.get(address)


def values(browser, selector, name):
    """A property of each match, also of hidden ones."""
    return browser.execute_script(
        "return [...document.querySelectorAll(arguments[0])].map(e => e[arguments[1]])", selector, name)


def built_pages():
    """As the site should have them: the tracked pages, under their own paths."""
    names = subprocess.run(["git", "ls-files", "*.md"], cwd=ROOT, capture_output=True, text=True,
                           check=True).stdout.split()
    return [name.replace("README.md", "index.md").removesuffix(".md") + ".html" for name in names]


def test_the_navigation_has_every_page_once_in_seven_sections(site, browser):
    visit(browser, site)
    assert [title.strip() for title in browser.texts(".md-tabs__link")] == [
        "Start", "Concepts", "Tasks", "When it breaks", "Features", "Reference", "Internals"]
    links = [link for link in values(browser, ".md-nav--primary a.md-nav__link", "href") if "#" not in link]
    assert sorted(links) == sorted(site + name for name in built_pages())


def test_no_page_uses_the_network_or_is_wider_than_a_phone(site, browser):
    browser.get_log("browser")
    for name in built_pages():
        visit(browser, site + name, 375)
        loaded = browser.execute_script("return performance.getEntriesByType('resource').map(e => e.name)")
        assert loaded and [address for address in loaded if not address.startswith(site)] == [], name
        assert browser.execute_script("return document.documentElement.scrollWidth") <= 375, name
        assert browser.get_log("browser") == [], name


def test_no_block_or_table_of_a_page_for_users_is_cut_off_on_a_laptop(site, browser):
    blocks, tables = "pre > code", ".md-typeset__scrollwrap"
    visit(browser, site, 1366)
    assert browser.texts(blocks) and browser.texts(tables)
    boxes = f"{blocks}, {tables}"
    for name in built_pages():
        if re.fullmatch(r"(docs/)?[^/]+", name):
            visit(browser, site + name, 1366)
            assert values(browser, boxes, "scrollWidth") == values(browser, boxes, "clientWidth"), name


def test_lists_tables_and_code_read_as_on_github(site, browser):
    visit(browser, site + "docs/guarantees.html")
    assert len(browser.texts("#what-is-promised + ol > li")) == 10
    assert browser.texts("#what-is-promised + ol > li:nth-child(8) > ul > li")

    assert "\\|" in (ROOT / "docs" / "search-queries.md").read_text()
    visit(browser, site + "docs/search-queries.html")
    cells = " ".join(browser.texts("td code"))
    assert "|" in cells and "\\|" not in cells

    visit(browser, site + "docs/client.html")
    program = re.search("```c\n(.*?)```", (ROOT / "docs" / "client.md").read_text(), re.DOTALL)[1]
    assert program in browser.texts("pre > code")


def test_a_linked_source_is_shown_as_text(site):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(site + "LICENSE", timeout=60 * PATIENCE) as reply:
        assert reply.headers.get_content_type() == "text/plain"
        assert reply.read() == (ROOT / "LICENSE").read_bytes()


def search(browser, site, query):
    """The addresses of the sections that are found, with the best first."""
    visit(browser, site)
    field = browser.one(".md-search__input")
    field.click()
    wait_until(lambda: browser.texts(".md-search-result__meta") == ["Type to start searching"], 60)
    # All at once, or the results of a part of the query might be read.
    browser.execute_cdp_cmd("Input.insertText", {"text": query})
    field.send_keys(Keys.END)
    browser.wait_for(".md-search-result__meta", "matching document")
    return values(browser, ".md-search-result__link", "href")


@pytest.mark.parametrize("query, name", [
    ("safe-to-stop", "safe-to-stop"),
    ("/safe-to-stop", "safe-to-stop"),
    ("--proxy-timeout-ms", "proxy-timeout-ms"),
    ("lease_ms_left:", "lease_ms_left"),
])
def test_a_search_finds_just_the_pages_with_the_whole_name(site, browser, query, name):
    found = {address.removeprefix(site).split("#")[0] for address in search(browser, site, query)}
    having = {page for page in built_pages() if name in (SITE / page).read_text()}
    assert found and found - having == set()
    # The theme lists only the first pages until the reader scrolls, but it counts all.
    assert browser.texts(".md-search-result__meta")[0].startswith(f"{len(having)} matching document")


@pytest.mark.parametrize("query, anchor", [("TORC.LOCK", "torclock"), ("get", "get")])
def test_a_search_for_a_command_leads_to_its_syntax(site, browser, query, anchor):
    page = site + "docs/commands.html"
    assert search(browser, site, query)[:2] == [page, f"{page}#{anchor}"]
    browser.one(f".md-search-result__link[href$='#{anchor}']").click()
    browser.wait_for("h3:target + p", f"{query.upper()} key")


@pytest.mark.parametrize("query, page", [
    ("eviction", "eviction"),
    ("maxmemory", "memory"),
    ("OOM", "memory"),
    ("--lease-ms", "start-cluster"),
    ("replication lag", "monitoring"),
    ("replication", "monitoring"),  # which is also the title of a page of the internals
])
def test_a_search_finds_the_page_for_users_first(site, browser, query, page):
    assert search(browser, site, query)[0] == f"{site}docs/{page}.html"


@pytest.mark.parametrize("query, client", [
    ("golang", "go-redis"),
    ("nodejs", "ioredis"),
    ("dotnet", "stackexchangeredis"),
    ("csharp", "stackexchangeredis"),
])
def test_a_search_for_a_language_leads_to_its_client(site, browser, query, client):
    page = site + "docs/connect.html"
    found = search(browser, site, query)
    assert found[0] == page and f"{page}#{client}" in found


def test_a_search_for_a_word_of_the_internals_finds_its_heading_first(site, browser):
    assert search(browser, site, "simulators")[0] == site + "docs/internals/proof.html"
