#!/usr/bin/env bash
# Makes Debian packages of the programs in a build folder, by the rules in deploy/debian. It compiles nothing.
#
# usage: make_packages.sh BUILD OUTPUT [VERSION]
# TORC_NODE_PROGRAM in the environment names a torc-node that replaces the one of BUILD.
#
# The packages depend on the libraries of this system's release, so their version ends with its name.
set -euo pipefail
umask 022

die() { printf 'make_packages: %s\n' "$*" >&2; exit 1; }

[[ $# -eq 2 || $# -eq 3 ]] || die "usage: make_packages.sh BUILD OUTPUT [VERSION]"
[ -x "$1/node/torc-node" ] || die "$1 is no build folder with torc-node; ./dev package builds one"
command -v dh >/dev/null || die "debhelper is missing; ./dev package installs it"
root=$(dirname "$(readlink -f "$0")")/..
build=$(readlink -f "$1")
output=$2
version=${3:-}

# The time of the commit orders the packages between two releases.
commit_time=$(git -C "$root" log -1 --format=%ct 2>/dev/null || true)
if [ -z "$version" ]; then
    version=$("$build/node/torc-node" --version | cut -d ' ' -f 2)
    [ -z "$commit_time" ] || version+=.git$(date -u -d "@$commit_time" +%Y%m%d%H%M%S)
fi
[[ $version =~ ^[0-9][A-Za-z0-9.+~]*$ ]] || die "'$version' is no version such as 0.1.0 or 0.2.0~rc1"
# shellcheck source=/dev/null
version+=+$(. /etc/os-release && echo "$ID${VERSION_ID:-}")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/torc"
cp -R "$root"/{docs,deploy/{debian,monitoring,torc.conf,torc-backup},tools/make_completions.py} "$work/torc"
cp "$root/LICENSE" "$work/torc/debian/copyright"
{
    cat "$root/LICENSE"
    printf "\ntorc-node contains Lua's static library:\n\n"
    cat /usr/share/doc/liblua5.1-0-dev/copyright
} >"$work/torc/debian/torc-node.copyright"
cp "$root/CHANGELOG.md" "$work/torc/docs/NEWS.md"
cat >"$work/torc/debian/changelog" <<END
torc ($version) unstable; urgency=medium

  * See NEWS.md in the package torc-node.

 -- $(sed -n 's/^Maintainer: //p' "$root/deploy/debian/control")  $(date -u -R -d "@${commit_time:-$EPOCHSECONDS}")
END

if ! (cd "$work/torc" && TORC_BUILD=$build DEB_RULES_REQUIRES_ROOT=no \
    DEB_BUILD_OPTIONS="parallel=$(nproc) ${DEB_BUILD_OPTIONS:-}" debian/rules binary) >"$work/log" 2>&1; then
    tail -n 30 "$work/log" >&2
    die "debhelper failed; the end of its output is above"
fi
mkdir -p "$output/debug"
find "$work" -maxdepth 1 -name '*-dbgsym_*' -exec mv -t "$output/debug" {} +
for package in "$work"/*.deb; do
    mv "$package" "$output"
    echo "$output/${package##*/}"
done
