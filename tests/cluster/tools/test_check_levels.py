"""Lint refuses every comparison of feature levels outside ring/feature_level.[ch], every guard at or
below the floor, and code for older releases that no stored file needs."""
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))

import check_levels  # noqa: E402

pytestmark = pytest.mark.quick

HEADER = """#define FEATURE_LEVEL 12
#define FEATURE_LEVEL_OLDEST 11
#define OLDEST_RELEASE "0.11.0"
    [FEATURE_OLD] = 2,
    [FEATURE_LAST] = 11,
    [FEATURE_LAST_AND_NEW] = 12,
    return level >= needed;
"""


@pytest.mark.parametrize("code", [
    "if (view->level >= 2) {",
    "return copy.level<2;",
    "if (2 <= input->view->level) {",
    "bool old = facts[i].level != view->level;",
    "if (0 == reader_level) {",
    "if (node_feature_level(worker_node(call->worker)) > 1) {",
    "if (1 < node_feature_level(node)) {",
    "if (node_feature_level(node)\n    >= WANTED) {",
    "if (atomic_load(&node->feature_level) >= 2) {",
    "if (wanted > (int)session_view(session)->level) {",
    "if (view->level + 1 > wanted) {",
    "if (number > FEATURE_LEVEL) {",
    "if (number >= feature_levels[FEATURE_CUTS]) {",
    "if (feature_level_read(text) == 0) {",
    "if (view->level) {",
    "if (is_up && !node_feature_level(node)) {",
    "size = view->level ? 4 : 3;",
    "switch (view->level) {",
    "common = MIN(common, fact->level);",
    "#define LEVEL_TIMERS 3",
    "#define TIMERS_LEVEL (3)",
])
def test_it_is_refused(code):
    assert [number for number, _ in check_levels.findings(f"/* two\n * lines */\n{code}\n")] == [3]


@pytest.mark.parametrize("code", [
    "if (!level_has(view->level, FEATURE_CUTS) && count > 0) {",
    "if (count > 0 && level_supports(fact->level, view->level)) {",
    "if (node_may_use(node, FEATURE_CUTS) == wanted) {",
    "copy->level = view->level;",
    "write_u8(out, view->level >> 8);",
    "/* only if level >= 2 */",
    'say("level < %u", view->level);',
    "if (argc > ARGUMENTS_AT_LEVEL_0) {",
])
def test_it_is_allowed(code):
    assert check_levels.findings(code) == []


@pytest.mark.parametrize("code", [
    "if (node_may_use(node, FEATURE_OLD)) {",
    "return level_has(view->level, FEATURE_LAST);",
    '{"get", 2, .level = 11},',
    '{"get", 2, /* a reason */ .level = 1},',
    "{.level = 0},",
])
def test_a_guard_at_or_below_the_floor_is_refused(code):
    found = check_levels.Floor(HEADER).findings(f"/* two\n * lines */\n{code}\n")
    assert [number for number, _ in found] == [3]


@pytest.mark.parametrize("code", [
    "if (node_may_use(node, FEATURE_LAST_AND_NEW)) {",
    '{"get", 2, .level = 12},',
    "{.level = FEATURE_LEVEL_OLDEST},",
    "outline.level = 0;",
    "/* FEATURE_OLD */",
])
def test_a_guard_above_the_floor_is_allowed(code):
    assert check_levels.Floor(HEADER).findings(code) == []


@pytest.mark.parametrize("code, count", [
    ("/* Release 0.9.0 expects a count here. */", 1),
    ("total ?? 0; // 0.10.0 does not tell it", 1),
    ("/* As in 0.2.0. */\n/* For stored files: of 0.3.0. */", 1),
    ("/* Release 0.11.0 expects a count here. */", 0),
    ("/* No count. For stored\n * files: 0.9.0 has written one. */", 0),
    ('{"get", "0.1.0"}, /* of 0.0.0.0, 10.0.0.1 and Redis 7.4.0 */', 0),
])
def test_a_comment_names_an_older_release_only_for_stored_files(code, count):
    assert len(check_levels.Floor(HEADER).older_releases(code)) == count


def test_which_files_are_checked(tmp_path):
    old_guard = "return level_has(view->level, FEATURE_OLD);"
    for name, code in {"ring/feature_level.h": HEADER,
                       "ring/view/view.c": old_guard,
                       "ring/view/view_codec.c": old_guard + "\n{.level = 3},",
                       "node/bus/rpc_codec.c": old_guard,
                       "client/old.h": "/* for 0.9.0 */",
                       "node/page/main.js": "\n// for 0.9.0",
                       "node/store/tree.c": "while (level > 0) {}\nif (copy->level > 0) {}",
                       "node/bus/room/link.c": "while (level > 0) {}"}.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(code)
    assert [line.split(": ")[0] for line in check_levels.wrong_lines(tmp_path)] == [
        "client/old.h:1", "node/bus/room/link.c:1", "node/bus/rpc_codec.c:1", "node/store/tree.c:2",
        "ring/view/view.c:1", "ring/view/view_codec.c:2", "node/page/main.js:2"]
