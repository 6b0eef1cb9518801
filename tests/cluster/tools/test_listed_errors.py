"""docs/errors.md lists every error code that a client can get, and no other.

An error's text often travels far before it is replied. So each text in the node's sources that begins with a
word in capitals counts as an error, unless that word is known to be something else.
"""

import re

from torc_cluster import ROOT

STRING = r'"(?:[^"\\]|\\.)*"'
COMMENT_OR_LITERAL = re.compile(rf"/\*.*?\*/|'(?:[^'\\]|\\.)+'|{STRING}(?:[\s\\]*{STRING})*", re.DOTALL)
FIRST_WORD = re.compile(r'"(-?)([A-Z][A-Z_]+)([ "]|\\r)')
BEFORE_ERROR = re.compile(r"(reply_error\([^\"(),]+,|#define \w+_ERROR)[\s\\]*$")

# Besides the words of the commands' syntax.
NOT_CODES = {
    "CLIENT_ERROR", "SERVER_ERROR", "END", "ME", "STAT", "VA", "VALUE", "OK",  # memcached's replies; +OK
    "BATCHES", "ENABLE", "FILTER", "FLAT", "GEOFILTER", "REDUCE", "RETURN", "SLOP",  # options of search
    "EOF", "FILE", "GCC", "HELP",  # within other texts
}


def page(name):
    return (ROOT / "docs" / name).read_text()


def codes_in(source, other_words):
    """A word of `other_words`, or one that stands alone, is a code only if the text is plainly an error."""
    for literal in COMMENT_OR_LITERAL.finditer(source):
        first = FIRST_WORD.match(literal[0])
        if first is None:
            continue
        minus, word, after = first.groups()
        is_error = minus or BEFORE_ERROR.search(source, max(0, literal.start() - 100), literal.start())
        if is_error or (after != '"' and word not in other_words):
            yield word


def test_a_code_is_found_however_its_text_is_written():
    source = r'''
        reply_error(call->reply,
                    "READONLY is also a command");
        #define LATE_ERROR \
            "LATE the text " \
            "GOES on"
        if (c == '"') return "RETURNED as a text";
        append(out, "-RAW\r\n");
        /* "COMMENT only" */ log("GET is a command"); argv[0] = "ALONE";
    '''
    assert list(codes_in(source, {"READONLY", "LATE", "GET"})) == ["READONLY", "LATE", "RETURNED", "RAW"]


def test_the_page_has_the_codes_of_the_node_and_no_others():
    syntax = " ".join(re.findall("^`.*", page("commands.md"), re.MULTILINE))
    other_words = NOT_CODES | set(re.findall("[A-Z][A-Z_]+", syntax))
    sources = [*sorted(ROOT.glob("node/**/*.[ch]")), ROOT / "base/connection_terms.h"]
    found = {code: str(path.relative_to(ROOT)) for path in sources
             for code in codes_in(path.read_text(), other_words)}
    first_cells = " ".join(re.findall(r"^\| (`.*?) \|", page("errors.md"), re.MULTILINE))
    listed = set(re.findall(r"`-([A-Z_]+)", first_cells))
    assert {code: path for code, path in found.items() if code not in listed} == {}, \
        "add each to docs/errors.md, or to NOT_CODES if it begins no error"
    assert listed - found.keys() == set()
