#!/usr/bin/env bash
# Prints the path of the redis-server that tests compare Torc with: 7.4 or later. Debian 12 has 7.0.
#
# usage: control_redis.sh
#
# It is the first of these:
#   1. the program that TORC_CONTROL names
#   2. the redis-server in PATH, if it is new enough
#   3. conda-forge's 7.4, if micromamba, mamba or conda is in PATH
#   4. Debian 13's 8.0
# The last two are put into build-control/ once. Nothing else on the machine changes.
set -euo pipefail

tools=$(dirname "$(readlink -f "$0")")
folder=$(dirname "$tools")/build-control
program=$folder/bin/redis-server

die() { printf 'control_redis.sh: %s\n' "$*" >&2; exit 1; }

is_new_enough() {
    [[ $("$1" --version 2>/dev/null) =~ ^Redis\ server\ v=([0-9]+)\.([0-9]+) ]] &&
        ((BASH_REMATCH[1] * 100 + BASH_REMATCH[2] >= 704))
}

from_conda_forge() {
    local conda
    conda=$(type -P micromamba mamba conda | head -n 1)
    [ -n "$conda" ] || return 1
    rm -rf "$folder"
    "$conda" create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge 'redis-server=7.4'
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

[ $# -eq 0 ] || { echo "usage: control_redis.sh" >&2; exit 2; }
if [ -n "${TORC_CONTROL:-}" ]; then
    is_new_enough "$TORC_CONTROL" || die "TORC_CONTROL: '$TORC_CONTROL' is no redis-server 7.4 or later"
    program=$TORC_CONTROL
elif is_new_enough redis-server; then
    program=$(type -P redis-server)
else
    exec 9<"$0" # several runs of tests may begin at once
    flock 9
    if ! is_new_enough "$program"; then
        echo "fetching a redis-server to compare with into $folder" >&2
        { from_conda_forge || from_debian13; } >&2 </dev/null || true
        is_new_enough "$program" ||
            die "found no redis-server 7.4 or later; install one, and put it into PATH or name it in TORC_CONTROL"
    fi
fi
echo "$program"
