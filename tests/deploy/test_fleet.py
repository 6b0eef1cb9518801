"""torc-fleet on machines with a real systemd. Each verb runs dry, interrupted and twice, under load."""

import contextlib
import os
import pty
import re
import shutil
import socket

import pytest

from deployment import run
from machines import new_packages, place_of
from operators import (APPLY, INIT, KEYS, LOOK, SHELL, blocks_of, commands_of, empty_site, running_site,
                       start, with_options)
from torc_cluster import ROOT, Raw, wait_until

pytestmark = pytest.mark.failover

CHANGE, = commands_of("Change torc.conf")
AWAY, BACK = commands_of("Take a machine away for a day", "machines.md")
RETIRE, = commands_of("Retire a machine", "machines.md")
DRAIN_THREE, = commands_of("Replace all machines", "machines.md")
NEW_ADDRESS, = commands_of("Change a machine's address", "machines.md")
ROTATE, = commands_of("Rotate the secret", "machines.md")
UPGRADE, = blocks_of("upgrade.md", "Upgrade a cluster")[:1]
IMPATIENT = with_options(APPLY, "--timeout 3")


def restarted(said):
    return re.findall(r"^(\S+): restarting", said, re.MULTILINE)


def answering(site, script, answer):
    """Runs the script at a terminal."""
    ours, theirs = pty.openpty()
    with open(ours, "w") as keyboard, open(theirs) as terminal:
        print(answer, file=keyboard, flush=True)
        return site.machines.attempt(script, terminal.fileno())


@contextlib.contextmanager
def taken(site, port, *hosts):
    """The check of a file cannot know that another program has the port."""
    with contextlib.ExitStack() as servers:
        for host in hosts:
            with site.machines.network.namespaces[place_of(host)]:
                servers.enter_context(socket.create_server(("", port)))
        yield


# ---------------------------------------------------------------------------------- the first day


def test_a_first_day_with_mistakes(tmp_path):
    with empty_site(tmp_path, 4) as site:
        made, (first, second, third) = site.machines, site.hosts
        made.run(INIT.replace(third, "10.77.0.4"))
        with site.unchanged():
            assert "stopped at 10.77.0.4" in site.refusal(APPLY)
        made.run("rm -r mycluster\n" + INIT)
        assert site.dry_run(APPLY).count("set up") == 3

        site.interrupt(APPLY, f"{first}: setting up")
        site.edit("$a memroy 1gb", second)
        said = site.refusal(APPLY)
        assert "memroy" in said and f"stopped at {second}" in said
        site.edit("/memroy/d")
        with taken(site, 26379, second):
            for _ in range(2):
                said = site.refusal(APPLY)
                assert "port 26379" in said and f"stopped at {second}: its node has exited" in said
        made.run(APPLY)
        site.wait_well()
        site.fill()
        assert site.twice(APPLY)[0].count("is up to date") == 3


def test_a_node_that_has_keys_is_set_up_after_a_question(tmp_path):
    with empty_site(tmp_path, 2, 2) as site:
        made, (first, second) = site.machines, site.hosts
        with made.network.namespaces[place_of(second)]:
            lone = Raw(7001)
        with lone:
            lone.command("MSET", "a", "1", "b", "2")
            lone.command("SELECT", "1")
            lone.command("SET", "c", "3")
        made.run(f"torc-ring init mycluster {first} {second} --memory 1gb")
        with site.unchanged():
            said = site.refusal(APPLY, 5)
            assert answering(site, APPLY, "n").returncode == 5
        assert re.findall(r"(\d+) keys will be lost", said) == ["3"] and f"Set up {second}" in said

        curl = made[second].path("/usr/local/bin/curl")
        curl.write_text('#!/bin/sh\ncase "$*" in */metrics) exit 28 ;; esac\nexec /usr/bin/curl "$@"\n')
        curl.chmod(0o755)
        with site.unchanged():
            assert "uncounted keys will be lost" in site.refusal(APPLY, 5)
        curl.unlink()

        assert answering(site, APPLY, "y").returncode == 0
        site.wait_well()


def test_nodes_that_wait_for_a_wrong_seed_are_restarted(tmp_path):
    with empty_site(tmp_path, 4) as site:
        site.machines.run(INIT)
        site.edit("/^join/s/$/,10.77.0.4:7001/")
        assert "until its node serves" in site.refusal(with_options(APPLY, "--timeout 8"))
        site.edit("s/,10.77.0.4:7001//")
        site.machines.run(APPLY)
        site.wait_well()


def test_a_folder_that_does_not_fit_changes_nothing(tmp_path):
    with running_site(tmp_path) as site:
        made = site.machines
        made.run(INIT.replace("mycluster", "other") + "cp -a mycluster outdated\n" + ROTATE)
        made.run("sed -i '$a clients-max 77' {other,outdated}/*/torc.conf")
        with site.unchanged():
            assert "another certificate authority" in site.refusal("torc-fleet apply other")
            assert "another certificate authority" in site.refusal("torc-fleet secret other")
            assert "another certificate authority" in site.refusal(AWAY.replace("mycluster", "other"))
            assert "another secret" in site.refusal("torc-fleet apply outdated")
            assert "another secret" in site.refusal(f"torc-fleet retire outdated {site.hosts[0]} --yes")

        site.edit("$a announce renamed.invalid", site.hosts[0])
        with site.unchanged():
            assert "serves, but the cluster has no node" in site.refusal(with_options(RETIRE, "--yes"))
        site.edit("$d", site.hosts[0])

        # Only torc.conf is brought to a member: a changed users.acl would replace all users at the restart.
        site.ask("ACL", "SETUSER", "made-by-command")
        made.run(f"for name in users.acl backup.password; do echo >>mycluster/{site.hosts[0]}/$name; done")
        made.run("cp -a mycluster before; sleep 1; torc-ring init mycluster --renew\n" + APPLY)
        with site.unchanged():  # this folder's certificates are older
            assert made.run("torc-fleet apply before").count("is up to date") == 3
        site.edit("$a clients-max 77", site.hosts[0])
        assert restarted(made.run(APPLY)) == site.hosts[:1]
        assert b"made-by-command" in site.ask("ACL", "USERS")

        made[site.hosts[1]].run("mv /etc/torc/secret /root")
        with site.unchanged():
            assert "may serve in a cluster" in site.refusal(APPLY)
        made[site.hosts[2]].run("systemctl stop torc-node")
        with site.unchanged():
            assert "may serve in a cluster" in site.refusal(APPLY)
        site.assert_only_the_keys()


# ---------------------------------------------------------------------------------- changes of torc.conf


def test_a_change_reaches_each_node_once(tmp_path):
    with running_site(tmp_path) as site, site.under_load():
        first, second, third = site.hosts
        # As sudo warns on a machine that cannot resolve its own name.
        site.machines[first].run("echo 'echo a warning >&2' >/home/operator1/.ssh/rc")
        site.edit("$a clients-max 77")
        assert site.dry_run(CHANGE).count("restart its node") == 3
        site.interrupt(CHANGE, f"{second}: waiting for its node to start|{second}: restarting")
        said, again = site.twice(CHANGE)
        assert first not in restarted(said) and again.count("is up to date") == 3
        assert [site.option("clients-max", host) for host in site.hosts] == ["77"] * 3

        # The files are equal, but the node has not read its own.
        site.edit("s/clients-max 77/clients-max 78/", third)
        site.machines[third].run("sed -i 's/clients-max 77/clients-max 78/' /etc/torc/torc.conf")
        assert restarted(site.twice(CHANGE)[0]) == [third] and site.option("clients-max", third) == "78"

        runs = site.runs()
        site.edit(f"s/^join .*/join {third}:7001,{first}:7001/")
        site.twice(CHANGE)
        assert site.runs() == runs and f"\njoin {third}:7001," in site.config_on(second)

        site.edit(f"s/^bind .*/bind {second}/; $a http-port 9100", second)
        assert restarted(site.twice(CHANGE)[0]) == [second]
        site.edit("s/^bind .*/bind [::]/; s/^port 0/port 6379/", second)
        assert restarted(site.machines.run(CHANGE)) == [second]


def test_a_change_ends_at_the_first_failure(tmp_path):
    with running_site(tmp_path, 4, 4, "replace-after 1") as site:
        made, first, last = site.machines, site.hosts[0], site.hosts[-1]
        site.edit("$a clients-max 77")
        for line, said in (("memroy 1gb", "memroy"), ("state-dir /srv/torc", "/srv/torc")):
            made[last].run("install -d -o torc /srv/torc")  # the service may not write there
            site.edit(f"$a {line}", last)
            with site.unchanged():
                assert said in site.refusal(CHANGE)
            site.edit("$d", last)

        # Once the others have replaced the first node, /safe-to-stop no longer protects the second.
        site.edit("$a memcached-port 11211")
        runs = site.runs()
        with taken(site, 11211, *site.hosts):
            for _ in range(2):
                wait_until(lambda: site.is_safe(last), 60)
                assert f"stopped at {first}" in site.refusal(CHANGE) and site.runs()[1:] == runs[1:]
        site.twice(CHANGE)
        site.wait_well()
        site.assert_only_the_keys()

        site.edit("$d")
        made.power_off(last)
        with site.unchanged():
            assert f"stopped at {last}" in site.refusal(CHANGE)


def test_the_check_knows_the_limit_of_the_service(tmp_path):
    with running_site(tmp_path) as site:
        host = site.hosts[1]
        site.machines[host].run("systemctl set-property torc-node MemoryMax=320M")
        site.edit("s/^memory .*/memory 400mb/", host)
        said = site.machines.run(CHANGE)
        assert said.index("limit of 320 MiB") < said.index("restarting")
        site.edit("s/^memory .*/memory 200mb/", host)
        assert "warning" not in site.dry_run(CHANGE)


@pytest.mark.parametrize("loses_state", [False, True])
def test_a_machine_with_the_file_of_the_package_is_repaired_first(tmp_path, loses_state):
    with running_site(tmp_path) as site, site.under_load():
        first, second, third = site.hosts
        site.machines[third].run("systemctl stop torc-node; cp /usr/share/torc/torc.conf /etc/torc")
        if loses_state:
            site.machines[third].run("rm -r /var/lib/torc")
        site.machines[third].run("systemctl start --no-block torc-node")
        wait_until(lambda: "7001" in site.machines[third].run("ss -Hlnt"), 30)
        site.edit("$a clients-max 77", first)
        assert restarted(site.twice(CHANGE)[0]) == [third, first]
        site.wait_well()


def test_a_node_that_runs_but_does_not_serve_is_repaired(tmp_path):
    with running_site(tmp_path, line="eviction none") as site:
        first, second, third = site.hosts
        with site.connect(first, "app") as raw:
            for number in range(1500):
                raw.command("SET", f"large:{number}", os.urandom(100_000))
        site.key_count += 1500
        site.edit("s/^memory .*/memory 64mb/", second)
        assert f"stopped at {second}" in site.refusal(with_options(CHANGE, "--timeout 10"))
        wait_until(lambda: "--memory" in site.machines.attempt(LOOK).stdout, 60)
        site.edit("$a clients-max 77", first)
        with site.unchanged():
            assert f"stopped at {second}" in site.refusal(IMPATIENT)

        site.edit("s/^memory .*/memory 2gb/")
        assert restarted(site.twice(CHANGE)[0]) == [second, first, third]
        site.wait_well()
        site.assert_only_the_keys()


def test_a_node_that_does_not_serve_is_not_restarted_while_it_is_needed(tmp_path):
    with running_site(tmp_path, 5, 5) as site:
        made, fourth = site.machines, site.hosts[3]
        site.edit("$a clients-max 77", fourth)

        def look():
            health = made[site.hosts[0]].run("curl -s http://127.0.0.1:9001/cluster-health")
            return int(site.cluster_info()["cluster_nodes_down"]), health == "all slots are served"

        # First another node is down too. Then the node is the only one, but has the only copies.
        for copies, hosts, are_all_served in ((3, site.hosts[3:], True), (1, [fourth], False)):
            site.shell(f"torc-ring copies {copies} --watch --yes")
            made.cut_off(*hosts)
            wait_until(lambda wanted=(len(hosts), are_all_served): look() == wanted, 60)
            with site.unchanged():
                assert f"stopped at {fourth} after waiting 3 s until a restart" in site.refusal(IMPATIENT)
            made.network.heal()
            site.wait_well()
            site.assert_only_the_keys()

        made.cut_off(*site.hosts)
        wait_until(lambda: not any(site.is_safe(host) for host in site.hosts), 60)
        with site.unchanged():
            assert "no node serves" in site.refusal(IMPATIENT)


def test_a_restart_waits_for_the_search_indexes(tmp_path):
    """The operator's redis-cli reports slots that wait, for as long as the test wants."""
    with running_site(tmp_path) as site:
        site.ask("FT.CREATE", "words", "SCHEMA", "text", "TEXT")
        site.edit("$a clients-max 77", site.hosts[0])
        wrapper = site.machines.folder / "bin/redis-cli"
        wrapper.write_text(f"#!/bin/bash -e\nset -o pipefail\n{shutil.which('redis-cli')} \"$@\" |"
                           "sed 's/^search_pending_slots:0/search_pending_slots:9/'\n")
        wrapper.chmod(0o755)
        with site.unchanged():
            assert f"{site.hosts[2]} builds its search indexes" in site.refusal(IMPATIENT)
        wrapper.unlink()
        assert restarted(site.machines.run(APPLY)) == site.hosts[:1]


def test_the_only_node_restarts_after_a_question(tmp_path):
    with empty_site(tmp_path, 1, 1) as site:
        site.machines.run(f"torc-ring init mycluster {site.hosts[0]} --memory 1gb\n" + APPLY)
        site.fill()
        site.edit("$a clients-max 77")
        with site.unchanged():
            assert f"{len(KEYS)} keys will be lost" in site.refusal(APPLY, 5)
        site.ask("CONFIG", "SET", "persist", "always")
        done = answering(site, APPLY, "y")
        assert done.returncode == 0 and "lost" not in done.stdout and site.option("clients-max") == "77"
        site.assert_only_the_keys()


def test_the_node_whose_disk_is_the_reason_is_restarted(tmp_path):
    ask, restart = blocks_of("runbook.md", "Restart the node whose disk is the reason")
    with running_site(tmp_path, line="persist everysec") as site:
        third = site.hosts[2]
        pid = site.machines[third].unit("MainPID")
        site.machines[third].run(f"runuser -u torc -- prlimit --fsize=100000 --pid {pid}")
        for number in range(30):
            site.set(f"large:{number}", os.urandom(20_000))
        behind = rf"the files of node \w+ \({third}:7001\) are behind\n"
        wait_until(lambda: re.fullmatch(behind, site.machines.run(ask)), 60)
        site.edit("$a data-dir /var/lib/torc/other-disk", third)
        assert re.search(behind, site.refusal(IMPATIENT))
        site.machines.run(restart)
        wait_until(lambda: site.machines.run(ask) == "safe\n", 60)
        assert "other-disk" in site.config_on(third)
        site.assert_only_the_keys()


# ---------------------------------------------------------------------------------- upgrades


def install(site, packages, options=""):
    """Over ssh, where nobody answers dpkg's questions."""
    for host in site.hosts:
        for package in packages:
            shutil.copy(package, site.machines[host].path("/tmp"))
        paths = " ".join(f"/tmp/{package.name}" for package in packages)
        site.machines.run(f"ssh {host} sudo apt-get install -y --no-install-recommends {options} {paths}")


def test_an_upgrade_from_the_packages_of_the_last_release(tmp_path, old):
    paths = run(ROOT / "tools/package_released.sh", old.commit, limit=600)
    packages = [ROOT / path for path in paths.splitlines()]

    def versions():
        return [site.info("server", host)["torc_version"] for host in site.hosts]

    def level():
        return int(site.info("torc")["torc_feature_level"])

    with empty_site(tmp_path, packages=packages) as site:
        start(site, INIT.replace("torc-ring", str(old.ring)))
        before = versions()
        with site.under_load():
            install(site, new_packages())
            assert site.dry_run(UPGRADE).count("runs an older program") == 3
            site.interrupt(UPGRADE, f"{site.hosts[0]}: restarting")
            assert "Finish the upgrade?" in site.refusal(UPGRADE, 5)
            site.machines.run(AWAY.replace(site.hosts[2], site.hosts[0]))
            assert "Finish the upgrade?" in site.refusal(UPGRADE, 5)
            site.machines.run(BACK.replace(site.hosts[2], site.hosts[0]))
            assert answering(site, UPGRADE, "n").returncode == 5
            assert [now == then for now, then in zip(versions(), before)] == [False, False, True]

            install(site, packages, "--allow-downgrades -o Dpkg::Options::=--force-confold")
            site.machines.run(UPGRADE)
            assert (versions(), level()) == (before, old.level)

            install(site, new_packages())
            site.edit(f"$a feature-level-max {old.level}")
            assert restarted(site.twice(UPGRADE)[0]) == site.hosts
            assert not set(versions()) & set(before) and level() == old.level

            site.edit("$d")
            assert restarted(site.refusal(UPGRADE, 5)) == site.hosts[:2] and level() == old.level
            assert answering(site, UPGRADE, "y").returncode == 0
            wait_until(lambda: level() > old.level, 30)
            assert site.machines.run(UPGRADE).count("is up to date") == 3


# ---------------------------------------------------------------------------------- address and retire


def assert_lists_name_all_machines(site):
    addresses = ",".join(f"{host}:7001" for host in sorted(site.hosts))
    assert site.shell("echo $TORC_SERVER") == f"rediss://{addresses}\n"
    assert {path.parent.name for path in site.folder.glob("*/torc.conf")} == set(site.hosts)
    for host in site.hosts:
        assert f"\njoin {addresses}\n" in site.config_on(host)
    assert site.machines.run(APPLY).count("is up to date") == len(site.hosts)


@pytest.mark.parametrize("ending", [NEW_ADDRESS, APPLY], ids=["address", "apply"])
def test_a_machine_returns_with_another_address(tmp_path, ending):
    old, new = "10.77.0.3", "10.77.0.13"
    with running_site(tmp_path, 13, line="clients-max 77") as site, site.under_load():
        made = site.machines
        node_id, runs = site.members()[old]["id"], site.runs()
        made.power_off(old)
        made.change_address(old, new)
        made.power_on(new)
        with site.unchanged():
            assert "is not the machine" in site.refusal(NEW_ADDRESS.replace(new, site.hosts[1]))
        site.dry_run(NEW_ADDRESS)
        site.interrupt(NEW_ADDRESS, f"{new}: has its new certificates")
        site.twice(ending)
        site.wait_well()
        assert site.members()[new]["id"] == node_id and site.runs()[:2] == runs[:2]
        assert site.option("clients-max", new) == "77" and not list(site.folder.glob("*.former"))
        made[new].run("systemctl start torc-backup.service")
        assert_lists_name_all_machines(site)


def retire(site, host):
    site.hosts.remove(host)
    runs = site.runs()
    # The shell may point at another cluster.
    command = with_options(RETIRE.replace("10.77.0.1", host), "--yes")
    site.twice("TORC_SERVER=rediss://10.77.0.1:7002\n" + command)
    assert set(site.members()) == set(site.hosts) and not site.machines.runs(host) and site.runs() == runs
    assert_lists_name_all_machines(site)


def test_machines_are_retired_alive_or_dead(tmp_path):
    with running_site(tmp_path, 5) as site:
        made, (first, second, _) = site.machines, site.hosts
        site.add_machines(2)
        site.shell(f"torc-ring move key key:0 {first}:7001 {second}:7001 --watch --yes")
        with site.under_load():
            site.dry_run(RETIRE)
            with site.unchanged():
                site.refusal(RETIRE, 5)
                assert answering(site, RETIRE, "no").returncode == 5
                assert "has no machine" in site.refusal(RETIRE.replace(first, "10.77.0.11"), 2)
            site.interrupt(with_options(RETIRE, "--yes"), "is leaving the cluster")
            retire(site, first)
            left = {path.name for path in made[first].path("/etc/torc").iterdir()}
            assert "torc.conf" in left and not left & {"secret", "node.key", "backup.password"}

            site.wait_well()
            made.power_off(second)
            retire(site, second)
            site.wait_well()


def test_a_dead_machine_of_three_is_replaced(tmp_path):
    with running_site(tmp_path, 4) as site:
        dead = site.hosts[2]
        site.machines.power_off(dead)
        wait_until(lambda: site.members()[dead]["status"] == "down", 60)
        with site.under_load():
            site.twice(*commands_of("Replace a dead machine", "machines.md"))
            site.machines.install()
            site.machines.network.isolate(place_of(dead))
            site.twice("".join(commands_of("Add a machine", "machines.md")))
            retire(site, dead)
            site.wait_well()
        assert site.option("replace-after") == "600"
        site.assert_only_the_keys()


def test_a_machine_that_is_away_is_retired_and_the_heir_of_its_address_is_left_alone(tmp_path):
    with running_site(tmp_path, 4, 4) as site:
        made, away = site.machines, site.hosts[2]
        made.run(AWAY)
        made.reinstall(away)
        made.run(f"torc-ring init other {away} --memory 1gb; torc-fleet apply other")
        site.hosts.remove(away)
        run_id = made[away].unit("InvocationID")
        assert "is left alone" in site.twice(with_options(RETIRE.replace("10.77.0.1", away), "--yes"))[0]
        assert made[away].unit("InvocationID") == run_id
        assert "is up to date" in made.run("torc-fleet apply other")
        assert set(site.members()) == set(site.hosts) and site.option("replace-after") == "600"
        site.wait_well()
        site.assert_only_the_keys()


def test_a_removed_node_stays_stopped(tmp_path):
    with running_site(tmp_path, 4, 4) as site:
        machine = site.machines[site.hosts[3]]
        site.shell(f"torc-ring remove {site.hosts[3]}:7001 --watch --yes")
        wait_until(lambda: machine.unit("ActiveState") not in ("active", "deactivating"), 60)
        assert [machine.unit(field) for field in ("ActiveState", "Result", "NRestarts")] == [
            "inactive", "success", "0"]
        assert "was removed" in site.refusal(APPLY)
        with site.unchanged():
            site.refusal(RETIRE.replace("10.77.0.1", site.hosts[3]), 5)
        retire(site, site.hosts[3])
        site.assert_only_the_keys()


def test_all_machines_are_replaced(tmp_path):
    with running_site(tmp_path, 6) as site, site.under_load():
        old_hosts = list(site.hosts)
        site.add_machines(3)
        site.twice(with_options(DRAIN_THREE, "--yes"))
        for host in old_hosts:
            retire(site, host)

        # A machine that has lost everything has only its folder to find the cluster by.
        host = site.hosts[1]
        node_id = site.members()[host]["id"]
        (site.folder / "backup.password").write_text("rotated\n")
        site.machines.reinstall(host)
        site.machines.run(APPLY)
        site.wait_well()
        assert site.members()[host]["id"] != node_id
        assert site.machines[host].run("cat /etc/torc/backup.password") == "rotated"


# ---------------------------------------------------------------------------------- the secret


def secrets_of(site):
    """What the nodes have loaded, and what their files and the folder have."""
    ids = {site.info("security", host)["secret_ids"] for host in site.hosts}
    return ids, {text for path, text in site.files().items() if path.name == "secret"}


def test_the_secret_is_rotated(tmp_path):
    with running_site(tmp_path, 4) as site:
        runs, seen = site.runs(), [secrets_of(site)]

        def rotate():
            site.machines.run(ROTATE)
            (ids,), (secret,) = now = secrets_of(site)
            assert "," not in ids and secret.count(b"\n") == 1 and now not in seen
            assert not (site.folder / "secret.new").exists()
            seen.append(now)
            return secret

        with site.under_load() as load:
            site.dry_run(ROTATE)
            rotate()
            rotate()
            for moment in ("has both secrets", "has the new secret"):
                site.interrupt(ROTATE, moment)
                begun = (site.folder / "secret.new").read_bytes()
                assert all("Finish it first" in site.refusal(command) for command in (APPLY, AWAY))
                assert rotate() == begun
            assert load.turns == 0
        assert site.runs() == runs and "is down" not in site.shell("torc-ring events")

        host = site.add_machines()
        site.machines.run(f"mv mycluster/{host} forgotten")
        with site.unchanged():
            assert "exactly the 3 machines" in site.refusal(ROTATE)


# ---------------------------------------------------------------------------------- a day away


def test_a_machine_is_away_for_a_day(tmp_path):
    with running_site(tmp_path, line="replace-after 777") as site, site.under_load():
        made, (first, second, away) = site.machines, site.hosts
        site.dry_run(AWAY)
        site.interrupt(AWAY, "stopping its node")
        site.twice(AWAY)
        made.power_off(away)
        site.twice(AWAY)
        made.run("torc-ring init mycluster --renew")
        assert re.search(f"{away}: is away.*Done, except", made.run(APPLY), re.DOTALL)
        made.power_on(away)
        made.run(APPLY)
        assert not made.runs(away) and site.option("replace-after") == "172800"
        assert site.members()[away]["weight"] == 1

        site.edit("$a clients-max 77")
        with site.unchanged():
            for command in (AWAY.replace(away, second), APPLY, ROTATE):
                assert f"{away} is away" in site.refusal(command)

        site.dry_run(BACK)
        site.interrupt(BACK, "starting its node")
        site.twice(BACK)
        site.wait_well()
        assert site.option("replace-after") == "777" and made[away].unit("UnitFileState") == "enabled"
        assert restarted(made.run(APPLY)) == [first, second]

        made[away].run("systemctl disable --now torc-node")
        assert f"{away}: is away" in made.run(APPLY) and not made.runs(away)
        made.run(BACK)
        site.wait_well()


def test_a_drained_machine_gets_its_weight_and_its_pins_back(tmp_path):
    def ring():
        status = site.status()
        return {node["id"]: node["weight"] for node in status["nodes"]}, status["pins"]

    with running_site(tmp_path, 13, 4) as site:
        made, away, new = site.machines, site.hosts[2], "10.77.0.13"
        site.shell(f"torc-ring weight {away}:7001 1.25 --watch --yes\n"
                   f"torc-ring move slot 5 {away}:7001 {site.hosts[0]}:7001 --watch --yes")
        before = ring()
        drain = with_options(AWAY, "--drain")
        with site.under_load():
            site.dry_run(drain)
            with site.unchanged():
                site.refusal(drain, 5)
            site.interrupt(with_options(drain, "--yes"), "moving its slots")
            site.twice(drain)
            assert not site.machines.runs(away) and site.members()[away]["weight"] == 0
            assert site.option("replace-after") == "600"

            site.edit("$a clients-max 77", site.hosts[1])
            assert restarted(site.machines.run(APPLY)) == site.hosts[1:2]

            # It returns with another address.
            made.power_off(away)
            made.change_address(away, new)
            made.power_on(new)
            made.run(NEW_ADDRESS)
            back = BACK.replace(away, new)
            site.interrupt(back, "running torc-ring move")
            site.twice(back)
            site.wait_well()
        assert ring() == before and "move slot" not in site.machines.run(SHELL + back)
