"""The Helm chart in a real Kubernetes: tools/local_kubernetes.sh. `./dev package --trials` runs this."""

import contextlib
import json
import subprocess
import sys
import time

import pytest

from debian_folders import LONG_S, NATIVE, TRIALS, buildah, image
from deployment import DEPLOY, run
from released import COMMITS, released
from torc_cluster import ROOT

SCRIPT = (ROOT / "tools/local_kubernetes.sh", TRIALS / "kubernetes")
CHART = DEPLOY / "helm/torc"
NODES = "--selector=app.kubernetes.io/name=torc"
PASSWORD = "sesame"
LIMIT_S = 400


def script(verb, *words, **options):
    return run(SCRIPT[0], verb, SCRIPT[1], *words, limit=LONG_S, **options)


def kubectl(*words):
    return script("run", "kubectl", *words)


def objects(*words):
    return json.loads(kubectl("get", "--output=json", *words))["items"]


def pod_named(name):
    return json.loads(kubectl("get", "pod", name, "--output=json"))


def eventually(condition, what):
    """Asks seldom, because each question starts kubectl. A command that fails counts as not yet."""
    deadline = time.monotonic() + LIMIT_S
    while True:
        try:
            assert condition(), what
            return
        except AssertionError:
            if time.monotonic() > deadline:
                raise
        time.sleep(2)


def is_ready(pod):
    return "deletionTimestamp" not in pod["metadata"] and any(
        (each["type"], each["status"]) == ("Ready", "True") for each in pod["status"].get("conditions", []))


def has_any_restarted():
    return any(pod["status"]["containerStatuses"][0]["restartCount"] for pod in objects("pods", NODES))


def released_image():
    """The programs of the last release, in the new image."""
    programs = released(COMMITS[-1])
    container = buildah("from", "--pull-never", image(NATIVE))
    buildah("copy", container, programs.node, programs.ring, "/usr/bin/")
    buildah("commit", "--rm", container, "localhost/torc:released")
    return "localhost/torc:released"


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    folder = tmp_path_factory.mktemp("images")
    for tag, name in {"new": image(NATIVE), "old": released_image()}.items():
        buildah("push", name, f"docker-archive:{folder}/{tag}.tar:localhost/torc:{tag}")
    try:
        run("env", "KUBE_GATES=PodTopologyLabelsAdmission=true", SCRIPT[0], "up", SCRIPT[1], limit=LONG_S)
        for archive in folder.iterdir():
            script("load", archive)
            archive.unlink()
        kubectl("create", "secret", "generic", "own", f"--from-literal=password={PASSWORD}",
                f"--from-literal=secret={'0123456789abcdef' * 4}")
        yield
    finally:
        script("down")


class Release:
    """The Helm release `torc`."""

    login = ["--password-file", "/etc/torc/secrets/password"]  # of torc-ring, in a pod

    def install(self, *values, chart=CHART, tag="new"):
        own = [f"image.tag={tag}", "image.repository=localhost/torc", "auth.existingSecret=own",
               "resources.requests.cpu=50m", "resources.requests.memory=256Mi", "options.threads=1"]
        began = time.monotonic()
        self.notes = script("run", "helm", "install", "torc", chart, "--set", ",".join([*own, *values]))
        self.wait_for(self.replicas())
        print(f"\ninstalled in {time.monotonic() - began:.0f} s")

    def upgrade(self, *values):
        script("run", "helm", "upgrade", "torc", CHART, "--reuse-values", "--force-conflicts",
               "--set", ",".join(values))

    def replicas(self):
        return int(kubectl("get", "statefulset", "torc", "--output=jsonpath={.spec.replicas}"))

    def scale(self, count):
        kubectl("scale", "statefulset", "torc", f"--replicas={count}")

    def ring(self, *words):
        return kubectl("exec", "torc-0", "--", "torc-ring", "-s", "localhost:7001", *self.login, *words)

    def ask(self, *words, pod=0, **options):
        address = kubectl("get", "pod", f"torc-{pod}", "--output=jsonpath={.status.podIP}")
        return script("run", "redis-cli", "-h", address, "-p", 7001, "--no-auth-warning", "-a", PASSWORD,
                      *words, **options).strip()

    def wait_for_pods(self, count):
        def are_there():
            (controller,) = objects("statefulsets")
            revision = controller["status"].get("updateRevision")
            pods = objects("pods", NODES)
            return (controller["status"].get("observedGeneration") == controller["metadata"]["generation"]
                    and len(pods) == count and all(map(is_ready, pods))
                    and all(revision in pod["metadata"]["labels"].values() for pod in pods))

        eventually(are_there, f"{count} pods are ready")

    def wait_for(self, count):
        """Until these pods are the only members, and torc-ring finds nothing wrong."""
        self.wait_for_pods(count)

        def is_whole():
            nodes = json.loads(self.ring("status", "--json"))["nodes"]
            return len(nodes) == count and len({node["weight"] for node in nodes}) == 1

        eventually(is_whole, f"the cluster has {count} members, and no problem")
        assert not has_any_restarted()

    def is_healthy(self):
        return all(map(is_ready, objects("pods", "--selector=app.kubernetes.io/name=torc-health")))

    def wait_for_event(self, *texts):
        eventually(lambda: any(all(text in event.get("message", "") for text in texts)
                               for event in objects("events")), f"an event says {texts}")

    def fill(self, count, size):
        self.ask("--pipe", input="".join(f"SET key:{number} {'x' * size}\r\n" for number in range(count)))
        assert self.ask("DBSIZE") == str(count)


@pytest.fixture
def release(kubernetes, request):
    failures = request.session.testsfailed
    yield Release()
    if request.session.testsfailed > failures:
        print(kubectl("get", "pods,events", "--output=wide"))
        print(kubectl("logs", NODES, "--prefix", "--tail=40", "--ignore-errors"))
    script("run", "helm", "uninstall", "torc")
    kubectl("delete", "pods", "--all", "--grace-period=1")
    kubectl("delete", "persistentvolumeclaims,events", "--all")


@contextlib.contextmanager
def checking_writers():
    """Yields a function that ends a phase: it prints the clients' stalls, and fails if a write is lost."""
    command = [SCRIPT[0], "run", SCRIPT[1], sys.executable, ROOT / "tests/deploy/checking_writers.py",
               "torc", PASSWORD]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as writers:
        def end_phase(name):
            print(file=writers.stdin, flush=True)
            report = json.loads(writers.stdout.readline())
            stalls = [f"{client} {each['stall_s']} s {each['errors']};" for client, each in report.items()]
            print(f"{name}:", *stalls, sum(each["written"] for each in report.values()), "writes checked")
            assert not any(each["lost"] for each in report.values()), report

        end_phase("start")
        yield end_phase


def test_without_persistence_pods_are_removed_by_kubectl_helm_and_torc_ring(release):
    release.install("replicas=5")
    assert {node["zone"] for node in json.loads(release.ring("status", "--json"))["nodes"]} == {
        "zone1", "zone2", "zone3"}
    with checking_writers() as end_phase:
        release.upgrade("replicas=3")
        release.wait_for(3)
        end_phase("5 to 3 by Helm")

        release.scale(4)
        release.wait_for(4)
        release.ring("remove", "torc-3.torc-nodes.default.svc.cluster.local:7001", "--yes", "--watch")
        eventually(lambda: sum(map(is_ready, objects("pods", NODES))) == 3, "the removed pod is not ready")
        assert not has_any_restarted()
        release.scale(1)
        release.wait_for_pods(1)
        assert "cluster_known_nodes:1" in release.ask("CLUSTER", "INFO").split()
        end_phase("4 to 1")

        # The volumes stay, also if the chart does not know that they have keys.
        assert release.ask("CONFIG", "SET", "persist", "everysec") == "OK"
        release.scale(3)
        release.wait_for(3)
        release.upgrade("replicas=0", "shutdown.waitSeconds=5")
        release.wait_for_pods(0)
        release.upgrade("replicas=3")
        release.wait_for(3)
        end_phase("3 to 0 to 3 by Helm")


def test_pods_that_lack_the_room_lose_nothing_and_the_operator_is_told(release):
    release.install("replicas=5", "persist=everysec", "options.memory=96mb", "shutdown.removeSeconds=40")
    release.fill(15500, 10000)
    release.scale(3)
    release.wait_for_event("torc-4.", "cannot be removed", "scale statefulset torc --replicas=5")
    assert "lack the memory" in kubectl("logs", "torc-4")
    release.wait_for_pods(3)
    release.wait_for_event("PreStopHook")
    release.wait_for_event("slots are not served", "scale statefulset torc --replicas=5")
    eventually(lambda: not release.is_healthy(), "the health pod is not ready")
    assert "slots are not served" in kubectl("logs", "deployment/torc-health", "--tail=1")
    release.scale(5)
    release.wait_for(5)
    eventually(release.is_healthy, "the health pod is ready")
    assert release.ask("DBSIZE") == "15500"


def test_a_move_that_outlasts_the_grace_period_loses_nothing(release):
    release.install("replicas=5", "persist=everysec", "shutdown.removeSeconds=10")
    release.fill(5000, 10000)
    for pod in range(5):
        assert release.ask("CONFIG", "SET", "migration-rate", "200kb", pod=pod) == "OK"
    release.scale(3)
    release.wait_for_pods(3)
    release.wait_for_event("slots are not served", "scale statefulset torc --replicas=")
    for pod in range(3):
        assert release.ask("CONFIG", "SET", "migration-rate", "1gb", pod=pod) == "OK"
    release.scale(5)
    release.wait_for(5)
    assert release.ask("DBSIZE") == "5000"


def test_scaling_to_0_is_one_stop_after_which_any_volume_may_be_lost(release):
    release.install("persist=everysec")
    release.fill(3000, 100)
    for turn in range(10):
        assert release.ask("SET", f"turn:{turn}", 1) == "OK"
        began = time.monotonic()
        release.scale(0)
        release.wait_for_pods(0)
        took = time.monotonic() - began
        print(f"turn {turn}: all pods stopped in {took:.0f} s")
        assert took < 60, "a pod has waited for shutdown.waitSeconds"
        kubectl("delete", "persistentvolumeclaim", f"state-torc-{turn % 3}")
        release.scale(3)
        release.wait_for(3)  # no slot waits for the lost node, so the new one takes its place
        assert release.ask("DBSIZE") == str(3001 + turn)


def test_with_tls_and_users_the_notes_work_and_pods_are_removed(release, tmp_path):
    certificate, key = tmp_path / "tls.crt", tmp_path / "tls.key"
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=torc", "-keyout", key,
        "-out", certificate, "-addext", "subjectAltName=DNS:*.torc-nodes.default.svc.cluster.local")
    kubectl("create", "secret", "generic", "certificate", f"--from-file={certificate}", f"--from-file={key}",
            f"--from-file=ca.crt={certificate}")
    kubectl("create", "secret", "generic", "users",
            f"--from-literal=users.acl=user default off\nuser USER on >{PASSWORD} ~* &* +@all\n")
    release.login = ["--user", "USER", "--password", PASSWORD, "--tls-ca", "/etc/torc/secrets/ca.crt",
                     "--tls-name", "torc-0.torc-nodes.default.svc.cluster.local",
                     "--tls-cert", "/etc/torc/secrets/tls.crt", "--tls-key", "/etc/torc/secrets/tls.key"]
    release.install("replicas=4", "auth.usersSecret=users", "tls.existingSecret=certificate",
                    "tls.clients=required")
    assert " ".join(release.login).replace(PASSWORD, "PASSWORD") + " status" in release.notes
    release.scale(3)
    release.wait_for(3)
    eventually(release.is_healthy, "the health pod is ready")


def test_a_container_ends_with_its_node(release):
    def last_exit_code():
        (status,) = pod_named("torc-1")["status"]["containerStatuses"]
        return status["ready"] and status["lastState"].get("terminated", {}).get("exitCode")

    def in_pod(command):
        subprocess.run([SCRIPT[0], "run", SCRIPT[1], "kubectl", "exec", "torc-1", "--", "sh", "-c", command],
                       capture_output=True, timeout=LIMIT_S, check=False)

    release.install()
    assert "watcher_process_id:1" in release.ask("INFO", "server", pod=1).split()
    with checking_writers() as end_phase:
        slots = json.loads(release.ring("slots", "--json", *range(30)))
        key = next(each["key"] for each in slots if each["primary"]["host"].startswith("torc-1."))
        with contextlib.suppress(AssertionError):  # the connection breaks
            release.ask("DEBUG", "CRASH", key, "ABORT", pod=1)
        eventually(lambda: last_exit_code() == 128 + 6, "the container restarts after a crash")
        for name, number in {"SEGV": 11, "KILL": 9}.items():
            in_pod(f"kill -{name} $(cat /proc/1/task/1/children)")
            eventually(lambda: last_exit_code() == 128 + number, f"the container restarts after SIG{name}")
        end_phase("crashes")


def test_no_acknowledged_write_is_lost_from_the_last_release_to_a_lost_machine(release, tmp_path):
    """It is the last test, because the machine stays lost."""
    run("sh", "-c", f"git -C '{ROOT}' archive {COMMITS[-1]} deploy/helm | tar -x -C '{tmp_path}'")
    release.install("persist=everysec", chart=tmp_path / "deploy/helm/torc", tag="old")
    with checking_writers() as end_phase:
        release.upgrade("image.tag=new")
        release.wait_for(3)
        end_phase("upgrade from the last release")

        kubectl("rollout", "restart", "statefulset/torc")
        release.wait_for(3)
        end_phase("rolling update")

        for count in (5, 3):
            release.scale(count)
            release.wait_for(count)
            end_phase(f"to {count} pods")

        release.scale(0)
        release.wait_for_pods(0)
        release.scale(3)
        release.wait_for(3)
        end_phase("to 0 pods and back")

        (moved, *_) = objects("pods", NODES, "--field-selector=spec.nodeName=node2")
        kubectl("drain", "node2", "--timeout=10m")
        release.wait_for(3)
        kubectl("uncordon", "node2")
        kubectl("delete", "pod", moved["metadata"]["name"])  # so that each machine has one pod again
        release.wait_for(3)
        end_phase("drained machine")

        (victim,) = objects("pods", NODES, "--field-selector=spec.nodeName=node3")
        lose_machine_and_volume(victim)
        release.wait_for(3)
        end_phase("lost machine")


def lose_machine_and_volume(pod):
    """And does what docs/install.md tells the operator to do."""
    name, machine = pod["metadata"]["name"], pod["spec"]["nodeName"]
    script("lose", machine.removeprefix("node"))
    eventually(lambda: not is_ready(pod_named(name)), "Kubernetes notices")
    kubectl("delete", "node", machine)
    kubectl("delete", "persistentvolumeclaim", f"state-{name}", "--wait=false")
    kubectl("delete", "pod", name, "--force", "--ignore-not-found")
