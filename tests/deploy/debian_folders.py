"""Bare Debian systems in folders, and the images that buildah makes of them. Needs root.

The bare systems and the layers of the images stay in build-trials/, so a second run is quicker."""

import contextlib
import functools
import os
import pathlib
import platform
import shutil
import subprocess
import tempfile

from deployment import DEPLOY, run
from torc_cluster import BUILD, ROOT

TRIALS = ROOT / "build-trials"
RELEASES = {"12": "bookworm", "13": "trixie"}
NATIVE = platform.freedesktop_os_release().get("VERSION_ID")
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"}
LONG_S = 1800
# The new /run hides this machine's systemd. With a new database, dpkg knows no package and runs no trigger.
MOUNT_OVERLAY = """
mount -t tmpfs tmpfs "$0"; cd "$0"; mkdir upper work root
mount -t overlay -o lowerdir=/,upperdir=upper,workdir=work overlay root; cd root
mount --rbind /dev dev; mount --rbind /proc proc
for folder in run var/lib/dpkg; do mount -t tmpfs tmpfs $folder; done
rm -rf etc/torc
echo mounted; exec cat
"""


def copy_of_bare(release, target):
    bare = TRIALS / f"bare-{release}"
    if not bare.exists():
        partial = TRIALS / f"partial-{release}"
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        # Its mounts end with the namespace, also if it is killed.
        run("unshare", "--mount", "eatmydata", "debootstrap", "--variant=minbase", RELEASES[release], partial,
            limit=LONG_S)
        (partial / "etc/dpkg/dpkg.cfg.d/no-sync").write_text("force-unsafe-io\n")
        run_in(partial, "apt-get clean")
        partial.rename(bare)
    shutil.rmtree(target, ignore_errors=True)
    run("cp", "-a", bare, target)
    return target


def sandbox(root, bind="--bind"):
    return ["bwrap", bind, root, "/", "--proc", "/proc", "--dev", "/dev", "--unshare-pid", "--cap-add", "ALL"]


def run_in(root, script, *bwrap_options, **variables):
    """As root, with this machine's network."""
    names = [word for path in ("/etc/hosts", "/etc/resolv.conf") for word in ("--ro-bind", path, path)]
    return run(*sandbox(root), "--die-with-parent", *names, *bwrap_options, "sh", "-c", script,
               env=ENVIRONMENT | variables, limit=LONG_S)


@contextlib.contextmanager
def overlay_of_this_system(folder, files):
    """Yields a function that runs a script as root, whose changes stay in memory. That is far quicker than a
    bare system. `files` are copied into its root folder, under the names that are their keys."""
    with subprocess.Popen(["unshare", "--mount", "sh", "-ec", MOUNT_OVERLAY, folder],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as holder:
        assert holder.stdout.readline() == "mounted\n"
        for name, path in files.items():
            shutil.copy(path, f"/proc/{holder.pid}/cwd/{name}")
        yield lambda script: run("nsenter", "--mount", "--target", holder.pid, "chroot", folder / "root",
                                 "sh", "-ec", script, env=ENVIRONMENT)


def buildah(*words):
    """With a store of its own. The steps of a build run in a chroot, with this machine's network."""
    return run("buildah", "--root", TRIALS / "images", "--runroot", TRIALS / "images-run", *words,
               env=dict(os.environ, BUILDAH_ISOLATION="chroot", BUILDAH_FORMAT="docker"),
               limit=LONG_S).strip()


@functools.cache
def make_base(release):
    """A bare system takes the place of Debian's slim image, so that no registry is needed."""
    root = copy_of_bare(release, TRIALS / f"base-{release}")
    container = buildah("from", "scratch")
    buildah("add", container, root, "/")
    buildah("commit", "--rm", "--omit-timestamp", container, f"debian:{release}-slim")
    shutil.rmtree(root)


def build(release, *options):
    """Builds deploy/Dockerfile without optimisation. For this machine's own release, the packages of the
    build folder take the place of the stage that compiles."""
    make_base(release)
    with tempfile.TemporaryDirectory() as stage:
        if release == NATIVE:
            run(ROOT / "tools/make_packages.sh", BUILD, f"{stage}/packages", limit=LONG_S)
            options += ("--build-context", f"build={stage}")
        else:
            options += ("--layers",)  # not with a build context: buildah's cache ignores changes in it
        buildah("build", "--pull-never", "--file", DEPLOY / "Dockerfile",
                "--ignorefile", DEPLOY / "Dockerfile.dockerignore", "--build-arg", f"DEBIAN={release}",
                "--build-arg", "CFLAGS=-O0 -w", "--build-arg", "TORC_REQUIRE_PROFILE=1", *options, ROOT)


@functools.cache
def image(release):
    """Returns the name of the node's image."""
    build(release, "--tag", f"localhost/torc:debian{release}")
    return f"localhost/torc:debian{release}"


@contextlib.contextmanager
def image_folder(release):
    container = buildah("from", "--pull-never", image(release))
    try:
        yield pathlib.Path(buildah("mount", container))
    finally:
        buildah("rm", container)


def child_of(process, name):
    """The pid of the child of that name; None until there is one."""
    for pid in pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
        if pathlib.Path(f"/proc/{pid}/comm").read_text().strip() == name:
            return int(pid)
    return None
