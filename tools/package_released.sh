#!/usr/bin/env bash
# Makes the packages torc-node and torc-tools of a released commit, for the upgrade tests, and prints their paths.
# They are made once, by that commit's own rules, of the programs that tools/build_released.sh has built.
#
# usage: package_released.sh [COMMIT]       without one: the last of tools/released_commits.txt
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."

die() { printf 'package_released: %s\n' "$*" >&2; exit 1; }

make_packages() {
    local build version
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    git archive "$commit" | tar -x -C "$work"
    version=$("$programs/node/torc-node" --version | cut -d ' ' -f 2)

    # The rules install from a build folder. This one is only configured, and gets the finished programs.
    build=$work/build
    cmake -G Ninja -S "$work" -B "$build" -DCMAKE_BUILD_TYPE=None -DBUILD_TESTING=OFF >/dev/null
    cp -R "$programs"/{node,client,bench} "$build"
    mv "$build/client/libtorc.so.0" "$build/client/libtorc.so.$version"
    ln -s "libtorc.so.$version" "$build/client/libtorc.so.0"
    ln -s libtorc.so.0 "$build/client/libtorc.so"
    ar rc "$build/client/libtorc.a" # empty, so libtorc's packages are not kept

    DEB_BUILD_OPTIONS=noautodbgsym "$work/tools/make_packages.sh" "$build" "$work/made" "$version" >/dev/null
    install -D -m 644 -t "$packages.partial" "$work"/made/torc-*.deb
    mv "$packages.partial" "$packages" # all of it, or nothing
}

[ $# -le 1 ] || die "usage: package_released.sh [COMMIT]"
commit=${1:-$(tail -n 1 tools/released_commits.txt)}
programs=$(tools/build_released.sh "$commit")
# All clones share the folder, and another one may have another version of this script.
packages=$programs/packages-$(sha256sum <tools/package_released.sh | cut -c 1-16)
exec {lock}<"$programs"
flock "$lock" # two tests at one time may both need the packages
[ -d "$packages" ] || make_packages
printf '%s\n' "$packages"/*.deb
