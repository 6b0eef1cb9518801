#!/usr/bin/env python3
"""Checks that only ring/feature_level.[ch] compares feature levels, or gives a level a name.

All other code asks level_has() about a feature, so that one table says which level has what. The check
reads text, not types: it takes each name that ends in `level` for a feature level, but see OTHER_LEVELS.
"""
import re
import sys
from pathlib import Path

FOLDERS = ["ring", "replication", "rdb", "node", "client"]
HOME = "ring/feature_level."

# Here a variable named just `level` is the height in a tree, the depth of Lua's stack, or the level of a log.
OTHER_LEVELS = ("node/store/", "node/scripts/engine.c", "node/scripts/redis_functions.c")

COMMENT_OR_LITERAL = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'""", re.DOTALL)

ARGUMENTS = r"\((?:[^()]|\((?:[^()]|\([^()]*\))*\))*\)"
PATH = rf"(?:\w+(?:{ARGUMENTS}|\[[^\]]*\])?(?:->|\.))*"  # the `nodes[i].view->` before a member
LEVEL = (rf"{PATH}(?:(?:\w+_)?level|FEATURE_LEVEL|level_common|feature_level_read|feature_levels\[[^\]]*\])"
         rf"(?!\w)(?:{ARGUMENTS})?")
OPERATOR = r"(?:[=!]=|(?<![-<>])[<>]=?(?![<>]))"

COMPARISON = re.compile("|".join([
    rf"\b{LEVEL}(?:\s*[-+]\s*\w+)?\)*\s*{OPERATOR}",
    rf"{OPERATOR}\s*(?:\(\w+\)|\()*{LEVEL}(?![.(]|->)",
    rf"(?:!|&&|\|\||\b(?:if|while|switch)\s*\()\s*{LEVEL}\s*(?:[);?]|&&|\|\|)",  # compared with 0
    rf"=\s*{LEVEL}\s*(?:\?|&&|\|\|)",
    rf"\b(?:MIN|MAX|min|max)\w*\((?:[^(),]*,\s*)?{LEVEL}",
]))
CONSTANT = re.compile(r"#\s*define\s+(?:LEVEL_\w+|\w+_LEVEL)\s+\(?\d")


def findings(source: str, has_other_levels: bool = False) -> list[tuple[int, str]]:
    """The line number and the advice for each comparison of a level, and each constant for a level."""
    code = COMMENT_OR_LITERAL.sub(lambda match: '""' + "\n" * match[0].count("\n"), source)
    if has_other_levels:
        code = re.sub(r"(?<![\w.])(?<!->)level\b", "other", code)
    if "level" not in code.lower():
        return []
    rules = [(COMPARISON, "compare levels with level_has() or another function of ring/feature_level.h"),
             (CONSTANT, "add a value to enum feature instead of a constant for a level")]
    return sorted({(code.count("\n", 0, match.start()) + 1, advice)
                   for pattern, advice in rules for match in pattern.finditer(code)})


def wrong_lines(root: Path) -> list[str]:
    """A line for each finding in the product's C files."""
    wrong = []
    for path in sorted(path for folder in FOLDERS for path in (root / folder).rglob("*.[ch]")):
        name = str(path.relative_to(root))
        if not name.startswith(HOME):
            found = findings(path.read_text(encoding="utf-8"), name.startswith(OTHER_LEVELS))
            wrong += [f"{name}:{number}: {advice}" for number, advice in found]
    return wrong


def main() -> int:
    """Prints what is wrong; 1 if anything is."""
    wrong = wrong_lines(Path(__file__).resolve().parent.parent)
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
