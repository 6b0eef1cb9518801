#!/usr/bin/env bash
# Runs Prometheus's promtool: the one in PATH, or else Debian's.
#
# usage: promtool.sh ARGUMENTS...
#
# Installing Debian's package would start a server, so the one program is unpacked into build-promtool/, once.
set -euo pipefail

folder=$(dirname "$(readlink -f "$0")")/../build-promtool
PATH=$PATH:$folder

die() { printf 'promtool.sh: %s\n' "$*" >&2; exit 1; }

exec {lock}<"$0" # several tests may begin at once
flock "$lock"
if ! command -v promtool >/dev/null; then
    command -v apt-get >/dev/null || die "found no promtool; install it, and put it into PATH"
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    # Since Debian 13 it has a package of its own.
    package=prometheus
    [[ $(LC_ALL=C apt-cache policy promtool) != *Candidate:\ [0-9]* ]] || package=promtool
    download() { (cd "$work" && apt-get -qq -o APT::Sandbox::User=root download $package); }
    download || { apt-get -qq update && download; } || die "could not fetch Debian's package $package"
    dpkg-deb --fsys-tarfile "$work"/*.deb | tar -x -C "$work" ./usr/bin/promtool
    install -D "$work/usr/bin/promtool" "$folder/promtool"
fi
flock --unlock "$lock"
promtool "$@"
