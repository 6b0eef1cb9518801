"""The life of the packages on a bare Debian that runs systemd. `./dev package --trials` runs this."""

import os
import re
import shutil
import subprocess

import pytest

from debian_folders import ENVIRONMENT, NATIVE, RELEASES, TRIALS, build, child_of, copy_of_bare, run_in
from deployment import commands_in, run
from released import LAST_RELEASE
from torc_cluster import BUILD, ROOT, wait_until

INSTALL = "apt-get install -y --no-install-recommends"
KEYS = 5000
# For the manual's commands. Only the first machine exists, and it is the operator's too.
AS_OPERATOR = """
PATH=/usr/local/bin:$PATH
sudo() { "$@"; }
ssh() {
    if [ "$1" = 127.0.0.1 ]; then shift; eval "$*"; else cat >/dev/null; fi
}
"""
ALIAS = re.search("alias .*", commands_in("production.md", "2. Start the nodes"))[0]


def make_packages(release, root):
    """Into /new, and an older torc-node into /old: on this machine's release, the released program."""
    build(release, "--target", "packages", "--output", root / "new")
    run_in(root, "mkdir /old && dpkg-deb --raw-extract /new/torc-node_*.deb /old/tree")
    tree = root / "old/tree"
    run("sed", "-i", "s/^Version: .*/Version: 0.0.1/", tree / "DEBIAN/control")
    if release == NATIVE:
        run(ROOT / "tools/build_released.sh", limit=1800)
        shutil.copy(ROOT / "build-released" / LAST_RELEASE / "node/torc-node", tree / "usr/bin")
    run("dpkg-deb", "-Znone", "--build", tree, root / "old")


@pytest.fixture(scope="module", params=RELEASES)
def booted(request):
    """Runs a script on the machine, which has no network but its own loopback."""
    root = copy_of_bare(request.param, TRIALS / f"machine-{request.param}")
    make_packages(request.param, root)
    run(ROOT / "tools/make_tarball.sh", BUILD, root / "new")
    shutil.copy(ROOT / "client/examples/quickstart.c", root / "new")
    run_in(root, f"apt-get update && {INSTALL} systemd redis-tools openssl curl && "
                 f"{INSTALL} --download-only /new/*.deb gcc pkgconf")
    with open(TRIALS / "boot.log", "w") as log:
        nspawn = subprocess.Popen(
            ["systemd-nspawn", "--boot", "--directory", root, "--private-network", "--register=no",
             "--keep-unit", "--link-journal=no", "--console=read-only"],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log,
            env=dict(os.environ, SYSTEMD_NSPAWN_UNIFIED_HIERARCHY="1"))
    try:
        init = wait_until(lambda: child_of(nspawn, "systemd"), what=f"the machine boots; see {log.name}")

        def shell(script):
            return run("nsenter", "--all", "--target", init, "sh", "-ec", script, env=ENVIRONMENT).strip()

        wait_until(lambda: shell("systemctl is-active multi-user.target || true") == "active", 60)
        yield shell
    finally:
        nspawn.terminate()
        nspawn.wait(timeout=120)
    shutil.rmtree(root)


@pytest.fixture
def shell(booted, request):
    failures = request.session.testsfailed
    yield booted
    if request.session.testsfailed > failures:
        print(booted("journalctl --lines 60"))
    booted("systemctl stop 'peer-*'; dpkg --purge torc-node torc-tools; "
           "rm -rf /var/lib/torc* /etc/torc /run/systemd/system/torc*")


def service(shell, field):
    return shell(f"systemctl show --value --property {field} torc-node")


def test_install_use_and_purge(shell):
    before = os.times()
    shell(f"{INSTALL} /new/torc-node_*.deb")
    assert shell("redis-cli -p 7001 set hello world") == "OK"
    _, _, user_s, system_s, elapsed_s = (now - then for now, then in zip(os.times(), before))
    print(f"\nfrom apt-get install to the first SET: {elapsed_s:.1f} s, {user_s + system_s:.1f} s of CPU")
    assert (service(shell, "ActiveState"), service(shell, "UnitFileState")) == ("active", "enabled")
    status = shell(f"cat /proc/{service(shell, 'MainPID')}/status")
    assert f"Uid:\t{shell('id -u torc')}\t" in status and "CapBnd:\t0000000000000000" in status
    assert "warning" not in shell("journalctl --unit torc-node")
    assert "io_transport:uring" in shell("redis-cli -p 7001 info server")

    shell(f"{INSTALL} /new/*.deb gcc pkgconf")
    assert "user:9 is 81" in shell("cd /new; cc quickstart.c $(pkg-config --cflags --libs torc); ./a.out")

    identity = shell("redis-cli -p 7001 cluster myid")
    shell("apt-get purge -y torc-node torc-tools libtorc0 libtorc-dev")
    assert shell("find /etc /usr /var -name '*torc*'") == "/var/lib/torc"
    # passwd- and the like are the backups that userdel makes.
    assert shell("grep -rlw --exclude='*-' torc /etc || test $? = 1") == ""
    programs = shell("cat /proc/[0-9]*/comm || true")  # a process may end meanwhile
    assert "systemd" in programs and "torc" not in programs
    shell(f"{INSTALL} /new/torc-node_*.deb")
    assert shell("redis-cli -p 7001 cluster myid") == identity


def test_an_upgrade_loses_no_key(shell):
    def wait_for_three_nodes():
        wanted = {"cluster_size:3", "cluster_ring_changing:0", "cluster_nodes_syncing:0",
                  "cluster_nodes_down:0"}
        for port in (7001, 7002, 7003):
            wait_until(lambda: wanted <= set(shell(f"redis-cli -p {port} cluster info || true").split()), 60)

    def start_peer(port, program, kind):
        shell(f"systemd-run --unit peer-{port} --service-type {kind} {program} --port {port} "
              f"--state-dir /tmp/{port} --join 127.0.0.1:7001")

    shell(f"{INSTALL} /old/*.deb /new/torc-tools_*.deb; echo 'clients-max 77' >>/etc/torc/torc.conf")
    wait_until(lambda: shell("redis-cli -p 7001 exists key || true") == "0")
    shell(f"torc-bench -s 127.0.0.1:7001 --keys {KEYS} --seconds 0")
    pid = service(shell, "MainPID")
    assert "still runs the previous version" in shell(f"{INSTALL} /new/torc-node_*.deb")
    assert service(shell, "MainPID") == pid and int(shell("redis-cli -p 7001 dbsize")) == KEYS

    for port in (7002, 7003):
        start_peer(port, "/old/tree/usr/bin/torc-node", "exec")
    wait_for_three_nodes()
    # From here on only systemd's idea of readiness separates the restarts.
    shell("systemctl restart torc-node")
    for port in (7002, 7003):
        shell(f"systemctl stop peer-{port}")
        start_peer(port, "torc-node", "notify")
    assert service(shell, "MainPID") != pid and int(shell("redis-cli -p 7001 dbsize")) == KEYS
    assert "nothing depends on this node any more" in shell("journalctl --unit torc-node")
    assert shell("redis-cli -p 7001 config get clients-max").endswith("77")


def test_a_crash_restarts_the_node_and_a_wrong_option_does_not(shell):
    shell(f"{INSTALL} /new/torc-node_*.deb")
    shell(f"kill -KILL {int(service(shell, 'MainPID')) or 'none'}")
    wait_until(lambda: (service(shell, "NRestarts"), service(shell, "ActiveState")) == ("1", "active"), 30)
    shell("echo 'memory much' >>/etc/torc/torc.conf; ! systemctl restart torc-node")
    assert service(shell, "ActiveState") == "failed"
    wait_until(lambda: "memory: 'much'" in shell("journalctl --identifier torc-node"))


def test_the_boot_ends_while_the_node_waits_for_its_cluster(shell):
    shell(f"{INSTALL} /new/torc-node_*.deb")
    shell("systemctl stop torc-node multi-user.target; rm -r /var/lib/torc")
    shell("echo 'join 127.0.0.1:7002' >>/etc/torc/torc.conf")
    shell("timeout 60 systemctl start multi-user.target")
    wait_until(lambda: service(shell, "StatusText").startswith("Waiting for the other nodes"))
    assert service(shell, "ActiveState") == "activating"


def test_the_timer_is_off_until_it_is_enabled_and_then_keeps_the_last_backups(shell):
    def backups():
        return shell("cd /var/lib/torc-backup; echo *.rdb").split()

    def edit(unit, text):
        folder = f"/run/systemd/system/{unit}.d"
        shell(f"mkdir -p {folder}; echo '{text}' >{folder}/override.conf; systemctl daemon-reload")

    shell(f"{INSTALL} /new/torc-node_*.deb /new/torc-tools_*.deb")
    state = "systemctl is-enabled torc-backup.timer || true; systemctl is-active torc-backup.timer || true"
    assert shell(state).split() == ["disabled", "inactive"]
    shell(f"torc-bench -s 127.0.0.1:7001 --keys {KEYS} --seconds 0")
    shell("systemctl start torc-backup.service")
    (first,) = backups()
    assert shell(f"stat -c '%U %a' /var/lib/torc-backup/{first}") == "torc 600"

    edit("torc-backup.service", "[Service]\nEnvironment=KEEP=2")
    edit("torc-backup.timer", "[Timer]\nOnCalendar=*:*:0/3\nAccuracySec=100ms")
    shell("systemctl enable --now torc-backup.timer")
    shell(f"{INSTALL} --reinstall /new/torc-node_*.deb")
    assert shell(state).split() == ["enabled", "active"]
    wait_until(lambda: first not in backups(), 30)
    shell("systemctl stop torc-backup.timer")
    wait_until(lambda: shell("systemctl is-active torc-backup.service || true") == "inactive")
    _, last = backups()
    shell("redis-cli -p 7001 flushall")
    shell(f"torc-ring -s 127.0.0.1:7001 import /var/lib/torc-backup/{last} --yes")
    assert int(shell("redis-cli -p 7001 dbsize")) == KEYS

    shell("systemctl start torc-backup.timer; apt-get purge -y torc-node")
    assert "torc" not in shell("systemctl list-timers --all; find /etc/systemd")
    assert len(backups()) == 2 and shell("stat -c %U /var/lib/torc-backup") == "root"


@pytest.fixture(params=["packages", "tarball"])
def installed(shell, request):
    """A machine whose node runs alone, as install.md leaves it."""
    if request.param == "packages":
        shell(f"{INSTALL} /new/torc-node_*.deb /new/torc-tools_*.deb")
        yield
        return
    shell(AS_OPERATOR + "cd /new\n" + commands_in("install.md", "The tarball"))
    yield
    shell("systemctl disable --now torc-node torc-backup.timer")
    shell("find /usr/local -name '*torc*' | xargs rm -rf")


def test_the_manual_takes_the_machine_to_production(shell, installed):
    """The other two nodes run beside it, without their services. test_production.py has three machines."""

    def follow(heading):
        return commands_in("production.md", heading).replace("10.0.0.", "127.0.0.")

    def on_one_machine(heading):
        return ". mycluster/env\n" + follow(heading).replace("127.0.0.2", "127.0.0.1")

    def operate(script):
        return shell(f"{AS_OPERATOR}cd {folder}\n{script}")

    folder = shell("mktemp -d")
    operate(follow("1. Write the files"))
    copy = follow("2. Start the nodes").split(". mycluster/env")[0]
    operate(copy)
    for host in ("127.0.0.2", "127.0.0.3"):
        files = f"{folder}/mycluster/{host}"
        operate(f"sed -i 's|/etc/torc|{files}|' {files}/torc.conf; systemd-run --unit peer-{host} "
                f"torc-node --config {files}/torc.conf --state-dir {files}/state")
    cli = '. mycluster/env; REDISCLI_AUTH=$TORC_PASSWORD redis-cli --tls --cacert "$TORC_TLS_CA"'
    ask = f"{cli} -p 7001"
    whole = {"cluster_size:3", "cluster_ring_changing:0", "cluster_nodes_syncing:0"}
    wait_until(lambda: whole <= set(operate(f"{cli} -p 8001 cluster info || true").split()), 60)
    wait_until(lambda: service(shell, "ActiveState") == "active")
    operate("runuser -u torc -- torc-node --config /etc/torc/torc.conf --check-config")

    assert operate(f"{ask} set hello saved") == "OK"
    pid = service(shell, "MainPID")
    assert "left alone" in operate(copy) and service(shell, "MainPID") == pid

    for _ in range(2):
        operate(on_one_machine("4. Back up every day"))
    assert shell("systemctl is-active torc-backup.timer") == "active"
    hours = shell("systemctl show --property TimersCalendar torc-backup.timer")
    assert re.findall(r"OnCalendar=\S+ (\S+)", hours) == ["15:00:00"]
    assert operate(f"{ask} set hello changed") == "OK"
    assert "dry run" in operate(on_one_machine("5. Check the backups"))

    change = follow("Change torc.conf")
    operate("echo 'clients-max 77' >>mycluster/127.0.0.1/torc.conf")
    operate(change)
    assert operate(f"{ask} config get clients-max").endswith("77")
    assert "127.0.0.1 is up to date" in operate(change)
    assert operate(f"{ask} get hello") == "changed"

    # The check accepts this folder, but the unit keeps the node from writing there.
    shell("install -d -o torc /srv/torc")
    operate("echo 'state-dir /srv/torc' >>mycluster/127.0.0.1/torc.conf")
    assert "stopped at 127.0.0.1" in operate(f"! {change}")
    operate("sed -i '$d' mycluster/127.0.0.1/torc.conf")
    operate(change)
    assert service(shell, "ActiveState") == "active" and operate(f"{ask} get hello") == "changed"

    def state_after_twice(block):
        for _ in range(2):
            operate(f"{ALIAS}\n. mycluster/env\n{block}")
        return service(shell, "ActiveState"), service(shell, "UnitFileState")

    for_a_day = follow("Take a machine away for a day").replace("other=127.0.0.1", "other=127.0.0.2")
    go_away, come_back = re.split(r"(?<=\n\))\n", for_a_day.replace("127.0.0.3", "127.0.0.1"))
    assert state_after_twice(go_away) == ("inactive", "disabled")
    assert state_after_twice(come_back) == ("active", "enabled")
    assert operate(f"{ask} get hello") == "changed"
