#!/usr/bin/env bash
# Unpacks packages of Debian 13 into FOLDER. Nothing is installed, and the lists of apt stay as they are.
#
# usage: unpack_debian13.sh FOLDER PACKAGE...
#
# The packages come from the mirror that apt uses, and are checked with Debian's keys.
set -euo pipefail

RELEASE=trixie

[ $# -ge 2 ] || { echo "usage: unpack_debian13.sh FOLDER PACKAGE..." >&2; exit 2; }
mkdir -p "$1"/apt/lists/partial "$1"/apt/cache "$1"/apt/none
folder=$(readlink -f "$1")
shift

# shellcheck disable=SC2016 # $(SITE) is for apt
mirror() { apt-get indextargets --format '$(SITE)' 'Created-By: Packages' 'Label: Debian' | head -n 1; }
site=$(mirror)
[ -n "$site" ] || { apt-get -qq update && site=$(mirror); } # it tells of no source that was never fetched
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${site:?apt knows no Debian} $RELEASE main" \
    >"$folder/apt/sources.list"
apt=(apt-get -qq -o APT::Sandbox::User=root -o Acquire::Languages=none
    -o Dir::Etc::SourceList="$folder/apt/sources.list" -o Dir::Etc::SourceParts="$folder/apt/none"
    -o Dir::Etc::Preferences=/dev/null -o Dir::Etc::PreferencesParts="$folder/apt/none"
    -o Dir::State::Lists="$folder/apt/lists" -o Dir::Cache="$folder/apt/cache")
"${apt[@]}" update
cd "$folder/apt"
"${apt[@]}" download "${@/%//$RELEASE}"
for package in *.deb; do
    dpkg-deb -x "$package" "$folder"
done
rm -rf "$folder/apt"
