"""Machines with a real systemd as process 1, sshd, sudo and Torc's packages, and an operator's shell.

Each machine has its own namespaces, its own cgroup, and an overlay on a Debian that all share. That Debian
and the installed packages stay in build-trials/. It needs root.
"""

import contextlib
import fcntl
import functools
import hashlib
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Sequence

from debian_folders import ENVIRONMENT, LONG_S, NATIVE, TRIALS, child_of, copy_of_bare, run_in
from deployment import DEPLOY, run
from netns import FastNetwork
from ring_tool import RING
from torc_cluster import BUILD, NODE, PATIENCE, ROOT, wait_until

CGROUPS = pathlib.Path("/sys/fs/cgroup")

# dbus is missing, as on a minimal machine.
SYSTEM = ("systemd openssh-server sudo curl iproute2 libev4 libhiredis0.14 libjansson4 libjemalloc2 "
          "libmicrohttpd12 libstemmer0d liburing2 libutf8proc2")
# These would change the kernel that the machines share with us, or only cost time.
MASKED = ("systemd-sysctl.service systemd-modules-load.service systemd-binfmt.service systemd-pstore.service "
          "proc-sys-fs-binfmt_misc.automount sys-kernel-debug.mount sys-kernel-tracing.mount "
          "sys-kernel-config.mount sys-fs-fuse-connections.mount dev-hugepages.mount console-getty.service "
          "getty-static.service systemd-random-seed.service systemd-journald-audit.socket fstrim.timer "
          "apt-daily.timer apt-daily-upgrade.timer dpkg-db-backup.timer e2scrub_reap.service "
          "ldconfig.service")
PREPARE = f"""
apt-get update && apt-get install -y --no-install-recommends {SYSTEM} && apt-get clean
useradd --create-home --password '*' operator1
echo 'operator1 ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/operator
ssh-keygen -q -t ed25519 -N '' -f /operator.key
install -D -m 644 /operator.key.pub /home/operator1/.ssh/authorized_keys
systemctl mask {MASKED}
: >/etc/machine-id
"""

SSH_CONFIG = """
User operator1
IdentityFile {key}
BatchMode yes
KexAlgorithms curve25519-sha256
StrictHostKeyChecking no
UserKnownHostsFile /dev/null
LogLevel ERROR
"""

# It runs as process 1 of new namespaces, in the machine's folder. $1: the layers below its own files.
BOOT = """
mount -t overlay -o "lowerdir=$1,upperdir=files,workdir=work" overlay root
cd root
hostname machine
echo '127.0.0.1 localhost machine' >etc/hosts
echo machine >etc/hostname
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
MOUNT_CGROUPS
mount -t tmpfs -o mode=755 run run
mount -t tmpfs -o mode=755 dev dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir -p dev/pts dev/shm host
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
pivot_root . host
cd /
umount --lazy /host
mount --make-rshared /
exec setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-sys_boot,-syslog,-wake_alarm \\
    env -i container=unshare /lib/systemd/systemd --log-target=journal
"""
# With cgroup v1, systemd mounts the other hierarchies itself.
CGROUP_V1 = """
mount -t tmpfs cgroup sys/fs/cgroup
mkdir sys/fs/cgroup/systemd
mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd
"""
CGROUP_V2 = "mount -t cgroup2 cgroup2 sys/fs/cgroup"


@contextlib.contextmanager
def made_once(folder: pathlib.Path) -> Iterator[pathlib.Path | None]:
    """Yields where to make the folder, or None if it is there. Tests that run side by side take turns."""
    TRIALS.mkdir(exist_ok=True)
    with open(TRIALS / f"{folder.name.split('-')[0]}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if folder.exists():
            yield None
            return
        partial = folder.with_suffix(".partial")
        shutil.rmtree(partial, ignore_errors=True)
        yield partial
        partial.rename(folder)


def digest_of(*contents: bytes) -> str:
    return hashlib.sha256(b"".join(contents)).hexdigest()[:12]


@functools.cache
def debian() -> pathlib.Path:
    folder = TRIALS / f"system-{digest_of(PREPARE.encode())}"
    with made_once(folder) as partial:
        if partial:
            run_in(copy_of_bare(NATIVE, partial), "set -e" + PREPARE)
    return folder


@functools.cache
def new_packages() -> tuple[pathlib.Path, ...]:
    """torc-node and torc-tools, of the build folder."""
    sources = [NODE, RING, *DEPLOY.glob("torc*"), *(DEPLOY / "debian").glob("torc-*")]
    folder = TRIALS / f"packages-{digest_of(*(path.read_bytes() for path in sorted(sources)))}"
    with made_once(folder) as partial:
        if partial:
            for outdated in TRIALS.glob("packages-*"):
                shutil.rmtree(outdated)
            run(ROOT / "tools/make_packages.sh", BUILD, partial, limit=LONG_S,
                env=dict(os.environ, DEB_BUILD_OPTIONS="noautodbgsym"))
    return tuple(sorted(folder.glob("torc-*.deb")))


@functools.cache
def layer_with(packages: Sequence[pathlib.Path]) -> pathlib.Path:
    """What dpkg adds to the shared Debian."""
    name = digest_of(debian().name.encode(), *(path.read_bytes() for path in packages))
    folder = TRIALS / f"installed-{name}"
    with made_once(folder) as partial, tempfile.TemporaryDirectory(dir=TRIALS) as scratch:
        if partial:
            partial.mkdir()
            run("unshare", "--mount", "sh", "-ec", """
                mkdir root work
                mount -t overlay -o "lowerdir=$1,upperdir=$2,workdir=work" overlay root
                shift 2
                mount -t tmpfs tmp root/tmp
                mount --bind /dev root/dev
                cp "$@" root/tmp
                chroot root sh -c 'dpkg --install /tmp/*.deb'""",
                "-", debian(), partial, *packages, cwd=scratch, env=ENVIRONMENT)
    return folder


def own_cgroups() -> list[pathlib.Path]:
    """The folders of this process's cgroups. A machine needs one of its own below each, or its systemd would
    share that hierarchy with the others. systemd does not use the cpuset of cgroup v1."""
    folders = []
    for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        hierarchy = CGROUPS / (controllers.removeprefix("name=") or ("" if has_cgroup_v2() else "unified"))
        if controllers != "cpuset" and hierarchy.exists():
            folders.append(hierarchy / path.lstrip("/"))
    return folders


def has_cgroup_v2() -> bool:
    return (CGROUPS / "cgroup.controllers").exists()


def place_of(host: str) -> int:
    return int(host.rsplit(".", 1)[1]) - 1


class Machine:
    def __init__(self, folder: pathlib.Path, layer: pathlib.Path) -> None:
        self.folder = folder
        self.layers = f"{layer}:{debian()}"
        self.process: subprocess.Popen[bytes] | None = None
        self.init = 0  # the pid of its systemd
        self.cgroups = [parent / f"torc-test-{os.getpid()}-{folder.name}" for parent in own_cgroups()]
        for name in ("files", "work", "root"):
            (folder / name).mkdir(parents=True)

    def power_on(self, namespace: str) -> None:
        for cgroup in self.cgroups:
            cgroup.mkdir()
        enter = "".join(f"echo $$ >{cgroup}/cgroup.procs; " for cgroup in self.cgroups)
        boot = BOOT.replace("MOUNT_CGROUPS", CGROUP_V2 if has_cgroup_v2() else CGROUP_V1)
        with open(self.folder / "boot.log", "ab") as log:
            self.process = subprocess.Popen(
                ["sh", "-ec", enter + 'exec "$@"', "-", "nsenter", f"--net=/run/netns/{namespace}", "unshare",
                 "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child",
                 "sh", "-ec", boot, "-", self.layers],
                cwd=self.folder, env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True)

    def await_boot(self) -> None:
        def has_systemd() -> int | None:
            assert self.process is not None
            assert self.process.poll() is None, (self.folder / "boot.log").read_text()
            return child_of(self.process, "systemd")

        self.init = wait_until(has_systemd, 60)
        wait_until(lambda: self.run("systemctl is-active multi-user.target || true") == "active", 60)

    def power_off(self) -> None:
        """The kernel ends all its processes with the first."""
        if self.process is not None:
            os.kill(self.init or self.process.pid, signal.SIGKILL)
            self.process.wait(timeout=60 * PATIENCE)
            self.process, self.init = None, 0
            for cgroup in self.cgroups:
                wait_until(lambda cgroup=cgroup: remove_cgroup(cgroup), 30)

    def run(self, script: str) -> str:
        """As root, without ssh."""
        return run("nsenter", "--all", "--target", self.init, "sh", "-ec", script, env=ENVIRONMENT).strip()

    def path(self, name: str) -> pathlib.Path:
        return pathlib.Path(f"/proc/{self.init}/root{name}")

    def unit(self, field: str) -> str:
        return self.run(f"systemctl show --value --property {field} torc-node")


def remove_cgroup(cgroup: pathlib.Path) -> bool:
    with contextlib.suppress(OSError):  # while it still has processes
        for folder, _, _ in os.walk(cgroup, topdown=False):
            os.rmdir(folder)
    return not cgroup.exists()


class Machines:
    """The operator's machine is the last one of the network. Her shell starts in `folder`."""

    def __init__(self, network: FastNetwork, folder: pathlib.Path, disks: pathlib.Path,
                 packages: Sequence[pathlib.Path]) -> None:
        self.network = network
        self.folder = folder
        self.disks = disks
        self.layer = layer_with(packages)
        self.operator = network.namespaces[network.count - 1]
        self.by_host: dict[str, Machine] = {}
        self.hosts: list[str] = []
        programs = folder / "bin"
        programs.mkdir()
        for program in (NODE, RING, DEPLOY / "torc-fleet"):
            (programs / program.name).symlink_to(program)
        (folder / "ssh_config").write_text(SSH_CONFIG.format(key=debian() / "operator.key"))
        (programs / "ssh").write_text(f'#!/bin/sh\nexec /usr/bin/ssh -F {folder}/ssh_config "$@"\n')
        (programs / "ssh").chmod(0o755)

    def __getitem__(self, host: str) -> Machine:
        return self.by_host[host]

    def install(self, count: int = 1) -> str:
        """Leaves the next machines as the package does: each node runs alone. Returns their addresses."""
        hosts = [self.network.address(len(self.by_host) + number) for number in range(count)]
        self.hosts += hosts
        self.install_at(*hosts)
        return " ".join(hosts)

    def install_at(self, *hosts: str) -> None:
        for host in hosts:
            self.by_host[host] = Machine(pathlib.Path(tempfile.mkdtemp(dir=self.disks)), self.layer)
        self.power_on(*hosts)
        for host in hosts:
            wait_until(lambda host=host: self[host].unit("ActiveState") == "active", 60)

    def reinstall(self, host: str) -> None:
        """The machine loses all its files."""
        self.power_off(host)
        self.install_at(host)

    def power_off(self, host: str) -> None:
        """Nothing leaves the machine any more, so nobody is told."""
        self.network.isolate(place_of(host))
        self[host].power_off()

    def power_on(self, *hosts: str) -> None:
        self.network.heal()
        for host in hosts:
            self[host].power_on(self.network.namespaces[place_of(host)].name)
        for host in hosts:
            self[host].await_boot()

    def change_address(self, old: str, new: str) -> None:
        """Of a machine that is off."""
        self.by_host[new] = self.by_host.pop(old)
        self.hosts[self.hosts.index(old)] = new

    def cut_off(self, *hosts: str) -> None:
        """From all other machines, but not from the operator."""
        for host in hosts:
            self.network.cut([place_of(host)], [place_of(other) for other in self.hosts if other != host])

    def runs(self, host: str) -> bool:
        return self[host].init != 0 and self[host].unit("MainPID") != "0"

    def start(self, script: str, stdin: int = subprocess.DEVNULL) -> subprocess.Popen[str]:
        """Runs commands in a new shell of the operator, in a process group of their own."""
        environment = dict(os.environ, PATH=f"{self.folder}/bin:{os.environ['PATH']}")
        shell = ["bash", "-O", "expand_aliases", "-o", "pipefail", "-ec", script]
        return subprocess.Popen(["nsenter", f"--net=/run/netns/{self.operator.name}", *shell],
                                cwd=self.folder, env=environment, stdin=stdin, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True, start_new_session=True)

    def attempt(self, script: str, stdin: int = subprocess.DEVNULL) -> subprocess.CompletedProcess[str]:
        with self.start(script, stdin) as process:
            try:
                said, _ = process.communicate(timeout=180 * PATIENCE)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                raise AssertionError(f"{script}\ndoes not end:\n{process.communicate()[0]}") from None
        if "torc-fleet" in script:
            print(f"$ {script.splitlines()[-1].strip()}\n{said}")  # pytest shows it after a failure
        return subprocess.CompletedProcess(script, process.returncode, said)

    def run(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def close(self) -> None:
        with contextlib.ExitStack() as closing:
            for machine in self.by_host.values():
                closing.callback(machine.power_off)
            for host, machine in self.by_host.items():
                if machine.init != 0:
                    print(f"== {host}\n" + machine.run("journalctl -t torc-node -n 30 -o cat"))


@contextlib.contextmanager
def machines(count: int, folder: pathlib.Path, packages: Sequence[pathlib.Path] = ()) -> Iterator[Machines]:
    """Room for `count` machines, of which none is installed yet. They get `packages`, or the new ones."""
    packages = tuple(packages) or new_packages()
    # In a container, the temporary folder is itself an overlay, and cannot hold another one.
    with FastNetwork(count + 1) as network, tempfile.TemporaryDirectory(dir=TRIALS) as disks, \
            contextlib.closing(Machines(network, folder, pathlib.Path(disks), packages)) as made:
        yield made
