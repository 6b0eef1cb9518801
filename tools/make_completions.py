#!/usr/bin/env python3
"""Writes the completions for bash, zsh and fish of the programs in PREFIX/bin into PREFIX/share.

usage: make_completions.py PREFIX

They are made from each program's --help, so they know every option. torc-ring brings its own for bash,
which also completes the nodes of a cluster.
"""

import re
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

# "  -s, --server HOST:PORT  text". The text may begin on the next line, and may have several.
OPTION = re.compile(r"^ {2,6}(?P<names>--?\w[\w-]*(?:, --?[\w-]+)*)(?: (?P<argument>\S+))?"
                    r"(?P<text>.*(?:\n {10,}.*)*)", re.MULTILINE)
VERB = re.compile(r"^  ([a-z]+)(?: \S+)*  +\S", re.MULTILINE)
CHOICES = re.compile(r"(?:is not one of |^\w+: )([\w.-]+(?:(?:, | or )[\w.-]+)+)$")
# Their arguments are files or folders.
FILE_VERBS = ["import", "init", "compare", "apply", "away", "back", "address", "retire", "secret"]


@dataclass
class Option:
    name: str      # with its dashes
    argument: str  # as --help names it; empty for a flag
    summary: str
    choices: list[str]

    @property
    def is_path(self) -> bool:
        return self.argument in ("FILE", "DIR", "PATH")


def find_choices(program: Path, name: str, argument: str, text: str) -> list[str]:
    if "|" in argument:
        return [re.sub(r"[A-Z]+$", "", choice) for choice in argument.split("|")]
    if program.name == "torc-node" and argument:
        # The node lists the choices when it refuses a value. The wrong port keeps it from starting.
        text = subprocess.run([program, name, "?", "--port", "?"], capture_output=True, text=True,
                              timeout=60, check=False).stderr
    listed = CHOICES.search(text)
    return re.split(", | or ", listed[1]) if listed else []


def read_options(program: Path, usage: str) -> list[Option]:
    options = []
    for match in OPTION.finditer(usage):
        text = " ".join(match["text"].split())
        argument = match["argument"] or ""
        for name in match["names"].split(", "):
            options.append(Option(name, argument, re.split(r"; | \(", text)[0],
                                  find_choices(program, name, argument, text)))
    return options


def for_bash(program: str, options: list[Option], verbs: list[str]) -> str:
    function = "_" + program.replace("-", "_")
    names = " ".join(option.name for option in options if option.name.startswith("--"))
    cases = ""
    for option in options:
        if option.is_path:
            cases += f"    {option.name}) compopt -o default ;;\n"
        elif option.argument:
            cases += f"    {option.name}) choices={shlex.quote(' '.join(option.choices))} ;;\n"
    for_verbs = f"""    [ "$COMP_CWORD" != 1 ] || choices+=' {' '.join(verbs)}'
    if [[ ${{COMP_WORDS[1]}} =~ ^({'|'.join(FILE_VERBS)})$ && $current != -* ]]; then
        compopt -o filenames 2>/dev/null
        mapfile -t COMPREPLY < <(compgen -f -- "$current")
        return
    fi
""" if verbs else ""
    return f"""{function}() {{
    local current=$2 previous=$3 choices=''
    [ "$previous" != = ] || previous=${{COMP_WORDS[COMP_CWORD - 2]}}
    case $previous in
{cases}    *) choices='{names}' ;;
    esac
{for_verbs}    mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$current")
}}
complete -F {function} {program}
"""


def zsh_text(text: str) -> str:
    return re.sub(r"[\\\[\]:]", r"\\\g<0>", text)


def for_zsh(program: str, options: list[Option], verbs: list[str]) -> str:
    words = f"if (( $words[(I)({'|'.join(FILE_VERBS)})] )); then _files; else compadd {' '.join(verbs)}; fi"
    specs = [f"*:verb:{{{words}}}"] if verbs else []
    for option in options:
        joined = "=" if option.argument and option.name.startswith("--") else ""
        spec = f"{option.name}{joined}[{zsh_text(option.summary)}]"
        if option.argument:
            action = f"({zsh_text(' '.join(option.choices))})" if option.choices else " "
            spec += f":{zsh_text(option.argument)}:{'_files' if option.is_path else action}"
        specs.append(spec)
    return f"#compdef {program}\n" + " \\\n    ".join(["_arguments", *map(shlex.quote, specs)]) + "\n"


def for_fish(program: str, options: list[Option], verbs: list[str]) -> str:
    lines = [["-f", "-a", " ".join(verbs)]]
    if verbs:
        lines.append(["-n", f"__fish_seen_subcommand_from {' '.join(FILE_VERBS)}", "-F"])
    for option in options:
        words = ["-l" if option.name.startswith("--") else "-s", option.name.lstrip("-")]
        if option.is_path:
            words += ["-r", "-F"]
        elif option.argument:
            words += ["-x", "-a", " ".join(option.choices)]
        lines.append([*words, "-d", option.summary])
    return "".join(f"complete -c {program} {shlex.join(words)}\n" for words in lines)


def main() -> None:
    if len(sys.argv) != 2 or not Path(sys.argv[1], "bin", "torc-node").exists():
        sys.exit(__doc__)
    prefix = Path(sys.argv[1])
    for name in ("torc-node", "torc-ring", "torc-fleet", "torc-bench"):
        program = prefix / "bin" / name
        usage = subprocess.check_output([program, "--help"], text=True, timeout=60)
        options, verbs = read_options(program, usage), VERB.findall(usage)
        files = {f"zsh/vendor-completions/_{name}": for_zsh(name, options, verbs),
                 f"fish/vendor_completions.d/{name}.fish": for_fish(name, options, verbs)}
        if name != "torc-ring":
            files[f"bash-completion/completions/{name}"] = for_bash(name, options, verbs)
        for place, text in files.items():
            path = prefix / "share" / place
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
