"""tools/check_docs.py: what a page names must be there. And the tables of the docs that repeat the code."""

import collections
import math
import re
import runpy
import subprocess
import sys

import pytest

from torc_cluster import NODE, ROOT

GOOD = """# House

## Two words, and a `code`

[here](#two-words-and-a-code) [there](docs/other.md#end) [web](https://example.org/x)
`node/a.c` `a.c` `node/` `docs/*.md` `some_function()` `some_function` `--option` `build/nothing.c`

```
`not/looked/at.c`
```
"""
WRONG = {
    "[x](docs/none.md)": "the link docs/none.md leads nowhere",
    "[x](#nothing)": "the link #nothing names no heading there",
    "[x](docs/other.md#nothing)": "the link docs/other.md#nothing names no heading there",
    "`node/b.c`": "`node/b.c` is no file",
    "`b.c`": "`b.c` is no file",
    "`other/`": "`other/` is no file",
    "`other_function`": "`other_function` is no name in the sources",
}
# Each quotes a page and a heading, in the way of its kind of file.
QUOTES = {
    "node/b.c": '/* "Old" in docs/old.md */ char quote = \'"\', *text = "http://x: see \\"{heading}\\" in "\n'
                '    "docs/{page}";\n',
    "node/b.h": '#define HINT "See \\"{heading}\\" in\\n" \\\n    "   {page}.\\n"\n',
    "docs/man/torc.1": "See\n.Dq {heading}\nin\n.Pa docs/{page} .\n",
    "deploy/helm/values.yaml": '# To change it, see "{heading}"\n# in docs/{page}.\n',
    "deploy/torc-fleet": 'print("See \'{heading}\' "\n      f"in {page}.")\n',
    "dev": "echo \"See '{heading}' in docs/{page}\"\n",
}


def write(folder, name, text):
    (folder / name).parent.mkdir(parents=True, exist_ok=True)
    (folder / name).write_text(text)


@pytest.fixture
def checkout(tmp_path):
    """A small one without mistakes."""
    write(tmp_path, "node/a.c", "void some_function(void);\n")
    write(tmp_path, "docs/other.md", "# Other\n\n## End\n\n## Two words\n")
    for page, headings in runpy.run_path(ROOT / "tools" / "check_docs.py")["PRINTED_BY_RELEASES"].items():
        write(tmp_path, f"docs/{page}", "".join(f"## {heading}\n" for heading in headings))
    return tmp_path


def check(folder, readme=GOOD):
    (folder / "README.md").write_text(readme)
    done = subprocess.run([sys.executable, ROOT / "tools" / "check_docs.py", folder],
                          capture_output=True, text=True, timeout=60, check=False)
    assert not done.stderr
    return done.returncode, done.stdout.splitlines()


def test_each_kind_of_mistake_is_found_and_nothing_else(checkout):
    assert check(checkout) == (0, [])
    for text, complaint in WRONG.items():
        assert check(checkout, GOOD + text) == (1, [f"README.md: {complaint}"])
    write(checkout, "node/README.md", "`b.c`")
    assert check(checkout) == (1, ["node/README.md: `b.c` is no file"])


@pytest.mark.parametrize("name", QUOTES)
def test_a_quoted_page_and_its_heading_must_exist(checkout, name):
    for page, heading, expected in [
        ("other.md", "Two words", (0, [])),
        ("other.md", "Two", (1, [f'{name}: docs/other.md has no heading "Two"'])),
        ("none.md", "Two words", (1, [f"{name}: docs/none.md is no page"])),
    ]:
        write(checkout, name, QUOTES[name].format(page=page, heading=heading))
        assert check(checkout) == expected


def test_a_heading_is_found_where_a_string_of_c_is_split_inside_it(checkout):
    write(checkout, "node/b.c", 'char *text = "see \\"Two "\n    "birds\\" in docs/oth"\n    "er.md";\n')
    assert check(checkout) == (1, ['node/b.c: docs/other.md has no heading "Two birds"'])


def test_the_page_of_a_unit_must_exist(checkout):
    write(checkout, "deploy/a.service", "Documentation=file:/usr/share/doc/torc-node/docs/none.md\n")
    assert check(checkout) == (1, ["deploy/a.service: docs/none.md is no page"])


def test_what_a_release_prints_must_stay_though_no_source_quotes_it(checkout):
    write(checkout, "docs/production.md", "## Edit torc.conf\n")
    (checkout / "docs" / "errors.md").unlink()
    assert check(checkout) == (1, [
        "printed by a release: docs/errors.md is no page",
        'printed by a release: docs/production.md has no heading "Change torc.conf"'])


def test_the_index_of_the_manual_leads_to_every_page():
    docs = ROOT / "docs"
    sections = (docs / "README.md").read_text().split("\n## ", 1)[1]
    linked = {(docs / name).resolve() for name in re.findall(r"\]\(([^)#]+)", sections)}
    pages = runpy.run_path(ROOT / "tools" / "check_docs.py")["pages"](ROOT)
    assert set(pages) - linked == {docs / "README.md"}


def test_the_page_of_options_is_what_help_prints():
    result = subprocess.run([sys.executable, ROOT / "tools" / "make_options.py", "--check", NODE],
                            capture_output=True, text=True, check=False)
    assert (result.returncode, result.stdout) == (0, "")
    in_table = set(re.findall(r'\{\.name = "([^"]+)"', sources("node/config/config_table_*.c")))
    on_page = set(re.findall(r"^\| `--([a-z-]+)", (ROOT / "docs" / "options.md").read_text(), re.MULTILINE))
    assert in_table and in_table <= on_page


def rows(page, heading):
    """The cells of all tables in a section of a page, without their heads."""
    section = (ROOT / "docs" / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    tables = re.findall(r"(?:^\|.*\n)+", section, re.MULTILINE)
    return [[cell.strip() for cell in re.split(r"(?<= )\|(?= )", line[1:-1])]
            for table in tables for line in table.splitlines()[2:]]


def sources(*patterns):
    """Their text, with adjacent string literals joined."""
    text = "".join(path.read_text() for pattern in patterns for path in ROOT.glob(pattern))
    return re.sub(r'"[\s\\]*"', "", text)


def first_digit(figure):
    """The unit of a figure's first digit: 0.1 for 0.56."""
    return 10 ** math.floor(math.log10(figure))


def bracket(figure):
    """For a figure of which only the first digit repeats between runs: "0.5 to 0.6" for 0.56."""
    unit = first_digit(figure)
    lower = math.floor(round(figure / unit, 6)) * unit
    return f"{lower:g} to {lower + unit:g}"


def failovers():
    """The first digits of the table of lost writes, by what was measured and by system."""
    def about(figure):
        return f"about {round(figure / first_digit(figure)) * first_digit(figure):_g}".replace("_", " ")

    figures, fault = collections.defaultdict(dict), None
    for label, system, lost, *_, longest in rows("benchmarks.md", "Lost writes"):
        fault = label or fault
        seconds, count = float(longest.removesuffix(" s")), int(re.sub(r"\D", "", lost))
        if fault == "a partition":
            pause = about(seconds) if seconds >= 0.1 else "under 0.1"
            loss = about(count) if count else "none found"
            figures["longest write in a partition"][system] = f"{pause} s"
            figures["acknowledged writes lost in a partition"][system] = loss
        else:
            figures[f"longest write after {fault}"][system] = f"{bracket(seconds)} s"
            assert lost == "0"  # or the short tables would need a row for it
    return figures


def test_the_figures_of_the_readme_are_those_of_the_benchmarks():
    def beside_cluster(label):
        return [label, failovers()[label]["Torc"], failovers()[label]["Valkey 9.1 Cluster"]]

    def measured(heading, label):
        """Torc's figure in the row with that label, in which Valkey has 1."""
        row = next(row for row in rows("benchmarks.md", heading) if row[0] == label)
        assert row[1].split(" (")[0] == "1"
        return float(row[3])

    survey = runpy.run_path(ROOT / "bench" / "survey_pages.py")["parse"](
        (ROOT / "docs" / "benchmarks.md").read_text())
    means = {row["stage"]: float(row["geometric mean"]) for row in survey["stage"]}
    assert rows("../README.md", "Beside Valkey") == [
        beside_cluster("longest write after a kill"),
        beside_cluster("acknowledged writes lost in a partition"),
        ["memory for a copy of a string, on average", f"{measured('Memory', 'mean'):.1f}", "1"],
        ["CPU of one node, on average", f"{means['one node']:.1f}", "1"],
        ["CPU of three nodes, on average", f"{means['three nodes']:.1f}", "1"],
        ["CPU of three nodes, for the worst command", survey["three nodes"][0]["ratio"], "1"],
        ["latency of `GET`", f"{measured('Latency', '`GET`'):.1f}", "1"],
        ["latency of `SET`", bracket(measured("Latency", "`SET`")), "1"],
        ["latency of `MULTI` over three slots", bracket(measured("Latency", "`MULTI` that writes 3 keys")),
         "1"],
    ]
    readme = (ROOT / "README.md").read_text()
    kill, freeze = failovers()["longest write after a kill"], failovers()["longest write after a freeze"]
    for system in ("Torc", "Valkey 9.1 Cluster"):
        assert f"takes {kill[system]} after a kill, and {freeze[system]} after a freeze" in readme


def test_the_short_table_of_failovers_is_that_of_the_lost_writes():
    assert rows("benchmarks.md", "When a primary fails") == [
        [label, figures["Torc"], figures["Valkey 9.1 with Sentinel"]]
        for label, figures in failovers().items()]


def test_the_listed_errors_are_those_of_the_node():
    node = sources("node/**/*.[ch]")
    errors = [error for row in rows("errors.md", "Errors that clients see")
              for error in re.findall(r"`-?([^`]+)`", row[0])]
    assert errors
    assert [part for error in errors for part in error.split("…") if part.strip() not in node] == []


def test_the_listed_limits_are_those_of_the_code():
    # The last definition counts: those before it are for the build with tiny limits.
    defined = dict(re.findall(r"^#define (\w+) \(?([\du* ]+?)\)? *(?:/\*.*)?$", sources("base/limits.h"),
                              re.MULTILINE))
    listed = dict(rows("limits.md", "Limits"))
    for row, name in {
        "one argument of a command, one string": "REQUEST_BULK_SIZE_MAX",
        "elements that SRANDMEMBER, HRANDFIELD and ZRANDMEMBER draw with repetition": "DRAW_COUNT_MAX",
        "keys of one `WATCH`, or of a blocking command over several slots": "WAITED_KEYS_MAX",
        "keys that SORT reads across slots": "SORT_LOOKUPS_MAX",
        "nodes": "NODES_MAX",
        "copies of a slot": "COPIES_MAX",
        "databases": "DATABASES_MAX",
    }.items():
        digits, unit = re.match(r"([\d ]+)(MiB)?", listed[row]).groups()
        limit = math.prod(map(int, re.findall(r"\d+", defined[name])))
        assert int(digits.replace(" ", "")) * (2 ** 20 if unit else 1) == limit, row


def test_the_listed_log_lines_are_those_of_the_node():
    node = sources("node/**/*.[ch]") + sources("base/log.c")
    lines = [line for row in rows("runbook.md", "Log lines")
             for line in re.findall(r"`([^`]+)`", row[0])]
    assert lines
    assert [part for line in lines for part in line.split("…") if part.strip() not in node] == []


def test_the_listed_options_of_config_set_are_those_of_the_code():
    options = {option.split('"')[0]: option.split("\n};")[0]
               for option in sources("node/config/config_table_*.c").split('{.name = "')[1:]}
    shared = {name for name, option in options.items() if ".shared = true" in option}
    shared.add("requirepass")  # changes a user, and users belong to the cluster
    shared |= {"persist", "last-copy-lost"}  # these change the view
    local = {name for name, option in options.items() if ".changeable = true" in option} - shared
    table = rows("configure.md", "Change an option while the cluster runs")
    assert [set(re.findall(r"`([^`]+)`", row[0])) for row in table] == [shared, local]


def test_the_listed_commands_of_our_own_are_for_clients(cluster):
    known = {name.decode().upper().split("|")[0] for name in cluster[0].ask("COMMAND", "LIST")}
    listed = {name for row in rows("compatibility.md", "Other commands")
              for name in re.findall(r"`(TORC[^` ]+)", row[0])}
    assert listed
    assert listed <= known


def test_the_lines_for_each_client_are_those_that_the_drivers_run():
    def unspaced(code):
        return re.sub(r"\s", "", code)

    files = (ROOT / "tests" / "clients" / "counters").rglob("*.*")
    drivers = unspaced("".join(file.read_text() for file in files))
    page = (ROOT / "docs" / "connect.md").read_text()
    clients = page.split("\n## Set up your client")[1].split("\n## ")[0].split("\n### ")[1:]
    assert clients
    for client in clients:
        _, block, notes = client.split("```")
        setup = re.sub(r" (//|#) .*", "", block.rsplit("\n\n", 1)[0])  # the last paragraph uses the client
        statements = re.sub(r"(?<=,)\n|\n +(?=\.|->)", "", setup)  # joins the lines of a long one
        values = re.findall(r"(?: :?=|return) (?:await )?(.*?);?$", statements, re.MULTILINE)
        settings = [value for value in values if "127.0.0.1" not in value]
        ways = "".join(re.findall(r"^(?:- |  ).*\n", notes, re.MULTILINE))
        codes = settings + re.findall("`(.+?)`", ways)
        assert settings and [code for code in codes if unspaced(code) not in drivers] == [], client


def test_the_examples_of_the_manual_take_their_server_from_the_environment():
    """The exceptions are for ./dev up, a pod, nodes outside the cluster, and lines that speak of TLS."""
    pages = [*(ROOT / "docs").glob("*.md"), ROOT / "docs" / "man" / "torc-ring.1"]
    lines = [line for page in pages for line in page.read_text().splitlines() if "torc-ring -s " in line]
    exceptions = re.compile(r"build/client/|kubectl|stray\.rdb|:7501|--tls")
    assert [line for line in lines if not exceptions.search(line)] == []
