"""Replies of a real Redis, replayed against Torc. Clone these into the folder that TORC_SUITES names, and
give this file to pytest, with -s to see the counts:

    https://github.com/valkey-io/valkey-search   (passed at cbad9d68)   replies recorded from Redis Stack
    https://github.com/redis/docs                (passed at 63f31f69)   the examples of search and JSON

Nothing in those folders is run. Each reply that differs must be of a kind that is explained here, and in
"Differences from Redis" of docs/search.md or docs/json.md, or in node/search/README.md.
TORC_SHOW=n prints n replies of each kind.
"""

import collections
import gzip
import itertools
import json
import math
import os
import pathlib
import pickle
import re
import struct

from torc_cluster import PATIENCE, encode

SHOWN = int(os.environ.get("TORC_SHOW", "0"))
SAME, REFUSED, UNEXPLAINED = "the same", "REFUSED BY TORC", "UNEXPLAINED"


class Refusal(str):
    """An error reply."""


def ask(raw, commands):
    def reply():
        line = raw._line()
        kind, text = line[:1], line[1:]
        if kind in b"*$" and text == b"-1":
            return None
        if kind == b"*":
            return [reply() for _ in range(int(text))]
        if kind == b"$":
            return raw._take(int(text) + 2)[:-2]
        return Refusal(text.decode(errors="replace")) if kind == b"-" else int(text) if kind == b":" else text
    replies = []
    for start in range(0, len(commands), 100):
        raw.send(b"".join(encode(*words) for words in commands[start:start + 100]))
        replies += [reply() for _ in commands[start:start + 100]]
    return replies


def report(kinds):
    """`kinds` has a list of cases for each explanation."""
    for kind, cases in sorted(kinds.items(), key=lambda item: -len(item[1])):
        print(f"{len(cases):6}  {kind}")
        count = 0 if kind == SAME else max(SHOWN, 10 * (kind in (REFUSED, UNEXPLAINED)))
        for case in cases[::max(1, len(cases) // max(1, count))][:count]:
            print("\n".join(f"{'':10}{line!s:.300}" for line in case) + "\n")
    assert (len(kinds[UNEXPLAINED]), len(kinds[REFUSED])) == (0, 0)


def as_number(text):
    try:
        return float(text)
    except (TypeError, ValueError):
        return None


def is_same_value(a, b):
    """Redis computes distances in single precision, and has a negative zero and a negative NaN."""
    if isinstance(a, list) and isinstance(b, list):  # of TOLIST, in any order
        return len(a) == len(b) and all(map(is_same_value, sorted(a), sorted(b)))
    x, y = as_number(a), as_number(b)
    return a == b or (None not in (x, y) and (math.isclose(x, y, abs_tol=1e-6) or x != x and y != y))


# ---- the recordings

class DataOnly(pickle.Unpickler):
    def find_class(self, module, name):
        raise pickle.UnpicklingError(f"the file asks for {module}.{name}")


def recordings():
    """Those that have a reply, by the data that they ran on."""
    by_data = collections.defaultdict(list)
    folder = pathlib.Path(os.environ["TORC_SUITES"]) / "valkey-search" / "integration" / "compatibility"
    for path in sorted(folder.glob("*-answers.pickle.gz")):
        with gzip.open(path) as file:
            content = DataOnly(file).load()
        for case in content["answers"] if isinstance(content, dict) else content:
            if not case.get("excluded"):
                by_data[case["data_set_name"], case["key_type"], case.get("schema_type")].append(case)
    return by_data


def is_search(words):
    return words[0].lower() == "ft.search"


def rows_of(words, reply):
    """Each row as a dictionary. That of a hit has the key, and the value that it is sorted by."""
    if not is_search(words):
        return [dict(zip(row[::2], row[1::2])) for row in reply[1:]]
    size = 3 if "WITHSORTKEYS" in words else 2
    hits = [reply[at:at + size] for at in range(1, len(reply), size)]
    return [{b"__key": key, **{b"__sort": value for value in sort}, **dict(zip(fields[::2], fields[1::2]))}
            for key, *sort, fields in hits]


def keys_shown(cases):
    """A program made the keys, and the files do not have them. But the replies show their fields.
    Keys that Redis could not index are in no reply, so they are not tried."""
    keys = collections.defaultdict(dict)
    for case in cases:
        rows = [] if case["exception"] else rows_of(case["cmd"], case["result"])
        for number, row in enumerate(rows):
            if b"$" in row:  # after LOAD *, all documents come in the order of their numbers
                keys[row.get(b"__key", b"json:%02d" % number)].update(json.loads(row[b"$"]))
            for name, value in row.items() if b"__key" in row else ():
                if re.fullmatch(rb"[ntve]\d|tags|title|body|color|price", name):
                    if case["key_type"] == "json":
                        value = json.loads(value) if re.match(rb"[nv]|price", name) else value.decode()
                    keys[row[b"__key"]].setdefault(name.decode(), value)
    return keys


def load_commands(data_set, key_type, text_type, keys):
    if text_type:
        text = "TEXT WITHSUFFIXTRIE" + " NOSTEM" * (text_type == "nostem")
        fields = {"title": text, "body": text, "color": "TAG", "price": "NUMERIC"}
    elif data_set == "tag special chars":
        fields = {"tags": "TAG SEPARATOR ,"}
    else:
        metric, algorithm = data_set.split()[2:] if data_set.startswith("vector data") else ("L2", "HNSW")
        fields = {**{f"n{i}": "NUMERIC" for i in (1, 2, 3)}, **{f"t{i}": "TAG" for i in (1, 2, 3)},
                  "v1": f"VECTOR {algorithm} 6 DIM 3 TYPE FLOAT32 DISTANCE_METRIC {metric}"}
    schema = " ".join(f"$.{name} AS " * (key_type == "json") + f"{name} {type}"
                      for name, type in fields.items())
    yield ["FLUSHALL"]
    yield f"FT.CREATE {key_type}_idx1 ON {key_type} PREFIX 1 {key_type}: SCHEMA {schema}".split()
    for name, members in keys.items():
        if data_set == "hard strings":  # never shown, but all keys have it
            members["n1"] = 0
        if "v1" in fields and "v1" not in members:  # only its distances were shown
            vector = [int(name.split(b":")[1])] * 3
            members["v1"] = vector if key_type == "json" else struct.pack("<3f", *vector)
        yield (["JSON.SET", name, "$", json.dumps(members)] if key_type == "json"
               else ["HSET", name, *itertools.chain(*members.items())])


def is_same_row(a, b):
    return a.keys() == b.keys() and all(
        json.loads(a[name]) == json.loads(b[name]) if name == b"$" else is_same_value(a[name], b[name])
        for name in a)


def is_same_reply(words, theirs, ours):
    """Rows that are not sorted may come in any order. Redis's count for an aggregation is arbitrary."""
    if len(theirs) != len(ours) or (is_search(words) and theirs[0] != ours[0]):
        return False
    theirs, ours = rows_of(words, theirs), rows_of(words, ours)
    if "sortby" in map(str.lower, map(str, words)):
        return all(map(is_same_row, theirs, ours))
    for row in theirs:
        found = next((other for other in ours if is_same_row(row, other)), None)
        if found is None:
            return False
        ours.remove(found)
    return True


def row_name(row):
    return row.get(b"__key") or json.dumps(json.loads(row.get(b"$", b"0")), sort_keys=True)


def explain_recording(words, theirs, ours):
    """`theirs` is None if Redis replied with an error."""
    if theirs is None:
        return SAME if isinstance(ours, Refusal) else "Redis refuses the command, and Torc answers it"
    if isinstance(ours, Refusal):
        return REFUSED
    if is_same_reply(words, theirs, ours):
        return SAME
    expression = words[words.index("apply") + 1] if "apply" in words else ""
    pairs = list(zip(*(sorted(rows_of(words, reply), key=row_name) for reply in (theirs, ours))))
    differences = [(name, a.get(name), b.get(name)) for a, b in pairs for name in a.keys() | b.keys()
                   if not is_same_row({name: a.get(name)}, {name: b.get(name)})]
    if len(theirs) != len(ours) or not differences:
        return UNEXPLAINED
    if all(name == b"__sort" and a[1:] == b[1:] for name, a, b in differences):
        return "Redis Stack marks a number that is not SORTABLE as a text"
    if '""' in expression and not re.match("contains|startswith|substr|strlen|lower|upper", expression):
        return "Redis takes the empty text for 0"
    if "/" in expression and all(a == b"nan" and b.endswith(b"inf") for _, a, b in differences):
        return "Redis Stack divides by 0 to NaN, and Redis 8 to infinity"
    if all((a, b) == (b"nan", None) for _, a, b in differences):
        return "a numeric function of a text is NaN in Redis, and null in its manual"
    return UNEXPLAINED


def test_recorded_replies(cluster):
    kinds, by_data = collections.defaultdict(list), recordings()
    with cluster[0].raw(limit=60 * PATIENCE) as raw:
        for (data_set, key_type, text_type), cases in by_data.items():
            keys = keys_shown(cases)
            text_type = text_type or (data_set == "pure text" and "default")
            loaded = ask(raw, list(load_commands(data_set, key_type, text_type, keys)))
            assert not any(isinstance(reply, Refusal) for reply in loaded), loaded
            commands = list({tuple(case["cmd"]): None for case in cases})  # many are repeated
            replies = dict(zip(commands, ask(raw, commands)))
            for case in cases:
                words, ours = case["cmd"], replies[tuple(case["cmd"])]
                theirs = None if case["exception"] else case["result"]
                kinds[explain_recording(words, theirs, ours)].append((words, theirs, ours))
        ask(raw, [["FLUSHALL"]])
    assert len(kinds[SAME]) > 30000
    report(kinds)


# ---- the examples

PROMPT = re.compile(r"(?:redis|127\.0\.0\.1:6379)?> *(?=[A-Za-z._]+ )")
QUOTED = r"""'(?:\\'|[^'])*'|"(?:\\.|[^"\\])*\""""
ESCAPES = {b"n": b"\n", b"r": b"\r", b"t": b"\t"}


def unquoted(word):
    """As redis-cli reads and prints a word."""
    if word[0] == "'":
        return word[1:-1].replace("\\'", "'").encode()
    if word[0] != '"':
        return word.encode()
    return re.sub(rb"\\x([0-9a-fA-F]{2})|\\(.)", lambda escape: bytes.fromhex(escape[1].decode()) if escape[1]
                  else ESCAPES.get(escape[2], escape[2]), word[1:-1].encode())


def examples_of(page):
    """Each command behind a prompt, and the lines that follow it."""
    lines = iter(page.splitlines())
    shown = None
    for line in lines:
        if prompt := PROMPT.match(line):
            text = line[prompt.end():]
            while re.search(r"['\"]|\\$", re.sub(QUOTED, "", text)):
                if (more := next(lines, None)) is None:
                    break
                text = text.removesuffix("\\") + " " + more
            yield [unquoted(word) for word in re.findall(rf"(?:{QUOTED})(?!\S)|\S+", text)], (shown := [])
        elif not line.strip() or line.lstrip().startswith(("```", "{{<", "#", "//")):
            shown = None
        elif shown is not None:
            shown.append(line)


def leaves_shown(lines):
    for line in lines:
        text = re.sub(r"^( *\d+[)#] ?)*(\(integer\) )?", "", line).strip()
        if not text.startswith("(empty"):
            yield None if text == "(nil)" else unquoted(text) if re.fullmatch(QUOTED, text) else text.encode()


def leaves(reply):
    return [leaf for item in reply for leaf in leaves(item)] if isinstance(reply, list) else [reply]


def parsed(leaf):
    try:
        return json.loads(leaf) if leaf[:1] in (b"{", b"[") else leaf
    except (TypeError, ValueError):
        return leaf


# The first pattern that matches "PAGE COMMAND -> TORC'S REPLY" explains a difference.
EXAMPLE_KINDS = {
    "a command or an option that Torc lacks": r"-> ERR (unknown command|.*not supported)|synonyms.md",
    "JSONPath beyond RFC 9535, which Torc lacks": r"path.md .*(-> ERR Error occurred|~ ->)",
    "JSON.DEBUG MEMORY counts Torc's own bytes": r"JSON.DEBUG MEMORY",
    "the page does not create its index or key":
        r"-> .*(no such index|Unknown .ndex name|Alias does not|None$)",
    "the page's commands are cut off or misspelt": r"json.arrtrim.md|author-books-idx|\) German ->",
    "the page shows other documents than those that it has stored": r"indexing/_index.md FT.\w+ itemIdx",
    "Redis finds no emoji by a prefix, suffix or typo": r"@text:\([*%]?😀",
}


def explain_example(page, words, theirs, ours):
    if isinstance(ours, Refusal) and theirs and theirs[0].startswith(b"(error)"):
        return SAME
    if not isinstance(ours, Refusal) and len(theirs) == len(leaves(ours)) and all(
            parsed(a) == parsed(b) or is_same_value(a, b) for a, b in zip(theirs, leaves(ours))):
        return SAME
    case = f"{page} {b' '.join(words).decode(errors='replace')} -> {ours}"
    return next((kind for kind, pattern in EXAMPLE_KINDS.items() if re.search(pattern, case)), UNEXPLAINED)


def test_examples_of_the_manual(cluster):
    kinds = collections.defaultdict(list)
    content = pathlib.Path(os.environ["TORC_SUITES"]) / "docs" / "content"
    patterns = ("commands/ft.*.md", "commands/json.*.md", "develop/ai/search-and-query/**/*.md",
                "develop/data-types/json/**/*.md")
    with cluster[0].raw(limit=60 * PATIENCE) as raw:
        for path in sorted(path for pattern in patterns for path in content.glob(pattern)):
            page = str(path.relative_to(content))
            for words, shown in list(examples_of(path.read_text())):
                if re.fullmatch(rb"(FT|JSON)\.\w+|HSET|HMSET|DEL|FLUSHALL", words[0].upper()):
                    if words[0].upper() == b"FT.CREATE":  # a page may use a name again
                        ask(raw, [["FT.DROPINDEX", words[1]]])
                    theirs, (ours,) = list(leaves_shown(shown)), ask(raw, [words])
                    if shown:
                        kinds[explain_example(page, words, theirs, ours)].append((page, words, theirs, ours))
            ask(raw, [["FLUSHALL"]])
    assert len(kinds[SAME]) > 200
    report(kinds)
