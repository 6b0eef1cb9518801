"""The log's two formats, and a reader that stalls."""

import contextlib
import fcntl
import json
import os
import signal
import socket
import subprocess

import pytest

from torc_cluster import BUILD, NODE, PATIENCE, Raw, encode, free_port_base, parse_info, wait_until

HTTP = b"GET / HTTP/1.1\r\nHost: somewhere\r\n\r\n" + b" " * 100


def counter(raw, name):
    return int(parse_info(raw.command("INFO", "torc"))[name])


def test_a_line_names_its_node_and_json_keeps_a_users_text_in_its_string(new_cluster):
    text = b'a"}\\\n{"level":"error"}\x1b[2J \xff\xc3\xa9'
    shown = 'script: a"}\\ {"level":"error"} [2J ?\xe9'
    plain, structured = new_cluster(1)[0], new_cluster(1, ["--log-format", "json"])[0]
    for node in plain, structured:
        node.ask("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, text)
    plain.cluster.settle()
    assert f"Z warning torc-node 127.0.0.1:{plain.port}: {shown}\n" in plain.log()
    # Other threads go on logging during a crash, and these lines of the start may follow the first lease.
    wait_until(lambda: all(words in structured.log() for words in ("has all its copies", "ready: clients")))
    structured.expected_to_end = True
    structured.signal(signal.SIGTRAP)  # of SIGSEGV or SIGBUS, a sanitizer would add its own report
    structured.process.wait(timeout=20 * PATIENCE)
    lines = [json.loads(line) for line in structured.log().splitlines()]
    assert {line["node"] for line in lines} == {f"127.0.0.1:{structured.port}"}
    assert ("warning", shown) in [(line["level"], line["message"]) for line in lines]
    assert any(line.get("event") == "node" for line in lines)
    assert lines[-1]["level"] == "error" and "(+0x" in lines[-1]["message"]


def test_stray_requests_at_the_bus_port_give_one_line(new_cluster):
    node = new_cluster(1)[0]
    for _ in range(900):
        with Raw(node.bus_port) as stray, contextlib.suppress(ConnectionError):
            stray.send(HTTP)
            stray.rest()
    assert node.log().count("bus: ") == 1
    assert counter(node.kept_raw(), "log_lines_suppressed") == 899


def channel(kind):
    """The descriptors of a reader and a writer, with little space between them."""
    if kind == "terminal":
        return os.openpty()
    if kind == "socket":
        reader, writer = socket.socketpair()
        writer.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
        return reader.detach(), writer.detach()
    reader, writer = os.pipe()
    if kind == "foreign pipe":
        os.fchmod(writer, 0)  # the node cannot open it again, as if another user owned it
    else:
        fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096)
    return reader, writer


@pytest.fixture(params=["pipe", "foreign pipe", "socket", "terminal"])
def unread(request, tmp_path):
    """A node that has written 1 000 lines which nobody has read, a client, and a function that reads."""
    reader, writer = channel(request.param)
    port = free_port_base(1)
    drops_rights = request.param == "foreign pipe" and os.geteuid() == 0
    runner = ["setpriv", "--bounding-set=-dac_override", "--inh-caps=-dac_override"] if drops_rights else []
    command = [*runner, NODE, "--port", str(port), "--state-dir", tmp_path, "--threads", "1"]
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=writer)
    taken = bytearray()

    def read_until(end):
        def has_it():
            with contextlib.suppress(BlockingIOError):
                while chunk := os.read(reader, 1 << 20):
                    taken.extend(chunk)
            return end in taken

        os.set_blocking(reader, False)
        wait_until(has_it, 20)
        return taken.decode().splitlines()

    def serves():
        with contextlib.suppress(OSError), Raw(port) as raw:
            return raw.command("SET", "key", "value") == b"OK"

    try:
        wait_until(serves, 20)
        with Raw(port) as raw:
            raw.send(b"".join(encode("DEBUG", "LOG", f"{'x' * 100} {number}.") for number in range(1000)))
            assert {raw.reply() for _ in range(1000)} == {b"OK"} and serves()
            assert os.get_blocking(writer), "the descriptor of other writers is unchanged"
            yield process, raw, read_until
    finally:
        process.kill()
        process.wait()
        os.close(reader)
        os.close(writer)


def test_a_reader_that_stalls_costs_lines_which_are_counted(unread):
    _, raw, read_until = unread
    lines = read_until(b" 999.")
    lost = sum(int(line.split()[4]) for line in lines if "lines are lost here" in line)
    assert lost == counter(raw, "log_lines_dropped") > 0
    assert 1000 - lost <= sum("DEBUG LOG" in line for line in lines) < 1000
    assert all(line.count("torc-node") == 1 for line in lines), "no line is cut"


@pytest.mark.timing
@pytest.mark.parametrize("number, last", [(signal.SIGBUS, b"killed by another process: SIGBUS"),
                                          (signal.SIGTERM, b"stopping; send the signal again")])
def test_the_last_lines_reach_a_reader_that_returns_at_once(unread, number, last):
    process, _, read_until = unread
    process.send_signal(number)
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(timeout=0.3)
    read_until(last)


@pytest.mark.long
def test_a_node_ends_although_nobody_reads(unread):
    process, _, _ = unread
    process.terminate()
    assert process.wait(timeout=20 * PATIENCE) == 0


@pytest.mark.long
def test_a_log_file_whose_disk_hangs_stops_neither_the_node_nor_its_exit(new_cluster, monkeypatch, tmp_path):
    hang = tmp_path / "hang"
    monkeypatch.setenv("LD_PRELOAD", str(BUILD / "tests" / "programs" / "libhanging-disk.so"))
    monkeypatch.setenv("TORC_TEST_HANG_LOG", str(hang))
    node = new_cluster(1)[0]
    hang.touch()
    with node.raw() as raw:
        assert {raw.command("DEBUG", "LOG", f"line {number}.") for number in range(300)} == {b"OK"}
        assert counter(raw, "log_lines_dropped") > 0 and "line 299." not in node.log()
    hang.unlink()
    node.wait_for_log("line 299.")
    assert node.log().count("line 0.") <= 1 and "lines are lost here" in node.log()
    hang.touch()
    node.expected_to_end = True
    node.signal(signal.SIGTERM)
    assert node.process.wait(timeout=20 * PATIENCE) == 0
