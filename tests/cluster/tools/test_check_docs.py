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
    write(checkout, "docs/kubernetes.md", "## Resize\n")
    (checkout / "docs" / "errors.md").unlink()
    assert check(checkout) == (1, [
        "printed by a release: docs/errors.md is no page",
        'printed by a release: docs/kubernetes.md has no heading "Scale"'])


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


# For a row of limits.md: the constants that its first figures repeat, in their order.
LIMITS = {
    "one argument of a command, one string": "REQUEST_BULK_SIZE_MAX",
    "a request": "CONNECTION_INPUT_MAX",
    "an `MSET`, `DEL` or `UNLINK` that is atomic over slots": "SMALL_KEYS_MAX SMALL_SIZE_MAX",
    "an `MGET` or `EXISTS` that is atomic over slots": "CHECKED_KEYS_MAX",
    "keys of one `WATCH`, or of a blocking command over several slots": "WAITED_KEYS_MAX",
    "arguments of a blocking command": "BLOCKING_ARGUMENTS_MAX",
    "elements that `SRANDMEMBER`, `HRANDFIELD` and `ZRANDMEMBER` draw with repetition": "DRAW_COUNT_MAX",
    "keys that `SORT` reads across slots": "SORT_LOOKUPS_MAX",
    "the name of a channel": "CHANNEL_SIZE_MAX",
    "a subscriber's patterns with text between two stars, such as `*:done:*`": "SEARCHING_PATTERNS_MAX",
    "a key of a memcached client": "MEMCACHED_KEY_SIZE_MAX",
    "a line of memcached's text protocol, other than a `get`": "LINE_SIZE_MAX",
    "a script's memory besides its keys": "SCRIPT_MEMORY_MAX",
    "a script's writes, messages and undo log": "FOOTPRINT_MAX",
    "a confined script": "CONFINED_TEXT_SIZE_MAX",
    "scripts that a node remembers from `EVAL` alone": "SCRIPTS_OF_EVAL_MAX SCRIPT_CACHE_BYTES_MAX",
    "the wait for a slot that one long transaction has locked": "LONG_HOLD_SECONDS",
    "connections beyond `--clients-max`, for `torc-ring` and joining nodes": "RESERVED_PLACES",
    "a client's unread invalidations": "CONNECTION_INVALIDATIONS_MAX",
    "requests before a login": "ANONYMOUS_REQUESTS_MAX ANONYMOUS_INPUT_MAX",
    "TLS handshakes of clients in progress": "ACTIVE_MAX",
    "connections to the HTTP port": "HTTP_PEERS_MAX",
    "users": "USERS_MAX",
    "a user's name": "USER_NAME_SIZE_MAX",
    "a user's rules": "USER_RULES_SIZE_MAX USER_SELECTORS_MAX USER_LIST_MAX",
    "the password of `requirepass`": "PASSWORD_SIZE_MAX",
    "`user` lines in a config file": "CONFIG_USER_LINES_SIZE_MAX",
    "prefixes with a rate limit": "PREFIX_LIMITS_MAX LIMIT_PREFIX_SIZE_MAX",
    "the rate of a rate limit": "BUCKET_RATE_MAX",
    "nodes": "NODES_MAX",
    "voters among the nodes": "VOTERS_MAX",
    "copies of a slot": "COPIES_MAX",
    "databases": "DATABASES_MAX",
    "pins": "PINS_MAX",
    "`--threads`": "WORKERS_MAX",
    "`--lease-ms`": "LEASE_MS_MIN LEASE_MS_MAX",
    "the name of a zone": "ZONE_SIZE_MAX",
    "the name of a cluster": "CLUSTER_NAME_SIZE_MAX",
    "addresses in `--bind`": "BIND_ADDRESSES_MAX",
    "addresses of one name in `--join`": "RESOLVER_ADDRESSES_MAX",
    "tenants": "TENANTS_MAX",
    "the prefixes of all tenants": "TENANT_PREFIXES_MAX TENANT_PREFIX_SIZE_MAX",
    "the smallest `--limit` of a tenant": "TENANT_LIMIT_MIN",
    "the prefixes of all key groups": "GROUP_PREFIXES_MAX GROUP_PREFIX_SIZE_MAX",
    "the name of a tenant or key group": "TENANT_NAME_SIZE_MAX",
    "the key of a value that can move to flash": "FLASH_KEY_SIZE_MAX",
    "events that a node remembers": "LOG_EVENTS_MAX",
    "log lines that a node keeps for a stalled reader or a bug report": "LOG_LINES_MAX",
    "a node's slow log": "COMMAND_LOG_BYTES_MAX",
    "prefixes of `--metrics-prefixes`": "CONFIG_PREFIXES_MAX CONFIG_PREFIX_SIZE_MAX",
    "a JSON document, a reply of `JSON.GET`, or the changes of one command": "JSON_SIZE_MAX",
    "JSON arrays and objects inside each other": "JSON_DEPTH_MAX",
    "a JSON path": "JSON_PATH_SIZE_MAX JSON_PATH_NESTING_MAX",
    "indexes": "INDEXES_MAX",
    "a schema": "SCHEMA_FIELDS_MAX SCHEMA_TEXT_FIELDS_MAX SCHEMA_PREFIXES_MAX SCHEMA_STOP_WORDS_MAX",
    "the dimensions of a vector": "VECTOR_DIMENSIONS_MAX",
    "the options of `HNSW`": "VECTOR_M_MAX VECTOR_EF_CONSTRUCTION_MAX VECTOR_EF_RUNTIME_MAX",
    "the indexed values of a key": "DOCUMENT_SIZE_MAX DOCUMENT_ITEMS_MAX",
    "the vectors of a key": "DOCUMENT_VECTORS_MAX DOCUMENT_ALL_VECTORS_MAX",
    "a query": "QUERY_TEXT_SIZE_MAX QUERY_TERMS_MAX QUERY_DEPTH_MAX QUERY_PHRASE_WORDS_MAX",
    "the parameters of a query": "QUERY_PARAMETERS_MAX",
    "all arguments of a search": "QUERY_ARGUMENTS_SIZE_MAX",
    "the neighbours of `KNN`": "QUERY_NEIGHBOURS_MAX",
    "offset plus count of `LIMIT` in `FT.SEARCH`": "SEARCH_RESULTS_MAX",
    "fields after `RETURN`": "SEARCH_RETURNS_MAX",
    "the `TIMEOUT` of a search": "QUERY_TIMEOUT_MS_MAX",
    "an aggregation": "AGGREGATE_ROWS_MAX AGGREGATE_BYTES_MAX AGGREGATE_CLAUSES_MAX",
    "the expressions of an aggregation": "AGGREGATE_EXPRESSIONS_SIZE_MAX EXPRESSION_DEPTH_MAX",
    "arguments of a command": "LIBTORC_ARGUMENTS_MAX",
    "a pipeline": "PIPELINE_COMMANDS_MAX PIPELINE_SIZE_MAX",
    "arrays inside each other in a reply": "REPLY_DEPTH_MAX",
    "a handle's connections to one node for blocking commands and `torc_watch`": "DEDICATED_CONNECTIONS_MAX",
    "the time for which a write with a request ID is retried": "ONCE_REPEAT_MS",
    "the reply that a node keeps for such a retry": "OUTCOME_REPLY_SIZE_MAX",
    "clients whose request IDs a slot remembers for some minutes": "OUTCOME_CLIENTS_MAX",
}


def test_the_listed_limits_are_those_of_the_code():
    # The last definition counts. So headers win over a file's own constants of the same name, and the real
    # limits over the tiny ones before them.
    code = sources("node/**/*.c", "node/**/*.h", "replication/*.h", "ring/**/*.h", "client/engine/*.h",
                   "client/rules/limits.h", "base/log.h", "base/limits.h").replace("(size_t)", "")
    defined = dict(re.findall(r"^#define (\w+) \(?([\dul*< ]+?)\)? *(?:/\*.*)?$", code, re.MULTILINE))
    headings = re.findall(r"^## (.*)", (ROOT / "docs/limits.md").read_text(), re.MULTILINE)
    listed = {re.sub(r"\[(.*?)\]\(.*?\)", r"\1", what): limit
              for heading in headings for what, limit in rows("limits.md", heading)}
    units = {"": 1, "KiB": 2 ** 10, "MiB": 2 ** 20, "GiB": 2 ** 30}

    def value(name):
        factors, _, shift = defined[name].partition("<<")
        return math.prod(map(int, re.findall(r"\d+", factors))) << int(shift or 0)

    for row, names in LIMITS.items():
        figures = [int(digits.replace(" ", "")) * units[unit]
                   for digits, unit in re.findall(r"(\d+(?: \d{3})*)(?: ([KMG]iB))?", listed[row])]
        limits = [value(name) for name in names.split()]
        assert figures[:len(limits)] == limits, row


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
