#!/usr/bin/env bash
# Prints the path of a server that Torc is compared with.
#
# usage: control_redis.sh [redis|valkey VERSION]
#
# Without arguments it is the redis-server of the tests: 7.4 or later. Debian 12 has 7.0. It is the first of these:
#   1. for the tests, the program that TORC_CONTROL names
#   2. the first in PATH that has this version, or a later one
#   3. conda-forge's, if micromamba, mamba or conda is in PATH
#   4. for the tests, Debian 13's 8.0
# The last two are put into a folder build-control* once. Nothing else on the machine changes.
set -euo pipefail

if [ $# -ne 0 ] && ! [[ $# -eq 2 && $* =~ ^(redis|valkey)\ [0-9]+\.[0-9]+$ ]]; then
    echo "usage: control_redis.sh [redis|valkey VERSION]" >&2
    exit 2
fi
product=${1:-redis}
version=${2:-7.4}
name=$product-server
tools=$(dirname "$(readlink -f "$0")")
folder=$(dirname "$tools")/build-control${1:+-$product-$version}
program=$folder/bin/$name

die() { printf 'control_redis.sh: %s\n' "$*" >&2; exit 1; }

is_new_enough() {
    [[ $("$1" --version 2>/dev/null </dev/null) =~ ^${product^}\ server\ v=([0-9]+)\.([0-9]+) ]] &&
        ((BASH_REMATCH[1] * 100 + BASH_REMATCH[2] >= ${version%.*} * 100 + ${version#*.}))
}

# Valkey may be in PATH under the name of Redis, and before it.
from_path() {
    local found
    while read -r found; do
        if is_new_enough "$found"; then
            program=$found
            return 0
        fi
    done < <(type -aP "$name")
    return 1
}

from_conda_forge() {
    local conda
    conda=$(type -P micromamba mamba conda | head -n 1)
    [ -n "$conda" ] || return 1
    rm -rf "$folder"
    "$conda" create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "$name=$version"
}

# It needs a newer C library than Debian 12 has, so it runs with the loader and the libraries of its release.
from_debian13() {
    local loader
    [ -e /usr/share/keyrings/debian-archive-keyring.gpg ] || return 1
    rm -rf "$folder"
    "$tools/unpack_debian.sh" trixie "$folder" redis-server redis-tools libc6 libatomic1 libcap2 libgcc-s1 libjemalloc2 \
        liblzf1 libssl3t64 libstdc++6 libsystemd0 libzstd1 zlib1g || return 1
    loader=$(find "$folder/usr/lib" -type f -name 'ld-linux*.so.*')
    mkdir "$folder/bin"
    printf '#!/usr/bin/env bash\nexec %q --library-path %q %q "$@"\n' \
        "$loader" "$(dirname "$loader")" "$folder/usr/bin/redis-server" >"$program"
    chmod +x "$program"
}

if [ $# -eq 0 ] && [ -n "${TORC_CONTROL:-}" ]; then
    is_new_enough "$TORC_CONTROL" || die "TORC_CONTROL: '$TORC_CONTROL' is no redis-server 7.4 or later"
    program=$TORC_CONTROL
elif ! from_path; then
    exec 9<"$0" # several runs of tests may begin at once
    flock 9
    if ! is_new_enough "$program"; then
        echo "fetching a $name to compare with into $folder" >&2
        { from_conda_forge || { [ $# -eq 0 ] && from_debian13; }; } >&2 </dev/null || true
        [ $# -gt 0 ] || hint=" or name it in TORC_CONTROL"
        is_new_enough "$program" ||
            die "found no $name $version or later; install one, and put it into PATH${hint:-}"
    fi
fi
echo "$program"
