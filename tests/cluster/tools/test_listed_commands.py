"""docs/commands.md is made from the text of the command table. A node must describe the same commands."""

import re

from torc_cluster import ROOT

ENTRY = re.compile(r"^### (.+)\n\n`(.+)`\n\n(.+)$", re.MULTILINE)


def entries():
    page = (ROOT / "docs" / "commands.md").read_text()
    return {name: (syntax, text.replace("\\", "")) for name, syntax, text in ENTRY.findall(page)}


def as_map(reply):
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}


def described(reply):
    """Pairs of a name and its description, from COMMAND DOCS. Subcommands take their container's place,
    unless it also works alone."""
    for name, description in as_map(reply).items():
        fields = as_map(description)
        yield from described(fields.get("subcommands", []))
        if "subcommands" not in fields or name == "command":
            yield name.upper().replace("|", " "), fields


def words_of(arguments):
    for argument in map(as_map, arguments):
        if "token" in argument:
            yield argument["token"].decode()
        if "arguments" in argument:
            yield from words_of(argument["arguments"])
        elif argument["type"] != b"pure-token":
            yield argument["name"].decode()


def refused():
    section = (ROOT / "docs" / "compatibility.md").read_text().split("## Refused\n")[1].split("\n#")[0]
    return {name for names in re.findall(r"^\| (`.+?) \|", section, re.MULTILINE)
            for name in re.findall("`(.+?)`", names)}


def test_the_page_has_each_command_as_a_node_describes_it(cluster):
    listed, left_out = entries(), refused()
    public = {name: fields for name, fields in described(cluster[0].ask("COMMAND", "DOCS"))
              if not name.endswith(" HELP") and name not in left_out}
    assert listed.keys() == public.keys()
    for name, (syntax, text) in listed.items():
        fields = public[name]
        words = re.sub(r"[][()|]|\.\.\.", " ", syntax).split()
        assert words == [*name.split(), *words_of(fields.get("arguments", []))]
        assert text.startswith(fields["summary"].decode())
        assert fields["complexity"].decode() in text


def test_a_lock_is_taken_as_the_page_says(cluster):
    assert entries()["TORC.LOCK"][0] == "TORC.LOCK key owner milliseconds [XX]"
    token = cluster[0].ask("TORC.LOCK", "key", "owner", 600000)
    assert token > 0 and cluster[1].ask("TORC.LOCK", "key", "owner", 600000, "XX") == token
