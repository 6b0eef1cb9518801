"""The life of the packages on a bare Debian that runs systemd. `./dev package --trials` runs this."""

import os
import shutil
import subprocess

import pytest

from debian_folders import ENVIRONMENT, NATIVE, RELEASES, TRIALS, build, child_of, copy_of_bare, run_in
from deployment import commands_in, run
from torc_cluster import BUILD, ROOT, wait_until

INSTALL = "apt-get install -y --no-install-recommends"
KEYS = 5000
WITH_USR_LOCAL = "PATH=/usr/local/bin:$PATH"


def make_packages(release, root):
    """Into /new, and an older torc-node into /old, whose files are in /old/tree."""
    build(release, "--target", "packages", "--output", root / "new")
    old = root / "old"
    old.mkdir()
    if release == NATIVE:
        released, _ = run(ROOT / "tools/package_released.sh", limit=1800).splitlines()
        run("dpkg-deb", "--extract", shutil.copy(released, old), old / "tree")
        return
    # The released programs need this machine's libraries. So the new package stands in, with a lower version.
    run_in(root, "dpkg-deb --raw-extract /new/torc-node_*.deb /old/tree")
    run("sed", "-i", "s/^Version: .*/Version: 0.0.1/", old / "tree/DEBIAN/control")
    run("dpkg-deb", "-Znone", "--build", old / "tree", old)


@pytest.fixture(scope="module", params=RELEASES)
def booted(request):
    """Runs a script on the machine, which has no network but its own loopback."""
    root = copy_of_bare(request.param, TRIALS / f"machine-{request.param}")
    make_packages(request.param, root)
    run(ROOT / "tools/make_tarball.sh", BUILD, root / "new")
    shutil.copy(ROOT / "client/examples/quickstart.c", root / "new")
    run_in(root, f"apt-get update && {INSTALL} systemd redis-tools openssl curl sudo openssh-server && "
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
    assert "torc-fleet apply" in shell(f"{INSTALL} /new/torc-node_*.deb")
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


@pytest.fixture
def tarball(shell):
    """The machine's node runs alone, as install.md leaves it."""
    shell(f"{WITH_USR_LOCAL}; cd /new\n" + commands_in("install.md", "The tarball"))
    yield
    shell("systemctl disable --now torc-node; find /usr/local -name '*torc*' | xargs rm -rf")


def test_torc_fleet_sets_up_a_machine_that_has_the_tarball(shell, tarball):
    """The machine is the operator's too."""

    def operate(script):
        return shell(f"{WITH_USR_LOCAL}; cd {folder}; {script}")

    folder = shell("mktemp -d")
    shell("ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; cd /root/.ssh; "
          "cp id_ed25519.pub authorized_keys; ssh-keyscan 127.0.0.1 >known_hosts")
    operate("torc-ring init mycluster 127.0.0.1 --memory 256mb; torc-fleet apply mycluster --yes")
    assert "(1 up)" in operate(". mycluster/env; torc-ring status")

    pid = service(shell, "MainPID")
    operate("torc-fleet apply mycluster --yes")
    assert service(shell, "MainPID") == pid
