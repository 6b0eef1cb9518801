"""The commands of the compose file and of the chart as real processes. `./dev package --trials` runs this.

It stands in for a container engine: each process is pid 1 in the image's folder, read-only, as the image's
user, without capabilities, and in a network namespace. Each start has another address."""

import base64
import json
import os
import re
import shutil
import signal
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from debian_folders import ENVIRONMENT, build_stages, child_of, sandbox
from deployment import Chart, compose_services, dockerfile, run
from netns import Network
from torc_cluster import Raw, wait_until

IMAGE = dict(dockerfile())
UID, GID = map(int, IMAGE["USER"].split(":"))
HEALTH_CHECK = json.loads(IMAGE["HEALTHCHECK"].split("CMD")[1])


class Engine:
    def __init__(self, network, folder):
        self.network = network
        self.folder = folder
        self.image = build_stages("13")["image"]
        self.outside = network.namespaces[0]  # of clients and probes
        self.places = iter(range(1, network.count))
        self.containers = {}

    def volume(self, name, target):
        """A new volume is a copy of the image's folder."""
        if not (self.folder / name).exists():
            run("cp", "-a", f"{self.image}{target}", self.folder / name)
        return self.folder / name

    def start(self, name, command, volumes):
        container = self.containers[name] = Container(self, volumes)
        (self.folder / "hosts").write_text(
            "".join(f"{each.address} {host}\n" for host, each in self.containers.items()))
        with open(self.folder / f"{name}.log", "a") as log:
            container.process = subprocess.Popen([*container.prefix, *command], env=ENVIRONMENT,
                                                 stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        return container

    def logs(self):
        return {path.stem: path.read_text() for path in self.folder.glob("*.log")}

    def foundings(self):
        return sum(log.count("founding the cluster") for log in self.logs().values())

    def ask(self, name, *words, login, tls=None):
        with self.outside:
            raw = Raw(7001, host=self.containers[name].address)
        with raw:
            if tls:
                raw.socket = tls.wrap_socket(raw.socket, server_hostname=name)
            assert not login or raw.command("AUTH", *login) == b"OK"
            return raw.command(*words)


class Container:
    def __init__(self, engine, volumes):
        """`volumes`: NAME:TARGET or NAME:TARGET:ro."""
        place = next(engine.places)
        self.address = engine.network.address(place)
        self.process = None
        self.prefix = ["ip", "netns", "exec", engine.network.namespaces[place].name,
                       *sandbox(engine.image, "--ro-bind"), "--as-pid-1", "--chdir", IMAGE["WORKDIR"],
                       "--ro-bind", engine.folder / "hosts", "/etc/hosts",
                       "--ro-bind", engine.folder / "nsswitch.conf", "/etc/nsswitch.conf"]
        for volume in volumes:
            source, target, *read_only = volume.split(":")
            self.prefix += ["--ro-bind" if read_only else "--bind", engine.volume(source, target), target]
        self.prefix += ["setpriv", f"--reuid={UID}", f"--regid={GID}", "--clear-groups", "--inh-caps=-all",
                        "--bounding-set=-all", "--no-new-privs", "--pdeathsig=KILL"]

    def succeeds(self, command):
        assert self.process.poll() is None, "the container has ended"
        return subprocess.run([*self.prefix, *command], env=ENVIRONMENT, capture_output=True, timeout=600,
                              check=False).returncode == 0

    def stop(self, number=signal.SIGTERM):
        os.kill(child_of(self.process, "torc-watcher"), number)
        assert self.process.wait(timeout=90) == 0 or number == signal.SIGKILL


@pytest.fixture
def engine(tmp_path, request):
    failures = request.session.testsfailed
    (tmp_path / "nsswitch.conf").write_text("hosts: files\n")
    with Network(24) as network:
        engine = Engine(network, tmp_path)
        yield engine
        for container in engine.containers.values():
            container.process.kill()
            container.process.wait(timeout=10)
    if request.session.testsfailed > failures:
        for name, log in engine.logs().items():
            print(f"--- {name}\n{log[-2500:]}")


def at_once(action, items):
    with ThreadPoolExecutor(len(items)) as pool:
        list(pool.map(action, items))


def test_the_image_alone_is_healthy_and_refuses_strangers(engine):
    node = engine.start("torc", json.loads(IMAGE["ENTRYPOINT"]), [f"state:{IMAGE['VOLUME']}"])
    wait_until(lambda: node.succeeds(HEALTH_CHECK))
    assert "DENIED" in str(engine.ask("torc", "GET", "key", login=None))
    node.stop()


def test_compose_survives_down_and_up(engine):
    services = compose_services()
    secrets = services.pop("torc-secrets")
    seen = set()
    for ending in (signal.SIGTERM, signal.SIGTERM, signal.SIGKILL, signal.SIGTERM):
        assert engine.start("secrets", secrets["entrypoint"], secrets["volumes"]).process.wait(60) == 0
        login = (engine.folder / "torc-secrets/password").read_text().split()
        nodes = [engine.start(name, each["entrypoint"] + each["command"], each["volumes"])
                 for name, each in services.items()]
        wait_until(lambda: all(node.succeeds(HEALTH_CHECK) for node in nodes), 60, "all nodes are healthy")
        pairs = [f"key:{number // 2}" for number in range(200)]
        assert engine.ask("torc-1", "MSET", *pairs, login=login) == b"OK"
        assert engine.ask("torc-3", "EXISTS", *set(pairs), login=login) == 100
        assert "NOAUTH" in str(engine.ask("torc-2", "GET", "key", login=None))
        seen.add((*login, *(engine.ask(name, "CLUSTER", "MYID", login=login) for name in services)))
        at_once(lambda node: node.stop(ending), nodes)
    assert len(seen) == 1 and engine.foundings() == 1


class Release:
    """Does with the rendered chart what the StatefulSet controller and the kubelets would do."""

    def __init__(self, engine, chart):
        self.engine = engine
        self.chart = chart
        self.pods = range(chart.stateful_set["spec"]["replicas"])
        self.tls = None
        secrets = {each["metadata"]["name"]: {key: base64.b64decode(value).decode()
                                              for key, value in each["data"].items()}
                   for each in chart.all("Secret")} or self.own_secrets()
        (self.login,) = [(each["username"], each["password"]) for each in secrets.values()
                         if "username" in each]
        for path, (name, key) in chart.secret_files().items():
            file = engine.volume("secrets", os.path.dirname(path)) / os.path.basename(path)
            file.write_text(secrets[name][key])
            file.chmod(chart.pod["volumes"][0]["projected"]["defaultMode"])
            os.chown(file, 0, chart.pod["securityContext"]["fsGroup"])

    def own_secrets(self):
        certificate, key = self.engine.folder / "tls.crt", self.engine.folder / "tls.key"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=torc", "-keyout", key,
            "-out", certificate, "-addext", "subjectAltName=DNS:*." + self.chart.host(0).split(".", 1)[1])
        self.tls = ssl.create_default_context(cafile=certificate)
        self.tls.load_cert_chain(certificate, key)
        return {"own": {"secret": os.urandom(32).hex()},
                "users": {"users.acl": "user default off\nuser shop on >sesame ~* &* +@all\n"},
                "login": {"username": "shop", "password": "sesame"},
                "certificate": {"tls.crt": certificate.read_text(), "ca.crt": certificate.read_text(),
                                "tls.key": key.read_text()}}

    def container(self, pod):
        return self.engine.containers[self.chart.host(pod)]

    def ask(self, pod, *words):
        return self.engine.ask(self.chart.host(pod), *words, login=self.login, tls=self.tls)

    def get(self, pod, request, *curl_options):
        """The body, or None."""
        port = self.chart.ports[request["port"]]
        url = f"{request.get('scheme', 'http')}://{self.container(pod).address}:{port}{request['path']}"
        done = subprocess.run(["ip", "netns", "exec", self.engine.outside.name, "curl", "-fsk", "-m", "10",
                               url, *curl_options],
                              env=ENVIRONMENT, capture_output=True, text=True, check=False)
        return done.stdout if done.returncode == 0 else None

    def create(self, *pods):
        mounts = {each["name"]: each["mountPath"] for each in self.chart.container["volumeMounts"]}
        for pod in pods:
            command = json.loads(IMAGE["ENTRYPOINT"]) + self.chart.arguments(pod, f"zone-{pod % 3}")
            self.engine.start(self.chart.host(pod), command,
                              [f"state-{pod}:{mounts['state']}", f"secrets:{mounts['secrets']}:ro"])
        for probe in ("livenessProbe", "readinessProbe"):
            request = self.chart.container[probe]["httpGet"]
            wait_until(lambda: all(self.get(pod, request) for pod in pods), 60, f"{probe} of {pods}")

    def delete(self, pod):
        assert self.container(pod).succeeds(self.chart.container["lifecycle"]["preStop"]["exec"]["command"])
        self.container(pod).stop()


def replace_while_writing(release, pod):
    """Returns how many keys were written through another pod meanwhile. No write may fail."""
    done = threading.Event()

    def write():
        count = 0
        while not done.wait(0.01):
            assert release.ask(release.pods[pod - 1], "SET", f"{pod}:{count}", count) == b"OK"
            count += 1
        return count

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            release.delete(pod)
            release.create(pod)
        finally:
            done.set()
        return writer.result()


@pytest.mark.parametrize("values", ["default", "full"])
def test_the_chart_survives_a_rolling_update_a_lost_volume_and_a_full_stop(engine, values):
    release = Release(engine, Chart(values))
    release.create(*release.pods)
    written = sum(replace_while_writing(release, pod) for pod in reversed(release.pods))
    assert release.ask(0, "DBSIZE") == written > 0

    release.delete(0)
    shutil.rmtree(engine.folder / "state-0")
    release.create(0)
    assert release.ask(0, "DBSIZE") == written

    login = ("--user", ":".join(release.login))
    if release.tls:
        login += ("--cert", engine.folder / "tls.crt", "--key", engine.folder / "tls.key")
    scheme = "https" if release.tls else "http"
    view = release.get(0, {"scheme": scheme, "port": "admin", "path": "/view"}, *login)
    assert {node["zone"] for node in json.loads(view)["nodes"]} == {"zone-0", "zone-1", "zone-2"}
    for monitor in release.chart.all("ServiceMonitor"):
        assert re.search("(?m)^redis_up 1", release.get(0, monitor["spec"]["endpoints"][0], *login))

    at_once(lambda pod: release.container(pod).stop(), release.pods)
    release.create(*release.pods)
    assert release.ask(0, "SET", "key", "value") == b"OK" and engine.foundings() == 1
