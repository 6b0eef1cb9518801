"""With --log-format json, what a node says about its options is JSON too."""

import json

import pytest

from torc_cluster import run_node


def entries(text):
    return [(entry["level"], entry["message"]) for entry in map(json.loads, text.splitlines())]


def test_the_notices_of_a_redis_conf(new_cluster, tmp_path):
    path = tmp_path / 'a "redis".conf'
    path.write_text("maxmemory 1gb\ndaemonize yes\n" + "rdbchecksum yes\nrdbcompression yes\n" * 100)
    node = new_cluster(1, ["--config", path, "--log-format", "json", "--threads", 1])[0]
    assert node.terminate() == 0
    said = entries(node.log())
    assert [level for level, text in said if "stays in the foreground" in text] == ["warning"]
    assert [level for level, text in said if text.startswith("without 'maxmemory-policy'")] == ["info"]
    lists = [text for _, text in said if text.startswith(f"{path}: these have no effect")]
    assert "".join(lists).count(" rdbchecksum") == 100


@pytest.mark.parametrize("lines, words", [("wrong 1\nlog-format json", []),
                                          ("wrong 1", ["--log-format=json"]),
                                          ("log-format json", ["--memory", "wrong\n"]),
                                          ("", ["--wrong", "--log-format", "json"])])
def test_a_mistake_before_or_after_the_format(tmp_path, lines, words):
    (tmp_path / "torc.conf").write_text(lines)
    code, output = run_node("--config", tmp_path / "torc.conf", *words)
    level, text = entries(output)[-1]
    assert (code, level) == (2, "error") and "wrong" in text
