"""Lint refuses every comparison of feature levels outside ring/feature_level.[ch]."""
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))

import check_levels  # noqa: E402

pytestmark = pytest.mark.quick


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
    "if (argc > REQUEST_ARGUMENTS_LEVEL_0) {",
])
def test_it_is_allowed(code):
    assert check_levels.findings(code) == []


def test_which_files_are_checked(tmp_path):
    for name, code in {"ring/feature_level.h": "return level >= needed;",
                       "node/store/tree.c": "while (level > 0) {}\nif (copy->level > 0) {}",
                       "node/bus/room/link.c": "while (level > 0) {}"}.items():
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).write_text(code)
    assert [line.split(": ")[0] for line in check_levels.wrong_lines(tmp_path)] == [
        "node/bus/room/link.c:1", "node/store/tree.c:2"]
