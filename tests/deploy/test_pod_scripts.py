"""deploy/torc-kubernetes beside real nodes, and a stand-in for the API server that knows one StatefulSet."""

import contextlib
import http.server
import json
import os
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from bad_machines import FAULTS, STARVED, Load, Machine
from deployment import DEPLOY, Chart, run
from persisted import contents, fill, ok, persisting, start, wait_ready
from recovery import epoch, wait_recovered
from torc_cluster import PATIENCE, Cluster, listening_socket, wait_until

SCALE = "/apis/apps/v1/namespaces/shop/statefulsets/cache-torc/scale"
ENDPOINTS = "/api/v1/namespaces/shop/endpoints/cache-torc-nodes"


class Answers(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status, text = self.server.answer(self)
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


@pytest.fixture
def serve():
    """serve(answer) returns a port. answer(request) gives the status and the text."""
    servers = []

    def start(answer, tls=None):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Answers)
        server.answer = answer
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        servers.append(server)
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        return server.server_port

    yield start
    for server in servers:
        server.shutdown()
        server.server_close()


def scale_of(count):
    return {"kind": "Scale", "spec": {"replicas": count} if count else {}, "status": {"replicas": 2}}


@pytest.fixture
def in_pod(serve, tmp_path):
    """in_pod(command, answers, **variables) runs a command of the chart. `answers` lists for each path what
    the API server answers, one after the other; None refuses the request."""
    (tmp_path / "token").write_text("sesame")
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
        "-subj", "/CN=api", "-keyout", tmp_path / "key", "-out", tmp_path / "ca.crt",
        "-addext", "subjectAltName=IP:127.0.0.1")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "ca.crt", tmp_path / "key")

    def run_command(command, answers, **variables):
        def answer(request):
            queue = answers.get(request.path, [None])
            found = queue.pop(0) if len(queue) > 1 else queue[0]
            is_allowed = found is not None and request.headers["Authorization"] == "Bearer sesame"
            return (200, json.dumps(found, indent=2)) if is_allowed else (403, "{}")

        variables |= {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": serve(answer, tls),
                      "TORC_SERVICE_ACCOUNT": tmp_path}
        return subprocess.run([DEPLOY / command[0], *command[1:]],
                              env=os.environ | {name: str(value) for name, value in variables.items()},
                              capture_output=True, text=True, timeout=120 * PATIENCE, check=False)

    return run_command


@pytest.fixture
def pre_stop(in_pod):
    command = Chart("default").container["lifecycle"]["preStop"]["exec"]["command"]

    def hook(node, pod, counts, seconds=command[-2:]):
        scales = [None if count is None else scale_of(count) for count in counts]
        return in_pod(command[:-2] + seconds, {SCALE: scales}, POD_NAME=f"cache-torc-{pod}",
                      TORC_WATCHER=node.process.pid, TORC_HTTP_PORT=node.http_port)

    return hook


@pytest.mark.parametrize("status, scale, unasked", [(503, scale_of(3), [4]), (200, scale_of(3), [1, 3, 4]),
                                                    (503, None, [1, 3, 4])])
def test_a_pod_waits_for_all_addresses_only_if_no_pod_is_ready(in_pod, serve, status, scale, unasked):
    (container,) = Chart("default").pod["initContainers"]
    endpoints = [{"subsets": [{"addresses": [{"hostname": "pod"}] * count}]} for count in (1, 3, 4)]
    done = in_pod([*container["command"][:-1], f"127.0.0.1:{serve(lambda _: (status, ''))}"],
                  {SCALE: [scale], ENDPOINTS: endpoints})
    assert done.returncode == 0
    assert [len(each["subsets"][0]["addresses"]) for each in endpoints] == unasked


def test_only_a_pod_that_is_scaled_away_removes_its_node(new_cluster, pre_stop):
    cluster = new_cluster(3, ["--threads", 1], room=4)
    node = cluster.add("--rejoin", "yes")
    cluster.wait_formed(60)
    with ThreadPoolExecutor(2) as pool:
        for done in pool.map(lambda count: pre_stop(node, 10, [count]), [11, None]):
            assert done.returncode == 0 and done.stdout.endswith("safe\n"), done
    assert "removing" not in node.log()

    # The removal goes on while the API server does not answer.
    assert pre_stop(node, 10, [10, None]).returncode == 0
    assert "this node was removed" in node.log()
    wait_until(lambda: cluster.formed(cluster.nodes[:3]), 60)


def test_a_removal_that_cannot_end_fails_with_the_remedy_unless_it_is_taken_back(pre_stop):
    with Cluster(1, ["--threads", 1]) as cluster, ThreadPoolExecutor(2) as pool:
        timed_out, taken_back = pool.map(lambda counts: pre_stop(cluster[0], 3, counts, ["0", "1"]),
                                         [[3], [3, 4]])
    assert timed_out.returncode == 1
    assert "kubectl -n shop scale statefulset cache-torc --replicas=4" in timed_out.stdout
    assert "this pod only stops" in taken_back.stdout and "kubectl" not in taken_back.stdout


@pytest.mark.failover
@pytest.mark.parametrize("copies", [2, 3])
def test_scaling_to_0_is_one_stop_after_which_any_volume_may_be_lost(new_cluster, pre_stop, copies):
    cluster = persisting(new_cluster, 3, "everysec", "--copies", copies)
    fill(cluster[0], large=False)
    written = contents(cluster[0])
    lost = ok(cluster[2], "CLUSTER", "MYID")

    def delete_pod(node):
        node.expected_to_end = True
        done = pre_stop(node, node.index, [0])
        assert done.returncode == 0 and "all nodes stop together" in done.stdout, done
        assert node.terminate() == 0

    with ThreadPoolExecutor(3) as pool:
        list(pool.map(delete_pod, cluster.nodes))
    for node in cluster.nodes:
        since = node.log().partition("waiting a moment for the other nodes")[2]
        assert "all nodes stop together" in since and " is down" not in since and "only voter" not in since
    start(cluster.nodes[:2])
    wait_until(lambda: cluster[0].ask("CLUSTER", "FORGET", lost) == b"OK", 30)
    wait_ready(cluster)
    assert contents(cluster[0]) == written


@pytest.mark.failover
def test_a_rolling_restart_beside_a_slow_node_loses_nothing(new_cluster, pre_stop):
    cluster = new_cluster(3, ["--threads", 1, "--copies", 2])
    *healthy, slow = cluster.nodes
    with Load(contextlib.nullcontext(), [(node.host, node.port) for node in healthy], 100) as load:
        wait_until(lambda: len(load.written) > 50)
        with FAULTS[STARVED](Machine(None, slow.index, [slow.process.pid])):
            for node, other in zip(healthy, reversed(healthy)):
                wait_until(lambda: other.log().count("It is excluded") > node.index, 120)
                done = pre_stop(node, node.index, [3])
                assert done.returncode == 0 and done.stdout.endswith("is excluded\n"), done
                assert node.terminate(60) == 0 and "this may take longer, because of a bad node" in node.log()
                before = epoch(cluster, other)
                node.start().wait_answers()
                wait_until(lambda: epoch(cluster, other) > before + 1, 60)
        wait_recovered(cluster, limit=120)
    assert healthy[0].ask("EXISTS", *load.written) == len(load.written)
    assert not any("begin empty" in node.log() or "has passed" in node.log() for node in cluster.nodes)


def test_a_pod_that_is_being_removed_stops_with_the_others_at_0(pre_stop):
    with Cluster(1, ["--threads", 1]) as cluster:
        cluster[0].expected_to_end = True
        done = pre_stop(cluster[0], 3, [3, 0])
        assert done.returncode == 0 and "all nodes stop together" in done.stdout, done
        assert cluster[0].process.wait(30 * PATIENCE) == 0


def health(port, **variables):
    (deployment,) = Chart("default").all("Deployment")
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    program, *arguments, _ = container["readinessProbe"]["exec"]["command"]
    done = subprocess.run([DEPLOY / program, *arguments, f"127.0.0.1:{port}"], capture_output=True, text=True,
                          env=os.environ | variables, timeout=60 * PATIENCE, check=False)
    return done.returncode, done.stdout


def test_the_health_pod_logs_one_line_on_recovery(serve, tmp_path):
    files = {"TORC_HEALTH_LOG": str(tmp_path / "log"), "TORC_HEALTH_MARK": str(tmp_path / "mark")}
    (deployment,) = Chart("default").all("Deployment")
    (container,) = deployment["spec"]["template"]["spec"]["containers"]
    assert {each["name"] for each in container["env"]} == files.keys()
    good, bad = serve(lambda _: (200, "all slots are served\n")), serve(lambda _: (503, "slots wait\n"))
    assert [health(port, **files)[0] for port in (good, bad, good, good)] == [0, 1, 0, 0]
    assert (tmp_path / "log").read_text() == "slots wait\nthe cluster is well again: all slots are served\n"


def test_the_health_pod_names_the_number_of_pods_that_brings_the_slots_back(cluster, serve):
    assert health(cluster[0].http_port) == (0, "")
    problems = "".join(
        f"9 slots wait for node 5a1f03c2 (cache-torc-{pod}.cache-torc-nodes:7001), which is {state}\n"
        for pod, state in [(10, "down"), (9, "down"), (11, "being refilled")])
    remedy = (". If you have scaled down, go back: "
              "kubectl -n shop scale statefulset cache-torc --replicas=11\n")
    assert health(serve(lambda _: (503, problems))) == (1, "; ".join(problems.splitlines()) + remedy)


@pytest.mark.parametrize("problem", [
    "9 slots wait for {}, which recovers from its files", "9 slots wait for {}, which is excluded",
    "no majority of the voters answers, only 1 of 3: the nodes that answer serve nothing. Missing: {}"])
def test_the_health_pod_does_not_advise_to_scale_down_to_a_pod_that_is_named(serve, problem):
    line = problem.format("node 5a1f03c2 (cache-torc-1.cache-torc-nodes:7001)") + "\n"
    assert health(serve(lambda _: (503, line))) == (1, line)


def test_the_health_pod_fails_if_no_pod_answers():
    with listening_socket() as silent:
        code, text = health(silent.getsockname()[1])
    assert code == 1 and text.startswith("no pod of cache-torc is ready")
