"""tools/check_docs.py: what a page names must be there. And the tables of the docs that repeat the code."""

import collections
import math
import re
import runpy
import subprocess
import sys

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


def check(folder, readme):
    (folder / "README.md").write_text(readme)
    done = subprocess.run([sys.executable, ROOT / "tools" / "check_docs.py", folder],
                          capture_output=True, text=True, timeout=60, check=False)
    assert not done.stderr
    return done.returncode, done.stdout.splitlines()


def test_each_kind_of_mistake_is_found_and_nothing_else(tmp_path):
    (tmp_path / "node").mkdir()
    (tmp_path / "node" / "a.c").write_text("void some_function(void);\n")
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / "other.md").write_text("# Other\n\n## End\n")
    assert check(tmp_path, GOOD) == (0, [])
    for text, complaint in WRONG.items():
        assert check(tmp_path, GOOD + text) == (1, [f"README.md: {complaint}"])
    (tmp_path / "node" / "README.md").write_text("`b.c`")
    assert check(tmp_path, GOOD) == (1, ["node/README.md: `b.c` is no file"])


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


def test_the_figures_of_the_readme_are_those_of_the_benchmarks():
    def measured(label, heading="Beside Valkey 9.1 and Redis 8.8", column=3):
        """Torc's figure in the first row with that label, in which Valkey has 1."""
        row = next(row for row in rows("benchmarks.md", heading) if row[0] == label)
        assert row[1].split(" (")[0] == "1"
        return float(row[column])

    def with_wait(label):
        return f"{bracket(measured(label))}, or {bracket(measured(label + ', against `WAIT 1`'))}"

    large = "values of 500 000 bytes", "Large values in a full cache"
    containers = [int(torc) / int(valkey)
                  for _, valkey, _, torc in rows("benchmarks.md", "Bytes of a container")]
    assert [row[1] for row in rows("../README.md", "Memory, large values and latency")] == [
        f"{measured('mean'):.1f}, from {measured('lowest'):.1f} to {measured('highest'):.1f}",
        f"{min(containers):.1f} to {max(containers):.1f}",
        f"{measured(*large):.1f}",
        f"{measured(*large, column=4):.1f}",
        f"{measured('`GET`'):.1f}",
        with_wait("`SET`") + " if Valkey waits for its replica too",
        with_wait("`MULTI` that writes 3 keys") + " if Valkey waits",
    ]


def test_the_survey_of_the_readme_is_that_of_the_benchmarks():
    pages = runpy.run_path(ROOT / "bench" / "survey_pages.py")
    manual = pages["parse"]((ROOT / "docs" / "benchmarks.md").read_text())
    assert pages["render"](pages["summary"](manual)) in (ROOT / "README.md").read_text()


def test_the_losses_of_the_readme_are_those_of_the_benchmarks():
    def about(figure):
        return f"about {round(figure / first_digit(figure)) * first_digit(figure):_g}".replace("_", " ")

    readme = (ROOT / "README.md").read_text()
    expected, fault = collections.defaultdict(dict), None
    for label, system, lost, *_, longest in rows("benchmarks.md", "Lost writes"):
        fault = label or fault
        seconds, count = float(longest.removesuffix(" s")), int(re.sub(r"\D", "", lost))
        if fault == "a partition":
            pause = about(seconds) if seconds >= 0.1 else "under 0.1"
            loss = about(count) if count else "none found"
            expected["longest write in a partition"][system] = f"{pause} s"
            expected["acknowledged writes lost in a partition"][system] = loss
        else:
            expected[f"longest write after {fault}"][system] = f"{bracket(seconds)} s"
            assert lost == "0"  # which the README says below its table
    systems = re.search(r"^\| \| (.*Sentinel) \|$", readme, re.MULTILINE)[1].split(" | ")
    assert expected == {label: dict(zip(systems, cells))
                        for label, *cells in rows("../README.md", "When a primary fails")}
    kill, freeze = expected["longest write after a kill"], expected["longest write after a freeze"]
    for system in ("Torc", "Valkey 9.1 Cluster"):
        assert f"takes {kill[system]} after a kill, and {freeze[system]} after a freeze" in readme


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
    lines = [line for row in rows("troubleshooting.md", "Log lines")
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
