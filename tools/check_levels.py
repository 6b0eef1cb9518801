#!/usr/bin/env python3
"""Checks three rules on feature levels.

Only ring/feature_level.[ch] compares feature levels, or gives a level a name. All other code asks
level_has() about a feature, so that one table says which level has what. The check reads text, not types:
it takes each name that ends in `level` for a feature level, but see OTHER_LEVELS.

No code waits for a level at or below FEATURE_LEVEL_OLDEST, because every cluster that serves has that
level. Only the readers of stored bytes may name such a feature: they open the files of every release.

No code serves a release before OLDEST_RELEASE, unless stored files need that. So a comment that names such a
release must say "For stored files:". Name the release wherever code serves only the last one: this check then
finds the place when the floor rises.
"""
import re
import sys
from fnmatch import fnmatchcase
from pathlib import Path

FOLDERS = ["ring", "replication", "rdb", "node", "client"]
HOME = "ring/feature_level."
READERS_OF_STORED_BYTES = (
    "ring/view/*_codec.c",
    "node/control/views/settings_driver.c",  # a cluster of level 0 has stored no settings
)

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

FLOOR = re.compile(r"#define FEATURE_LEVEL_OLDEST (\d+)")
FEATURE = re.compile(r"\bFEATURE_\w+")
LEVEL_OF_FEATURE = re.compile(r"\[(FEATURE_\w+)\] = (\d+)")
OLDEST_RELEASE = re.compile(r'#define OLDEST_RELEASE "([\d.]+)"')
RELEASE = re.compile(r"(?<![\w.])\d+\.\d+\.\d+(?!\.?\w)")
FIRST_RELEASE = "0.1.0"
STORED_FILES_MARKER = "For stored files:"
LEVEL_OF_ROW = re.compile(r"[{,]\s*(\.level\s*=\s*(\d+))")


def code_of(source: str) -> str:
    """Without comments and literals, but with the same lines."""
    return COMMENT_OR_LITERAL.sub(lambda match: "\n" * match[0].count("\n") if match[0][0] == "/" else '""',
                                  source)


def line_of(code: str, offset: int) -> int:
    return code.count("\n", 0, offset) + 1


def version_of(release: str) -> list[int]:
    return [int(number) for number in release.split(".")]


class Floor:
    """FEATURE_LEVEL_OLDEST, its release and the features up to it, from the text of ring/feature_level.h."""

    def __init__(self, header: str) -> None:
        (self.level,) = map(int, FLOOR.findall(header))
        (self.release,) = OLDEST_RELEASE.findall(header)
        self.features = {name for name, level in LEVEL_OF_FEATURE.findall(header) if int(level) <= self.level}

    def findings(self, source: str, reads_stored_bytes: bool = False) -> list[tuple[int, str]]:
        """The line number and the advice for each feature, and each row's level, at or below the floor."""
        code = code_of(source)
        found = [(line_of(code, match.start(1)), f"every cluster has level {match[2]}: delete this .level")
                 for match in LEVEL_OF_ROW.finditer(code) if int(match[2]) <= self.level]
        if not reads_stored_bytes:
            found += [(line_of(code, match.start()), f"every cluster has {match[0]}: delete this guard")
                      for match in FEATURE.finditer(code) if match[0] in self.features]
        return sorted(found)

    def older_releases(self, source: str) -> list[tuple[int, str]]:
        """A finding for each comment that names an older release, and has no marker."""
        found = []
        for match in COMMENT_OR_LITERAL.finditer(source):
            text = " ".join(match[0].replace("*", " ").split())
            if not text.startswith("/") or STORED_FILES_MARKER in text:
                continue
            found += [(line_of(source, match.start()),
                       f'no node runs beside {release}: delete that code, or say "{STORED_FILES_MARKER}"')
                      for release in RELEASE.findall(text)
                      if version_of(FIRST_RELEASE) <= version_of(release) < version_of(self.release)]
        return found


def findings(source: str, has_other_levels: bool = False) -> list[tuple[int, str]]:
    """The line number and the advice for each comparison of a level, and each constant for a level."""
    code = code_of(source)
    if has_other_levels:
        code = re.sub(r"(?<![\w.])(?<!->)level\b", "other", code)
    if "level" not in code.lower():
        return []
    rules = [(COMPARISON, "compare levels with level_has() or another function of ring/feature_level.h"),
             (CONSTANT, "add a value to enum feature instead of a constant for a level")]
    return sorted({(line_of(code, match.start()), advice)
                   for pattern, advice in rules for match in pattern.finditer(code)})


def wrong_lines(root: Path) -> list[str]:
    """A line for each finding in the product's C files, and in the dashboard's scripts."""
    floor = Floor((root / f"{HOME}h").read_text(encoding="utf-8"))
    wrong = []
    for path in sorted(path for folder in FOLDERS for path in (root / folder).rglob("*.[ch]")):
        name = str(path.relative_to(root))
        if not name.startswith(HOME):
            source = path.read_text(encoding="utf-8")
            reads_stored_bytes = any(fnmatchcase(name, pattern) for pattern in READERS_OF_STORED_BYTES)
            found = findings(source, name.startswith(OTHER_LEVELS))
            found += floor.findings(source, reads_stored_bytes)
            found += floor.older_releases(source)
            wrong += [f"{name}:{number}: {advice}" for number, advice in found]
    for path in sorted((root / "node").rglob("*.js")):
        found = floor.older_releases(path.read_text(encoding="utf-8"))
        wrong += [f"{path.relative_to(root)}:{number}: {advice}" for number, advice in found]
    return wrong


def main() -> int:
    """Prints what is wrong; 1 if anything is."""
    wrong = wrong_lines(Path(__file__).resolve().parent.parent)
    for line in wrong:
        print(line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
