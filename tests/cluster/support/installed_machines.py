"""Machines on which Torc is installed, and an operator's shell that reaches them.

Each machine has a network namespace, and its own /etc, /var/lib and /usr/local/bin. Scripts stand in for ssh,
sudo, runuser, systemctl and journalctl. Services run as the user torc, with the commands of the package's
units.
"""

import contextlib
import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
from collections.abc import Iterator

from netns import FastNetwork
from ring_tool import RING
from torc_cluster import NODE, PATIENCE, ROOT, wait_until

DEPLOY = ROOT / "deploy"
TORC_ID = 977  # of the user and the group

SSH = """
machine=$MACHINES/$1
if [ ! -d "$machine" ] || [ -e "$machine/off" ]; then
    echo "ssh: connect to host $1 port 22: No route to host" >&2
    exit 255
fi
shift
exec ip netns exec "$(cat "$machine/namespace")" unshare --mount sh -ec '
    mount --bind "$0/../bin" /usr/local/bin
    mount --bind "$0/lib" /var/lib
    mount --bind "$0/etc" /etc
    cd /
    exec env -i PATH=/usr/local/bin:/usr/bin:/bin sh -c "$1"' "$machine" "$*"
"""

RUNUSER = """
[ "$1 $2 $3" = '-u torc --' ]
shift 3
exec setpriv --reuid torc --regid torc --clear-groups "$@"
"""

JOURNALCTL = """
[ "$*" = '-t torc-node -n 5 -o cat' ]
tail -n 5 /var/lib/log
"""

# A node holds the lock of /var/lib/running for as long as it runs.
SYSTEMCTL = """
as_torc='runuser -u torc --'
runs() { ! flock -n /var/lib/running true; }
is_ready() { curl -sf -o /dev/null http://127.0.0.1:9001/readyz; }
stop() {
    touch /var/lib/stopped
    ! runs || kill "$(cat /var/lib/pid)"
    flock /var/lib/running true
}
start() {
    rm -f /var/lib/stopped
    ! runs || return 0
    exec 9>/var/lib/running
    flock 9
    (cd /var/lib/torc; exec setsid $as_torc NODE_COMMAND) >>/var/lib/log 2>&1 </dev/null &
    echo $! >/var/lib/pid
    exec 9>&-
}
state() {
    if runs; then is_ready && echo active || echo activating
    elif [ -e /var/lib/stopped ]; then echo inactive
    else echo failed; fi
}
await() { until is_ready; do runs; sleep 0.1; done; }
case $* in
'stop torc-node') stop ;;
'reset-failed torc-node') touch /var/lib/stopped ;;
'start --no-block torc-node') start ;;
'start torc-node') start; await ;;
'restart --no-block torc-node') stop; start ;;  # in the loop that 0.7.0 prints
'restart torc-node') stop; start; await ;;
'disable --now torc-node' | 'disable --now torc-node torc-backup.timer') touch /var/lib/disabled; stop ;;
'enable --now torc-node') rm -f /var/lib/disabled; start; await ;;
'-q is-active torc-node') is_ready ;;
'-q is-failed torc-node') [ "$(state)" = failed ] ;;
'show --value --property ActiveState torc-node') state ;;
'start torc-backup.service')
    export BACKUP_ENVIRONMENT
    . BACKUP_FILE
    $as_torc BACKUP_COMMAND ;;
'enable --now torc-backup.timer' | daemon-reload) ;;
*) exit 1 ;;
esac
"""


def write_script(path: pathlib.Path, text: str) -> None:
    path.write_text("#!/bin/sh -e\n" + text)
    path.chmod(0o755)


def place_of(host: str) -> int:
    return int(host.rsplit(".", 1)[1]) - 1


def setting(unit: str, name: str) -> str:
    value = " ".join(re.findall(rf"^{name}=-?(.*)", (DEPLOY / "debian" / unit).read_text(), re.MULTILINE))
    return re.sub(r"^/usr/\S*/", "", value)  # the programs are found by PATH


class Machines:
    """The operator's machine is the last one of the network."""

    def __init__(self, network: FastNetwork, folder: pathlib.Path) -> None:
        self.network = network
        self.folder = folder
        self.operator = network.namespaces[network.count - 1]
        self.hosts: list[str] = []
        self.installed_count = 0
        programs = folder / "bin"
        programs.mkdir()
        for program in (NODE, RING, DEPLOY / "torc-backup"):
            shutil.copy(program, programs)
        backup = "torc-node.torc-backup.service"
        write_script(programs / "ssh", SSH)
        write_script(programs / "sudo", 'exec "$@"\n')
        write_script(programs / "runuser", RUNUSER)
        write_script(programs / "journalctl", JOURNALCTL)
        write_script(programs / "systemctl", SYSTEMCTL
                     .replace("NODE_COMMAND", setting("torc-node.service", "ExecStart"))
                     .replace("BACKUP_ENVIRONMENT", setting(backup, "Environment"))
                     .replace("BACKUP_FILE", setting(backup, "EnvironmentFile"))
                     .replace("BACKUP_COMMAND", setting(backup, "ExecStart")))

    def install(self) -> str:
        """Leaves the next machine as the package does: its node runs alone. Returns the machine's address."""
        host = self.network.address(self.installed_count)
        self.installed_count += 1
        self.hosts.append(host)
        self.install_at(host)
        return host

    def install_at(self, host: str) -> None:
        root = self.folder / host
        for name in ("etc/torc", "lib/torc", "lib/torc-backup"):
            (root / name).mkdir(parents=True)
        (root / "namespace").write_text(self.network.namespaces[place_of(host)].name)
        (root / "etc/passwd").write_text(f"root:x:0:0::/:/bin/sh\ntorc:x:{TORC_ID}:{TORC_ID}::/:/bin/false\n")
        (root / "etc/group").write_text(f"root:x:0:\ntorc:x:{TORC_ID}:\n")
        shutil.copy(DEPLOY / "torc.conf", root / "etc/torc")
        for name in ("lib/torc", "lib/torc-backup"):
            os.chown(root / name, TORC_ID, TORC_ID)
        self.run(f"ssh {host} systemctl start --no-block torc-node")
        probe = f"ssh {host} torc-ring -s 127.0.0.1:7001 slots k"
        wait_until(lambda: self.attempt(probe).returncode == 0, 30)

    def reinstall(self, host: str) -> None:
        """The machine loses all its files."""
        self.power_off(host)
        shutil.rmtree(self.folder / host)
        self.network.heal()
        self.install_at(host)

    def pid(self, host: str) -> int:
        """Of the node that was started last."""
        return int((self.folder / host / "lib/pid").read_text())

    def power_off(self, host: str) -> None:
        """Nothing leaves the machine any more, so nobody is told."""
        place = place_of(host)
        self.network.isolate(place)
        for pid in self.run(f"ip netns pids {self.network.namespaces[place].name}").split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)
        self.run(f"flock {host}/lib/running true")
        (self.folder / host / "off").touch()

    def power_on(self, host: str) -> None:
        (self.folder / host / "off").unlink()
        self.network.heal()
        if not (self.folder / host / "lib/disabled").exists():
            self.run(f"ssh {host} systemctl start --no-block torc-node")

    def change_address(self, old: str, new: str) -> None:
        """Of a machine that is off."""
        (self.folder / old).rename(self.folder / new)
        (self.folder / new / "namespace").write_text(self.network.namespaces[place_of(new)].name)
        self.hosts[self.hosts.index(old)] = new

    def runs(self, host: str) -> bool:
        return self.attempt(f"flock -n {host}/lib/running true").returncode != 0

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs commands in a new shell of the operator."""
        environment = dict(os.environ, MACHINES=str(self.folder),
                           PATH=f"{self.folder}/bin:{os.environ['PATH']}")
        shell = shlex.split("bash -O expand_aliases -o pipefail -ec")
        return subprocess.run(["ip", "netns", "exec", self.operator.name, *shell, script], cwd=self.folder,
                              env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=120 * PATIENCE, check=False)

    def run(self, script: str) -> str:
        done = self.attempt(script)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def close(self) -> None:
        for path in self.folder.glob("*/lib/pid"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(path.read_text()), signal.SIGKILL)
            print(path.with_name("log").read_text()[-5000:])  # pytest shows it after a failure
        shutil.rmtree(self.folder / "bin")


@contextlib.contextmanager
def machines(count: int, folder: pathlib.Path) -> Iterator[Machines]:
    """Room for `count` machines, of which none is installed yet."""
    with FastNetwork(count + 1) as network, contextlib.closing(Machines(network, folder)) as made:
        yield made
