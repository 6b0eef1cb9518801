#!/usr/bin/env bash
# Builds the programs of a released commit from this repository's history, for the upgrade tests, and prints their
# folder. They lie there as they would in a build folder. It is in the user's cache, so all clones share one build.
#
# usage: build_released.sh [COMMIT]       without one: the last of tools/released_commits.txt
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."

TARGETS=(torc-node torc-ring torc-bench client-load torc_example_shell)
PROGRAMS=(node/torc-node client/torc-ring bench/torc-bench tests/programs/client-load
    client/libtorc.so.0 client/examples/shell)
# The tests need what these programs do, not their speed, so they get flags that compile quickly. A newer compiler
# may have new warnings about old source: they must not be errors.
OPTIONS=(-DCMAKE_BUILD_TYPE=None "-DCMAKE_C_FLAGS=-O1 -w")
CACHE=${XDG_CACHE_HOME:-~/.cache}/torc/released

die() { printf 'build_released: %s\n' "$*" >&2; exit 1; }

require_commit() {
    local commit=$1 trouble
    trouble=$(git rev-parse --git-dir 2>&1 >/dev/null) ||
        die "the released commit $commit is built from the history of this repository." \
            "Run the tests in a git clone; here git says: $trouble"
    if git cat-file -e "$commit^{commit}" 2>/dev/null; then
        return
    fi
    if [ "$(git rev-parse --is-shallow-repository)" = true ]; then
        die "the released commit $commit is missing, because this is a shallow clone." \
            "Get the whole history: git fetch --unshallow"
    fi
    die "the released commit $commit is missing from this repository." \
        "Fetch the branch that has it, or correct tools/released_commits.txt"
}

# quietly COMMAND...: shows the end of its output only if it fails.
quietly() {
    "$@" >"$work/log" 2>&1 </dev/null || { tail -n 40 "$work/log" >&2; return 1; }
}

# Of what the programs depend on beside the commit. The system's release stands for its libraries.
build_digest() {
    {
        echo "${PROGRAMS[*]} ${OPTIONS[*]} ${LDFLAGS:-}"
        ${CC:-cc} --version
        uname -m
        cat /etc/os-release
    } | sha256sum | cut -c 1-16
}

# build COMMIT FOLDER
build() {
    local commit=$1 folder=$2 program work=$CACHE/work
    echo "building the released commit ${commit:0:12} in $CACHE" >&2
    rm -rf "$work"
    mkdir -p "$work/source"
    git archive "$commit" | tar -x -C "$work/source"
    if ! quietly cmake -G Ninja -S "$work/source" -B "$work/build" "${OPTIONS[@]}" ||
        ! quietly ninja -C "$work/build" "${TARGETS[@]}"; then
        die "the released commit $commit does not build; the end of the output is above"
    fi
    for program in "${PROGRAMS[@]}"; do
        install -D "$work/build/$program" "$work/programs/$program"
    done
    mv "$work/programs" "$folder" # all of it, or nothing
    rm -rf "$work"
}

[ $# -le 1 ] || die "usage: build_released.sh [COMMIT]"
commit=${1:-$(tail -n 1 tools/released_commits.txt)}
require_commit "$commit" # also if the programs are there, so that the cache changes no verdict
folder=$CACHE/$(git rev-parse "$commit")-$(build_digest)
if [ ! -d "$folder" ]; then
    mkdir -p "$CACHE"
    exec {lock}>"$CACHE/lock"
    flock "$lock" # two tests at one time may both need the programs
    [ -d "$folder" ] || build "$commit" "$folder"
fi
echo "$folder"
