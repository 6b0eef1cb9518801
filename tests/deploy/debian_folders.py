"""Bare Debian systems in folders, and the Dockerfile's steps run in them. Needs root.

The bare systems and the Dockerfile's build stage stay in build-trials/, so a second run is quicker."""

import fnmatch
import functools
import os
import pathlib
import shlex
import shutil
import string

from deployment import DEPLOY, dockerfile, run
from torc_cluster import ROOT

TRIALS = ROOT / "build-trials"
RELEASES = {"12": "bookworm", "13": "trixie"}
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "DEBIAN_FRONTEND": "noninteractive"}
LONG_S = 1800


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


def copy(source, target):
    """As COPY: a file, or the content of a folder."""
    ignored = (DEPLOY / "Dockerfile.dockerignore").read_text().split() if source == ROOT else []
    target.mkdir(parents=True, exist_ok=True)
    for path in source.iterdir() if source.is_dir() else [source]:
        if not any(fnmatch.fnmatch(path.name, pattern) for pattern in ignored):
            shutil.rmtree(target / path.name, ignore_errors=True)
            run("cp", "-a", path, target)


def begin_stage(base, name, release):
    root = TRIALS / f"{name}-{release}"
    if base == "scratch":
        shutil.rmtree(root, ignore_errors=True)
    elif name == "build" and root.exists():
        shutil.rmtree(root / "packages", ignore_errors=True)
    else:
        assert base == f"debian:{release}-slim"
        copy_of_bare(release, root)
    return root


@functools.cache
def build_stages(release):
    """Runs the Dockerfile, without optimisation. Returns the folder of each stage; the last is "image"."""
    variables = {"DEBIAN": release, "CFLAGS": "-O0 -w"}
    stages = {}
    for instruction, text in dockerfile():
        words = shlex.split(text)
        if instruction == "ARG":
            variables.setdefault(*words[0].split("="))
        elif instruction == "FROM":
            name, folder = words[2] if "AS" in words else "image", "/"
            root = stages[name] = begin_stage(string.Template(words[0]).substitute(variables), name, release)
        elif instruction == "WORKDIR":
            folder = text
            os.makedirs(f"{root}{folder}", exist_ok=True)
        elif instruction == "COPY":
            context = stages[words.pop(0).split("=")[1]] if text.startswith("--from=") else ROOT
            source, target = words
            copy(context / source.lstrip("/"), pathlib.Path(f"{root}{os.path.join(folder, target)}"))
        elif instruction == "RUN":
            options = ["--chdir", folder]
            if text.startswith("--mount="):
                mount = dict(pair.split("=") for pair in words[0].removeprefix("--mount=").split(","))
                options += ["--ro-bind", f"{stages[mount['from']]}{mount['source']}", mount["target"]]
                text = text.removeprefix(words[0])
            run_in(root, text, *options, **variables)
        else:
            assert instruction in ("USER", "VOLUME", "EXPOSE", "HEALTHCHECK", "ENTRYPOINT")
    return stages


def child_of(process, name):
    """The pid of the child of that name; None until there is one."""
    for pid in pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
        if pathlib.Path(f"/proc/{pid}/comm").read_text().strip() == name:
            return int(pid)
    return None
