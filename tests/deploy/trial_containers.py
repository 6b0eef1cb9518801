"""The image and the commands of the compose file as real processes. `./dev package --trials` runs this.

It stands in for a container engine: each process is pid 1 in the image's folder, read-only, as the image's
user, without capabilities, and in a network namespace. Each start has another address."""

import json
import os
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from debian_folders import ENVIRONMENT, child_of, image_folder, sandbox
from deployment import compose_services, dockerfile, run
from netns import Network
from torc_cluster import Raw, wait_until

IMAGE = dict(dockerfile())
UID, GID = map(int, IMAGE["USER"].split(":"))
HEALTH_CHECK = json.loads(IMAGE["HEALTHCHECK"].split("CMD")[1])


class Engine:
    def __init__(self, network, folder, image):
        self.network = network
        self.folder = folder
        self.image = image
        self.outside = network.namespaces[0]  # of clients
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

    def ask(self, name, *words, login):
        with self.outside:
            raw = Raw(7001, host=self.containers[name].address)
        with raw:
            assert not login or raw.command("AUTH", *login) == b"OK"
            return raw.attempt(*words)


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
    with Network(24) as network, image_folder("13") as image:
        engine = Engine(network, tmp_path, image)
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
    assert node.succeeds(["grep", "-q", "BEGIN CERTIFICATE", "/etc/ssl/certs/ca-certificates.crt"])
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
