"""One tarball on each bare Debian. `./dev package --trials tarball` runs this."""

import os
import re
import shutil

import pytest

from debian_folders import ENVIRONMENT, NATIVE, RELEASES, TRIALS, copy_of_bare, run_in, sandbox
from deployment import commands_in, run
from torc_cluster import BUILD, NODE, ROOT

GLIBC = re.compile(r"lib(c|m)\.so\.6|.*ld-linux.*")
# The nodes end with their namespace.
START = """
start() {
    torc-node "$@" >>/tmp/log 2>&1 &
}
await() {
    for _ in $(seq 100); do "$@" >/dev/null 2>&1 && return; sleep 0.3; done
    cat /tmp/log; "$@"
}
"""


@pytest.fixture(scope="module")
def tarball(tmp_path_factory):
    return run(ROOT / "tools/make_tarball.sh", BUILD, tmp_path_factory.mktemp("tarball")).strip()


# A tarball does not run on an older glibc than it was built with.
@pytest.fixture(scope="module", params=[release for release in RELEASES if release >= NATIVE])
def root(request, tarball):
    """A bare system, on which the commands of the manual have installed the tarball."""
    root = copy_of_bare(request.param, TRIALS / f"tarball-{request.param}")
    shutil.copy(tarball, root)
    (root / "etc/hosts").write_text("127.0.0.1 localhost cache.test\n")
    shell(root, commands_of_the_manual()[0], folder="/")
    yield root
    shutil.rmtree(root)


def commands_of_the_manual():
    return re.findall(r"^sudo (.*)", commands_in("install.md", "The tarball"), re.MULTILINE)


def shell(root, script, folder="/tmp"):
    """With no network but a loopback of its own, and an empty /tmp for the state of the nodes."""
    return run(*sandbox(root), "--unshare-net", "--die-with-parent", "--tmpfs", "/tmp", "--chdir", folder,
               "sh", "-ec", START + script, env=ENVIRONMENT | {"PATH": "/usr/local/bin:/usr/bin:/usr/sbin"})


def test_it_takes_only_glibc_from_the_system_and_has_a_license_for_the_rest(root):
    found = shell(root, "cd /usr/local/bin; ldd torc-node torc-ring torc-bench")
    libraries = dict(re.findall(r"(\S+) => (\S+)", found))
    carried = {name for name, path in libraries.items() if "/../lib/torc/" in path}
    assert carried == {name for name in libraries if not GLIBC.fullmatch(name)}
    assert "libjemalloc.so.2" in carried

    licenses = root / "usr/local/share/doc/torc/licenses"
    packages = re.findall(r"^(\S+): ", (licenses / "SOURCES").read_text(), re.MULTILINE)
    assert len(packages) == len(carried) + 1 and "Lua.org" in (licenses / "liblua5.1-0-dev").read_text()
    for package in packages:
        for common in re.findall(r"/usr/share/(common-licenses/[\w.-]*\w)", (licenses / package).read_text()):
            assert (licenses / common).exists()
    assert {path.name for path in root.glob("usr/local/share/man/*/*")} == set(os.listdir(ROOT / "docs/man"))


def test_it_has_the_node_that_was_tested_and_the_alert_rules(root):
    def build_id(program):
        return re.search(r"Build ID: (\w+)", run("readelf", "--notes", program))[1]

    assert build_id(root / "usr/local/bin/torc-node") == build_id(NODE)
    assert "alert: Torc" in (root / "usr/local/share/torc/monitoring/alerts.yml").read_text()


def test_nodes_with_a_secret_find_each_other_by_name(root):
    shell(root, """
        od -An -N32 -tx1 /dev/urandom | tr -d ' \n' >/tmp/secret; chmod 600 /tmp/secret
        both='--announce cache.test --secret-file /tmp/secret'
        start $both --port 7001
        start $both --port 7002 --join cache.test:7001
        await sh -c 'torc-ring -s cache.test:7002 slots key | grep cache.test:7001'
        await torc-bench -s cache.test:7002 --keys 100 --requests 100
        await sh -c 'torc-ring -s cache.test:7001 slots key | grep cache.test:7002'""")


def test_a_program_builds_with_libtorc_wherever_the_tarball_is_unpacked(root, tarball):
    """This machine compiles it, since the bare system has no compiler."""
    folder = root / "opt/torc"
    folder.mkdir()
    run("tar", "-xf", tarball, "-C", folder, "--strip-components=1")
    flags = run("pkg-config", "--cflags", "--libs", "torc",
                env={"PKG_CONFIG_LIBDIR": f"{folder}/lib/pkgconfig"})
    flags = re.sub(r"-rpath,\S+", lambda match: match[0].replace(str(root), ""), flags).split()
    source = ROOT / "client/examples/quickstart.c"
    assert "/lib/torc/hiredis/hiredis.h" in run("cc", "-M", source, *flags)
    run("cc", source, *flags, "-o", root / "quickstart")
    said = shell(root, """
        PATH=/opt/torc/bin:$PATH; start --port 7001
        await /quickstart localhost:7001
        /quickstart localhost:7001""")
    assert "user:9 is 81" in said


def test_tls_trusts_the_certificates_of_the_system(root):
    """From here on the system is no longer bare. Our OpenSSL then reads the configuration of the system's."""
    run_in(root, "apt-get update && apt-get install -y --no-install-recommends openssl")
    shell(root, """
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out ca.pem \\
            -subj /CN=cache.test -addext subjectAltName=DNS:cache.test
        start --port 7001 --announce cache.test --tls-port 7101 --tls-cert ca.pem --tls-key key
        ask='torc-ring --tls -s cache.test:7101 slots key'
        await env SSL_CERT_FILE=ca.pem $ask
        if $ask; then exit 1; fi
        cp ca.pem /etc/ssl/certs; openssl rehash /etc/ssl/certs
        $ask""")


def test_libtorc_imposes_no_library_on_a_program(root):
    """Debian 13's libcurl needs a newer OpenSSL than a tarball from Debian 12 has."""
    run_in(root, "apt-get update && apt-get install -y --no-install-recommends curl")
    assert "OpenSSL" in shell(root, "LD_PRELOAD=/usr/local/lib/libtorc.so curl --version")
    found = shell(root, "ldd /usr/local/lib/libtorc.so")
    assert re.findall(r"/lib/torc/(lib[a-z]+)", found) == ["libhiredis"], "the system has the others"


def test_systemd_finds_the_service_its_user_and_the_backup_timer(root):
    run_in(root, "apt-get update && apt-get install -y --no-install-recommends systemd")
    # systemd does not run here; trial_packages.py runs the same unit.
    shell(root, "\n".join(commands_of_the_manual()[1:]).replace(" --now", ""))
    shell(root, """
        systemd-analyze verify --man=no torc-node.service torc-backup.service torc-backup.timer
        install -d -o torc /var/lib/torc
        command=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/multi-user.target.wants/torc-node.service)
        setpriv --reuid torc --regid torc --clear-groups $command >/tmp/log 2>&1 &
        await torc-ring -s localhost:7001 slots key
        await /usr/local/lib/torc/torc-backup /tmp 1 -s localhost:7001
        test -s /tmp/torc-*.rdb""")
