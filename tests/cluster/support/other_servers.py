"""Redis and Valkey beside Torc: servers, replicas, sentinels and clusters of a test's own."""

import contextlib
import signal
import socket
import socketserver
import subprocess
import threading

import redis

from ring_tool import well
from torc_cluster import (PATIENCE, ROOT, Raw, encode, free_port_base, listening_socket, running_server,
                          wait_until)


@contextlib.contextmanager
def serving(program, *options):
    with running_server(program, "--repl-diskless-sync-delay", 0, *options) as port, Raw(port) as raw:
        raw.port, raw.url = port, f"redis://127.0.0.1:{port}"
        yield raw


def ask(raw, *commands):
    """Commands as texts, or as tuples; none may fail. Returns the last reply."""
    raw.send(b"".join(encode(*(words.split() if isinstance(words, str) else words)) for words in commands))
    replies = [raw.reply() for _ in commands]
    assert not [reply for reply in replies if isinstance(reply, Exception)]
    return replies[-1]


def free_port():
    with listening_socket() as free:
        return free.getsockname()[1]


@contextlib.contextmanager
def sentinel_of(program, folder, *options, **masters):
    port = free_port()
    (folder / "sentinel.conf").write_text(f"bind 127.0.0.1\nport {port}\ndir {folder}\n" + "".join(
        f"sentinel monitor {name} 127.0.0.1 {master.port} 1\n" for name, master in masters.items()))
    process = subprocess.Popen([program, folder / "sentinel.conf", "--sentinel", *map(str, options)],
                               stdout=subprocess.DEVNULL)
    try:
        wait_until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None)
        with Raw(port) as raw:
            raw.port, raw.url = port, f"redis://127.0.0.1:{port}"
            yield raw
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def replica_of(program, primary):
    with serving(program, "--replicaof", "127.0.0.1", primary.port) as raw:
        wait_until(lambda: b"master_link_status:up" in ask(raw, "INFO replication"), 30)
        yield raw


@contextlib.contextmanager
def rewriting(server, *replacements):
    """The URL of a proxy in front of the server that replaces bytes in its replies."""
    class Relay(socketserver.BaseRequestHandler):
        def handle(self):
            def send_requests():
                with contextlib.suppress(OSError):
                    while data := self.request.recv(65536):
                        upstream.sendall(data)
                    upstream.shutdown(socket.SHUT_WR)

            with socket.create_connection(("127.0.0.1", server.port)) as upstream, \
                    contextlib.suppress(OSError):
                threading.Thread(target=send_requests, daemon=True).start()
                while data := upstream.recv(65536):
                    for old, new in replacements:
                        data = data.replace(old, new)
                    self.request.sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"redis://127.0.0.1:{proxy.server_address[1]}"
        finally:
            proxy.shutdown()


# ------------------------------------------------------------------------------------ Redis

@contextlib.contextmanager
def redis_servers(count, folder, *arguments, program="redis-server"):
    """Ports of so many servers that answer."""
    ports = [free_port_base(1) for _ in range(count)]
    processes = []
    try:
        for port in ports:
            (folder / str(port)).mkdir()
            processes.append(subprocess.Popen(
                [program, "--port", str(port), "--save", "", "--dir", folder / str(port), *arguments],
                stdout=subprocess.DEVNULL))
        for port in ports:
            wait_until(lambda port=port: answers(port), what="redis-server answers")
        yield ports, processes
    finally:
        for process in processes:
            with contextlib.suppress(ProcessLookupError):
                process.send_signal(signal.SIGCONT)
            process.kill()
            process.wait(timeout=10)


def answers(port):
    try:
        return redis.Redis(port=port).ping()
    except redis.ConnectionError:
        return False


@contextlib.contextmanager
def redis_cluster(folder, program="redis-server"):
    """Ports of three primaries that serve all slots."""
    with redis_servers(3, folder, "--cluster-enabled", "yes", "--cluster-node-timeout", "2000",
                       "--cluster-config-file", "nodes.conf", program=program) as (ports, _):
        clients = [redis.Redis(port=port, decode_responses=True) for port in ports]
        for i, client in enumerate(clients):
            client.execute_command("CLUSTER", "ADDSLOTSRANGE", 16384 * i // 3, 16384 * (i + 1) // 3 - 1)
            client.execute_command("CLUSTER", "SET-CONFIG-EPOCH", i + 1)
        for port in ports[1:]:
            clients[0].execute_command("CLUSTER", "MEET", "127.0.0.1", port)
        for client in clients:
            wait_until(lambda client=client: client.cluster("INFO")["cluster_state"] == "ok", 20,
                       "the Redis Cluster is formed")
        yield ports, clients


@contextlib.contextmanager
def loaded(program, path):
    with running_server(program, "--dir", path.parent, "--dbfilename", path.name,
                        "--enable-debug-command", "yes") as port, Raw(port) as raw:
        wait_until(lambda: raw.command("PING") == b"PONG")
        raw.url = f"redis://127.0.0.1:{port}"
        yield raw


def version_of(cluster, path, *options):
    """Of an export by torc-ring. redis-cli cannot choose, and must get the same as the default."""
    out = well(cluster, "export", path, "--replace", *options)
    if not options:
        subprocess.run(["redis-cli", "-p", str(cluster[-1].port), "--rdb", path.with_suffix(".cli")],
                       check=True, capture_output=True, timeout=30 * PATIENCE)
        assert path.with_suffix(".cli").read_bytes()[:9] == path.read_bytes()[:9]
    return path.read_bytes()[:9].decode(), out


def server_program(*version):
    done = subprocess.run([ROOT / "tools" / "control_redis.sh", *version], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    return done.stdout.rstrip("\n")
