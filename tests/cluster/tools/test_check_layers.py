"""The order of folders is held: a wrong include is found, and a call upwards does not link."""
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools"))

import check_layers  # noqa: E402


def write(folder, name, text):
    path = folder / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def test_wrong_includes(tmp_path):
    write(tmp_path, "low/a.c", '#include "low/a.h"\n')
    write(tmp_path, "high/b.c", '#include "low/a.h"\n#include <stdio.h>\n#include "high/b.h"\n')
    write(tmp_path, "beside/c.c", "")
    order = ["low high+beside", "low outside"]
    assert check_layers.wrong_includes(tmp_path, order, {}) == []
    write(tmp_path, "low/a.c", '\n#include "high/b.h"\n')
    write(tmp_path, "beside/c.c", '#include "high/b.h"\n')
    write(tmp_path, "outside/d.c", ' # include "nowhere/e.h"\n')
    assert check_layers.wrong_includes(tmp_path, order, {}) == [
        "low/a.c:2: low/ may not include high/b.h",
        "beside/c.c:1: beside/ may not include high/b.h",
        "outside/d.c:1: outside/ may not include nowhere/e.h"]


def test_rooms_have_an_order(tmp_path):
    write(tmp_path, "house/cellar/a.c", '#include "ground/x.h"\n')
    write(tmp_path, "house/b.c", '#include "house/cellar/a.h"\n')
    write(tmp_path, "house/attic/c.c", '#include "house/b.h"\n#include "house/cellar/a.h"\n')
    write(tmp_path, "roof/d.c", '#include "house/attic/c.h"\n')
    order, rooms = ["ground house roof"], {"house": "cellar . attic"}
    assert check_layers.wrong_includes(tmp_path, order, rooms) == []
    write(tmp_path, "ground/x.c", '#include "house/cellar/a.h"\n')
    write(tmp_path, "house/cellar/a.c", '#include "house/b.h"\n')
    write(tmp_path, "house/b.c", '#include "house/attic/c.h"\n')
    assert check_layers.wrong_includes(tmp_path, order, rooms) == [
        "ground/x.c:1: ground/ may not include house/cellar/a.h",
        "house/cellar/a.c:1: house/cellar/ may not include house/b.h",
        "house/b.c:1: house/ may not include house/attic/c.h"]


def test_only_one_file_calls_handlers(tmp_path):
    write(tmp_path, "node/core/handler_call.h", "call->command->handler(call);\n")
    write(tmp_path, "node/a.c", "return command->handler == get_command || row.handler\n    != NULL;\n")
    assert check_layers.wrong_handler_calls(tmp_path) == []
    write(tmp_path, "node/b/b.h", "command->handler(call);\n\nrun = row.handler;\n")
    assert check_layers.wrong_handler_calls(tmp_path) == [
        f"node/b/b.h:{line}: only node/core/handler_call.h may call a handler" for line in (1, 3)]


def test_a_cycle_of_modules(tmp_path):
    write(tmp_path, "one/a.c", '#include "one/a.h"\n#include "one/b.h"\n')
    write(tmp_path, "one/b.c", '#include "one/b.h"\n#include "other/a.h"\n')
    assert check_layers.include_cycle(tmp_path, "one") == []
    write(tmp_path, "one/b.h", '#include "one/a.h"\n')
    assert check_layers.include_cycle(tmp_path, "one") == ["one/ has a cycle of includes: a -> b -> a"]
    write(tmp_path, "one/b.h", '#include "one/room/c.h"\n')
    write(tmp_path, "one/room/c.c", '#include "one/b.h"\n')
    assert check_layers.include_cycle(tmp_path, "one") == ["one/ has a cycle of includes: b -> room/c -> b"]


def test_every_folder_of_code_has_a_place():
    """A new room that nobody has given a place would not be checked."""
    placed = check_layers.allowed_folders(check_layers.ORDER, check_layers.ROOMS)
    for top in ("base", "ring", "rdb", "replication", "node", "client"):
        for path in (ROOT / top).rglob("*.c"):
            assert path.parent.relative_to(ROOT).as_posix() in placed, path


def build(folder):
    """Configures and builds the project there; returns what it says, None if all is well."""
    for command in (["cmake", "-S", str(folder), "-B", str(folder / "build"), "-G", "Ninja"],
                    ["ninja", "-C", str(folder / "build")]):
        result = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        if result.returncode != 0:
            return result.stdout + result.stderr
    return None


def test_a_call_upwards_does_not_link(tmp_path):
    write(tmp_path, "CMakeLists.txt", f"""
cmake_minimum_required(VERSION 3.22)
project(layers LANGUAGES C)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(TORC_TESTING ON)
include({ROOT}/cmake/layer.cmake)
add_library(torc_low STATIC low.c)
add_library(torc_high STATIC high.c)
target_link_libraries(torc_high PUBLIC torc_low)
torc_check_layer(torc_low)
torc_check_layer(torc_high)
""")
    write(tmp_path, "high.c", "int low(void);\nint high(void);\nint high(void) { return low(); }\n")
    write(tmp_path, "low.c", "int low(void);\nint low(void) { return 1; }\n")
    assert build(tmp_path) is None
    write(tmp_path, "low.c", "int low(void);\nint high(void);\nint low(void) { return high(); }\n")
    assert "undefined reference to `high'" in build(tmp_path)
