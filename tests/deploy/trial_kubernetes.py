"""The Helm chart in a real Kubernetes: tools/local_kubernetes.sh. `./dev package --trials` runs this."""

import contextlib
import json
import pathlib
import subprocess
import sys
import time

import pytest

from debian_folders import LONG_S, NATIVE, TRIALS, buildah, image
from deployment import DEPLOY, run
from released import LAST_RELEASE, released
from ring_tool import RING
from torc_cluster import ROOT

SCRIPT = (ROOT / "tools/local_kubernetes.sh", TRIALS / "kubernetes")
CHART = DEPLOY / "helm/torc"
NODES = "--selector=app.kubernetes.io/name=torc"
PASSWORD = "sesame"
BASE_VALUES = ["image.tag=new", "image.repository=localhost/torc", "auth.existingSecret=own",
               "resources.requests.cpu=50m", "resources.requests.memory=256Mi", "options.threads=1"]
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
    programs = released(LAST_RELEASE)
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

    def install(self, *values, chart=CHART):
        began = time.monotonic()
        self.notes = script("run", "helm", "install", "torc", chart,
                            "--set", ",".join([*BASE_VALUES, *values]))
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

    def members(self):
        """Fails if torc-ring finds a problem, other than a node in the wrong zone. That is expected, because
        these volumes let a pod come back in any zone."""
        done = subprocess.run([SCRIPT[0], "run", SCRIPT[1], "kubectl", "exec", "torc-0", "--", "torc-ring",
                               "-s", "localhost:7001", *self.login, "status", "--json"],
                              capture_output=True, text=True, timeout=LIMIT_S, check=False)
        assert done.stdout, done.stderr
        status = json.loads(done.stdout)
        problems = {finding["kind"] for finding in status.get("findings", [])  # 0.4.0 has only warnings
                    if finding["severity"] not in ("notice", "caution")}
        assert done.returncode == 0 or problems == {"other-zone"}, status["warnings"]
        return status["nodes"]

    def address(self, pod):
        return pod_named(f"torc-{pod}")["status"]["podIP"]

    def ask(self, *words, pod=0, **options):
        return script("run", "redis-cli", "-h", self.address(pod), "-p", 7001, "--no-auth-warning",
                      "-a", PASSWORD, *words, **options).strip()

    def tenant_limits(self):
        tenants = json.loads(self.ring("tenant", "list", "--json"))["tenants"]
        return {tenant["name"]: tenant["limit"] for tenant in tenants}

    def back_up(self, job):
        """Runs the CronJob now."""
        kubectl("create", "job", job, "--from=cronjob/torc-backup")
        kubectl("wait", f"job/{job}", "--for=condition=Complete", "--timeout=100s")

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
            nodes = self.members()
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
        print(kubectl("logs", "--selector=app.kubernetes.io/instance=torc", "--prefix", "--tail=40",
                      "--ignore-errors"))
    script("run", "helm", "uninstall", "torc")
    kubectl("delete", "pods", "--all", "--grace-period=1")
    kubectl("delete", "persistentvolumeclaims,events", "--all")


@pytest.fixture
def backups(release):
    """The folder of the claim `backups`."""
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
             "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}
    script("run", "kubectl", "create", "--filename=-", input=json.dumps(claim))
    kubectl("wait", "persistentvolumeclaim/backups", "--for=jsonpath={.status.phase}=Bound", "--timeout=100s")
    volume = kubectl("get", "persistentvolumeclaim", "backups", "--output=jsonpath={.spec.volumeName}")
    return pathlib.Path(kubectl("get", "persistentvolume", volume, "--output=jsonpath={.spec.local.path}"))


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
    assert {node["zone"] for node in release.members()} == {"zone1", "zone2", "zone3"}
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
    release.fill(14500, 10000)  # four nodes hold 13 900 at most; five begin to evict at about 15 300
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
    assert release.ask("DBSIZE") == "14500"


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


def test_the_cronjob_keeps_the_last_backups_and_the_last_one_restores_the_keys(release, backups):
    def has_run_by_the_clock():
        return kubectl("get", "cronjob", "torc-backup", "--output=jsonpath={.status.lastScheduleTime}")

    release.install("backup.enabled=true", "backup.existingClaim=backups", "backup.keep=2",
                    "backup.schedule=0 0 29 2 *")
    release.fill(1, 1)
    release.back_up("first")
    (first,) = backups.iterdir()
    release.back_up("second")
    assert len(list(backups.iterdir())) == 2 and not has_run_by_the_clock()

    release.fill(5000, 10000)
    release.upgrade("backup.schedule=* * * * *")
    eventually(lambda: has_run_by_the_clock() and not first.exists(), "the oldest file is deleted")
    kubectl("delete", "cronjob", "torc-backup", "--cascade=foreground")
    _, last = sorted(backups.glob("*.rdb"))
    assert release.ask("FLUSHALL") == "OK"
    script("run", RING, "-s", f"{release.address(0)}:7001", "--password", PASSWORD,
           "import", last, "--yes")
    assert release.ask("DBSIZE") == "5000"


def test_tenants_are_set_and_changed_by_the_values_and_stay_without_them(release):
    release.install("tenants.sessions.db=1", "tenants.sessions.prefixes={session:}",
                    "tenants.sessions.evict=never", "tenants.sessions.limit=1mb")
    assert release.tenant_limits() == {"sessions": 1 << 20}
    flood = "".join(f"SET session:{number} {'x' * 10000}\n" for number in range(400))
    assert "OOM" in release.ask("-n", 1, input=flood)
    with checking_writers() as end_phase:
        release.upgrade("tenants.sessions.limit=8mb", "tenants.pages.db=2", "tenants.pages.limit=16mb")
        release.wait_for(3)
        assert release.tenant_limits() == {"sessions": 8 << 20, "pages": 16 << 20}
        assert "OOM" not in release.ask("-n", 1, input=flood)
        end_phase("changed tenants")

        # With --reuse-values, Helm would keep the tenants even if they were set to null.
        script("run", "helm", "upgrade", "torc", CHART, "--force-conflicts", "--set", ",".join(BASE_VALUES))
        release.wait_for(3)
        assert "--config" not in str(pod_named("torc-0")["spec"])
        assert release.tenant_limits() == {"sessions": 8 << 20, "pages": 16 << 20}
        end_phase("no tenants in the values")


def test_with_tls_and_users_the_notes_and_backups_work_and_pods_are_removed(release, backups, tmp_path):
    certificate, key = tmp_path / "tls.crt", tmp_path / "tls.key"
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=torc", "-keyout", key,
        "-out", certificate, "-addext", "subjectAltName=DNS:*.torc-nodes.default.svc.cluster.local")
    kubectl("create", "secret", "generic", "certificate", f"--from-file={certificate}", f"--from-file={key}",
            f"--from-file=ca.crt={certificate}")
    kubectl("create", "secret", "generic", "users",
            f"--from-literal=users.acl=user default off\nuser USER on >{PASSWORD} ~* &* +@all\n")
    kubectl("create", "secret", "generic", "login", "--from-literal=username=USER",
            f"--from-literal=password={PASSWORD}")
    release.login = ["--user", "USER", "--password", PASSWORD, "--tls-ca", "/etc/torc/secrets/ca.crt",
                     "--tls-name", "torc-0.torc-nodes.default.svc.cluster.local",
                     "--tls-cert", "/etc/torc/secrets/tls.crt", "--tls-key", "/etc/torc/secrets/tls.key"]
    release.install("replicas=4", "auth.usersSecret=users", "tls.existingSecret=certificate",
                    "tls.clients=required", "backup.enabled=true", "backup.existingClaim=backups",
                    "backup.existingSecret=login")
    assert " ".join(release.login).replace(PASSWORD, "PASSWORD") + " status" in release.notes
    release.scale(3)
    release.wait_for(3)
    eventually(release.is_healthy, "the health pod is ready")
    release.back_up("first")  # its list of addresses still has the pod that is gone
    assert any(backups.glob("*.rdb"))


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
    run("sh", "-c", f"git -C '{ROOT}' archive {LAST_RELEASE} deploy/helm | tar -x -C '{tmp_path}'")
    release.install("image.tag=old", "persist=everysec", chart=tmp_path / "deploy/helm/torc")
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
    """And does what docs/kubernetes.md tells the operator to do."""
    name, machine = pod["metadata"]["name"], pod["spec"]["nodeName"]
    script("lose", machine.removeprefix("node"))
    eventually(lambda: not is_ready(pod_named(name)), "Kubernetes notices")
    kubectl("delete", "node", machine)
    kubectl("delete", "persistentvolumeclaim", f"state-{name}", "--wait=false")
    kubectl("delete", "pod", name, "--force", "--ignore-not-found")
