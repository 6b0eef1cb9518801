#!/usr/bin/env bash
# Unpacks packages of a release of Debian into FOLDER. Nothing is installed, and the lists of apt stay as they are.
#
# usage: unpack_debian.sh [--sysroot ARCHITECTURE] RELEASE FOLDER PACKAGE...
#
# With --sysroot they are the packages of that architecture, with all that they depend on.
# The packages come from the mirror that apt uses, and are checked with Debian's keys.
set -euo pipefail

architecture=''
if [[ ${1:-} == --sysroot && $# -ge 2 ]]; then
    architecture=$2
    shift 2
fi
[ $# -ge 3 ] || { echo "usage: unpack_debian.sh [--sysroot ARCHITECTURE] RELEASE FOLDER PACKAGE..." >&2; exit 2; }
release=$1
mkdir -p "$2"/apt/{lists/partial,cache/archives/partial,none}
folder=$(readlink -f "$2")
shift 2

# shellcheck disable=SC2016 # $(SITE) is for apt
mirror() { apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 'Label: Debian' | head -n 1; }
site=$(mirror)
[ -n "$site" ] || { apt-get -qq update && site=$(mirror); } # it tells of no source that was never fetched
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${site:?apt knows no Debian} $release main" \
    >"$folder/apt/sources.list"
apt=(apt-get -qq -o APT::Sandbox::User=root -o Acquire::Languages=none
    -o Dir::Etc::SourceList="$folder/apt/sources.list" -o Dir::Etc::SourceParts="$folder/apt/none"
    -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts="$folder/apt/none"
    -o Dir::State::Lists="$folder/apt/lists" -o Dir::Cache="$folder/apt/cache")
cd "$folder/apt/cache/archives"
if [ -n "$architecture" ]; then
    touch "$folder/apt/status" # of a system without packages
    apt+=(-o APT::Architecture="$architecture" -o APT::Architectures="$architecture"
        -o Dir::State::Status="$folder/apt/status")
    "${apt[@]}" update
    "${apt[@]}" install --yes --download-only --no-install-recommends "$@"
else
    "${apt[@]}" update
    "${apt[@]}" download "${@/%//$release}"
fi
for package in *.deb; do
    dpkg-deb -x "$package" "$folder"
done
rm -rf "$folder/apt"
