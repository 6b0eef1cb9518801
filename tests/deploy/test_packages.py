"""The Debian packages, used far from the source tree. trial_packages.py installs them under systemd."""

import os
import re
import shlex
import shutil

import pytest

from debian_folders import overlay_of_this_system
from deployment import DEPLOY, dockerfile, options_of, run
from torc_cluster import BUILD, NODE, ROOT

CONFIG = "/etc/torc/torc.conf"
# With neither a terminal nor an answer, dpkg fails where it would ask about a file.
DPKG = "dpkg --refuse-confold,confnew,confdef --force-depends"
# As torc-fleet leaves the file.
OVERWRITE = f"echo 'port 7777' >{CONFIG}; chown root:torc {CONFIG}; chmod 640 {CONFIG}"

# Each prints what its shell offers at the end of LINE.
COMPLETE = {
    "bash": r'''
        read -ra COMP_WORDS <<<"$LINE"; [[ $LINE != *" " ]] || COMP_WORDS+=("")
        COMP_LINE=$LINE COMP_POINT=${#LINE} COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        source "bash-completion/completions/$COMP_WORDS"
        $(complete -p "$COMP_WORDS" | cut -d " " -f 3-) "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"
        echo "${COMPREPLY[@]}"''',
    "fish": r'''
        set fish_complete_path
        for file in fish/vendor_completions.d/*; source $file; end
        complete -C "$LINE" | cut -f 1''',
    # zsh completes only at a terminal. Its widget inserts all matches into the line.
    "zsh": r'''
        export SETUP='fpath+=($PWD/zsh/vendor-completions); autoload compinit; compinit -u
            zstyle ":completion:*" completer _all_matches _complete
            zstyle ":completion:*" insert true
            zle-line-init() { LBUFFER=$LINE; zle complete-word; print -r "<<${BUFFER#${LINE% *}}>>" }
            zle -N zle-line-init'
        zmodload zsh/zpty; zpty shell zsh -f; zpty -w shell 'eval $SETUP'
        zpty -r shell text '*\<\<*\>\>*'; zpty -d shell; print -r -- ${${text##*<<}%%>>*}''',
}


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    folder = tmp_path_factory.mktemp("packages")
    run(ROOT / "tools/make_packages.sh", BUILD, folder, limit=300,
        env=dict(os.environ, DEB_BUILD_OPTIONS="noautodbgsym"))
    return {path.name.split("_")[0]: path for path in folder.glob("*.deb")}


@pytest.fixture(scope="module")
def root(packages, tmp_path_factory):
    folder = tmp_path_factory.mktemp("unpacked")
    for package in packages.values():
        run("dpkg-deb", "--extract", package, folder)
    return folder


def test_each_package_has_its_licence_manuals_and_dependencies(packages, root):
    assert packages.keys() == {"torc-node", "torc-tools", "libtorc0", "libtorc-dev"}
    for name, package in packages.items():
        licenses = (root / f"usr/share/doc/{name}/copyright").read_text()
        assert licenses.startswith((ROOT / "LICENSE").read_text())
        assert ("Lua.org" in licenses) == (name == "torc-node")
        assert "libhiredis" in run("dpkg-deb", "--field", package, "Depends")
    manuals = {path.stem for path in root.glob("usr/share/man/*/*.gz")}
    assert manuals == set(os.listdir(ROOT / "docs/man"))


@pytest.fixture
def shell(packages, old, tmp_path):
    """Runs a script on a system that has torc-node in /new.deb, and its last release in /old.deb."""
    released, _ = run(ROOT / "tools/package_released.sh", old.commit, limit=600).splitlines()
    with overlay_of_this_system(tmp_path, {"new.deb": packages["torc-node"], "old.deb": released}) as shell:
        yield shell


def config_of_the_service(shell):
    return shell(f"setpriv --reuid torc --regid torc --clear-groups cat {CONFIG}")


def test_a_missing_config_file_is_created_and_only_a_purge_deletes_it(shell):
    shell(f"{DPKG} --install /new.deb")
    assert config_of_the_service(shell) == (DEPLOY / "torc.conf").read_text()
    assert shell("stat -c '%U:%G %a' /etc/torc") == "root:torc 750\n"
    assert CONFIG not in shell("dpkg --listfiles torc-node").split()

    shell(f"{OVERWRITE}; {DPKG} --install /new.deb; {DPKG} --remove torc-node; {DPKG} --install /new.deb")
    assert config_of_the_service(shell) == "port 7777\n"
    shell(f"rm {CONFIG}; umask 077; {DPKG} --install /new.deb")
    assert config_of_the_service(shell) == (DEPLOY / "torc.conf").read_text()
    shell(f"ln -sf /not-mounted-yet {CONFIG}; {DPKG} --install /new.deb; test -L {CONFIG}")
    shell(f"{DPKG} --purge torc-node; test ! -e /etc/torc")


@pytest.mark.parametrize("edit", ["true", OVERWRITE], ids=["unedited", "overwritten"])
def test_upgrades_and_the_way_back_keep_the_config_file_and_do_not_ask(shell, edit):
    def state():
        return config_of_the_service(shell), shell(f"stat -c '%U:%G %a' {CONFIG}; ls -A /etc/torc")

    shell(f"{DPKG} --install /old.deb; {edit}; touch /etc/torc/secret")
    before = state()
    for step in ("--install /new.deb", "--install /new.deb", "--install /old.deb", "--install /new.deb",
                 "--remove torc-node", "--install /new.deb"):
        shell(f"{DPKG} {step}")
        assert state() == before, step
    assert shell(f"{DPKG} --purge torc-node >&2; ls -A /etc/torc") == "secret\n"


def test_a_machine_that_never_had_the_last_release_can_go_back_with_its_config_file(shell):
    shell(f"{DPKG} --install /new.deb; {OVERWRITE}; {DPKG} --force-confold --install /old.deb")
    assert config_of_the_service(shell) == "port 7777\n"
    shell(f"{DPKG} --install /new.deb")
    assert config_of_the_service(shell) == "port 7777\n"
    shell(f"{DPKG} --purge torc-node; test ! -e /etc/torc")


def test_the_tools_have_torc_fleet_and_the_packages_recommend_what_it_runs(packages, root):
    def recommended(name):
        return set(run("dpkg-deb", "--field", packages[name], "Recommends").strip().split(", "))

    assert "./usr/bin/torc-fleet\n" in run("dpkg-deb", "--contents", packages["torc-tools"])
    version = run("torc-fleet", "--version", env={"PATH": f"{root}/usr/bin:/usr/bin:/bin"})
    assert version.split()[:2] == ["torc-fleet", run(NODE, "--version").split()[1]]
    assert recommended("torc-tools") >= {"openssh-client", "openssl", "redis-tools | valkey-tools"}
    assert recommended("torc-node") >= {"curl", "sudo"}


def test_the_package_has_the_files_for_prometheus_and_grafana(root):
    assert {path.name for path in root.glob("usr/share/torc/monitoring/*")} == {
        "alerts.yml", "grafana.json", "prometheus.yml"}


@pytest.mark.parametrize("pattern",
                         ["bin/torc-node", "bin/torc-ring", "bin/torc-bench", "lib/*/libtorc.so.0"])
def test_the_programs_are_hardened(root, pattern):
    (path,) = root.glob(f"usr/{pattern}")
    text = run("readelf", "--wide", "--segments", "--dynamic", "--dyn-syms", path)
    assert "GNU_RELRO" in text and "BIND_NOW" in text and "Elf file type is DYN" in text
    assert "__stack_chk_fail" in text and "__snprintf_chk" in text


def test_the_image_is_hardened_whatever_its_other_flags():
    (build,) = [text for instruction, text in dockerfile() if instruction == "RUN" and "cmake" in text]
    assert "-DTORC_HARDEN=ON" in build.split()


def test_the_image_is_built_with_the_libraries_that_dev_installs():
    installed = re.search(r"PACKAGES_BUILD=\(([^)]*)", (ROOT / "dev").read_text())[1].split()
    declared = re.split(r"[,\s]+", (DEPLOY / "debian/control").read_text().split("\n\n")[0])
    assert set(installed) - set(declared) == {"gcc", "libc6-dev", "check"}


def test_the_programs_work_with_the_packaged_options(root, new_cluster):
    cluster = new_cluster(1, ["--config", root / "usr/share/torc/torc.conf"],
                          program=root / "usr/bin/torc-node")
    server = f"127.0.0.1:{cluster[0].port}"
    run(root / "usr/bin/torc-bench", "-s", server, "--keys", 100, "--seconds", 0, cwd=root)
    assert cluster[0].ask("DBSIZE") == 100
    assert server in run(root / "usr/bin/torc-ring", "-s", server, "slots", "key", cwd=root)


def test_the_examples_in_the_config_file_are_options():
    names = re.findall(r"^#(\S+)", (DEPLOY / "torc.conf").read_text(), re.MULTILINE)
    assert names and {f"--{name}" for name in names} <= options_of(NODE)


def test_systemd_accepts_the_unit_and_rates_it_as_hardened(root, tmp_path):
    (packaged,) = root.rglob("torc-node.service")
    unit = tmp_path / packaged.name
    unit.write_text(packaged.read_text().replace("=/usr/bin", f"={root}/usr/bin"))
    run("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", unit)
    run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)


def test_the_boot_does_not_wait_for_the_node_but_the_shutdown_does(tmp_path):
    unit = re.sub(r"ExecStart=.*", "ExecStart=/bin/true", (DEPLOY / "debian/torc-node.service").read_text())
    (tmp_path / "torc-node.service").write_text(unit)
    (tmp_path / "multi-user.target").write_text("[Unit]\nWants=torc-node.service\n")
    # At this level systemd prints each unit, with the dependencies that it has added.
    dump = run("systemd-analyze", "verify", "--man=no", tmp_path / "multi-user.target",
               tmp_path / "torc-node.service", env=dict(os.environ, SYSTEMD_LOG_LEVEL="debug"))
    node = dump.split("-> Unit torc-node.service:")[1].split("-> Unit ")[0]
    dependencies = set(re.findall(r"^\s+(\w+: \S+\.target) ", node, re.MULTILINE))
    assert "Before: multi-user.target" not in dependencies
    assert dependencies >= {"WantedBy: multi-user.target", "After: basic.target", "Requires: sysinit.target",
                            "Conflicts: shutdown.target", "Before: shutdown.target"}


def test_the_backup_timer_is_installed_and_not_enabled(packages, root, tmp_path):
    for packaged in root.rglob("torc-backup.*"):
        (tmp_path / packaged.name).write_text(packaged.read_text().replace("=/usr/lib", f"={root}/usr/lib"))
    run("systemd-analyze", "verify", "--man=no", "--recursive-errors=no", tmp_path / "torc-backup.timer",
        tmp_path / "torc-backup.service")
    script = run("dpkg-deb", "--info", packages["torc-node"], "postinst")
    # debhelper enables a unit again at an upgrade, but only if it was installed and enabled before.
    guarded = "if deb-systemd-helper debian-installed 'torc-backup.timer'"
    assert guarded in script and "torc-backup" not in script.partition(guarded)[0]
    assert not re.search(r"(start|restart) .*torc-backup", script)
    run("dpkg-deb", "--control", packages["torc-node"], tmp_path / "control")
    assert not (tmp_path / "control/preinst").exists(), "debhelper writes one to stop units at an upgrade"


def test_a_c_program_builds_against_the_library(root, cluster, tmp_path):
    (libraries,) = [path.parent for path in root.rglob("libtorc.so")]
    environment = dict(os.environ, PKG_CONFIG_PATH=f"{libraries}/pkgconfig", LD_LIBRARY_PATH=str(libraries),
                       CMAKE_PREFIX_PATH=f"{root}/usr")
    shutil.copy(ROOT / "client/examples/quickstart.c", tmp_path)
    (tmp_path / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 3.22)\nproject(user C)\nfind_package(torc REQUIRED)\n"
        "add_executable(static quickstart.c)\ntarget_link_libraries(static torc::static)\n")
    for command in ("cc quickstart.c $(pkg-config --cflags --libs torc) -o shared && ./shared",
                    "cmake -G Ninja . && ninja && ./static"):
        said = run("sh", "-c", f"{command} 127.0.0.1:{cluster[0].port}", cwd=tmp_path, env=environment)
        assert "user:9 is 81" in said


def offered(root, shell, line):
    environment = {"PATH": f"{root}/usr/bin:/usr/bin:/bin", "HOME": str(root), "TERM": "vt100", "LINE": line}
    words = run(shell, "-c", COMPLETE[shell], cwd=root / "usr/share", env=environment, limit=20)
    return {word.rstrip("=") for word in shlex.split(words)}


@pytest.mark.parametrize("shell", COMPLETE)
def test_completion_offers_every_option_and_their_choices(root, shell):
    for program, verbs in (("torc-node", [""]), ("torc-bench", [""]), ("torc-fleet", [" away"]),
                           ("torc-ring", [" rebalance", " import", " export", " group add", " tenant set",
                                          " delete", " report", " init"])):
        options = set().union(*(offered(root, shell, f"{program}{verb} --") for verb in verbs))
        assert options == options_of(root / "usr/bin" / program)
    assert offered(root, shell, "torc-ring import /etc/passw")
    assert offered(root, shell, "torc-node --acks ") == {"in-sync", "primary"}
    assert offered(root, shell, "torc-bench --mode ") == {"any", "direct"}
    assert offered(root, shell, "torc-bench com") == {"compare"}
    assert offered(root, shell, "torc-bench compare a.json /etc/passw")
    assert offered(root, shell, "torc-fleet a") == {"address", "apply", "away"}
    assert offered(root, shell, "torc-fleet apply /us")
    assert offered(root, shell, "torc-ring re") == {"remove", "rebalance", "report"}
    assert offered(root, shell, "torc-ring rebalance --by ") == {"bytes", "ops", "slots", "memory"}
