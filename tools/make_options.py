#!/usr/bin/env python3
"""Makes docs/options.md from what torc-node --help prints, and so from the node's table of options.

usage: make_options.py [--check] TORC_NODE    --check: writes nothing; ends with 1 if the page is out of date
"""

import re
import subprocess
import sys
from pathlib import Path

PAGE = Path(__file__).resolve().parent.parent / "docs" / "options.md"
HEAD = """# Options of torc-node

<!-- Made by tools/make_options.py from torc-node --help. Change the table of options, not this page. -->

Write an option as `--name VALUE`, or as a line `name VALUE` in the file of `--config`.
`man torc-node` explains more.
Some options [can change while the cluster runs](configure.md#change-an-option-while-the-cluster-runs),
and [Redis's names](compatibility.md#configuration) work too.
"""
GROUP = re.compile(r"^(\S.*):\n((?:  --.*\n(?:   .*\n)*)+)", re.MULTILINE)
# Two blanks, or the end of the line, part an option and its argument from the explanation.
OPTION = re.compile(r"^  (--\S+(?: \S+)*)(.*\n(?:   .*\n)*)", re.MULTILINE)


def page(help_text: str) -> str:
    text = HEAD
    for title, options in GROUP.findall(help_text):
        text += f"\n## {title}\n\n| option | meaning |\n|---|---|\n"
        for option, meaning in OPTION.findall(options):
            meaning = re.sub(r"--[a-z][a-z-]*", r"`\g<0>`", " ".join(meaning.split()))
            text += f"| `{option}` | {meaning} |\n"
    return text


def main() -> int:
    if len(sys.argv) < 2 or sys.argv[-1].startswith("-") or sys.argv[1:-1] not in ([], ["--check"]):
        sys.exit(__doc__)
    text = page(subprocess.run([sys.argv[-1], "--help"], check=True, capture_output=True, text=True).stdout)
    if sys.argv[1] != "--check":
        PAGE.write_text(text, encoding="utf-8")
    elif PAGE.read_text(encoding="utf-8") != text:
        print("docs/options.md is out of date: run tools/make_options.py build/node/torc-node")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
