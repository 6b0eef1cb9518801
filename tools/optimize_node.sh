#!/usr/bin/env bash
# Builds FOLDER/node/torc-node with link-time optimization (LTO) and a profile. `./dev package` calls this.
#
# usage: optimize_node.sh BUILD FOLDER [CMAKE OPTION...]
#
# BUILD is an ordinary build folder, whose torc-bench and torc-ring train the node. Cross builds and clang get
# LTO alone, and do not need them. So does a build whose training fails, as it may under qemu. With
# TORC_REQUIRE_PROFILE=1 each of these is an error. See cmake/optimize.cmake.
set -euo pipefail

[ $# -ge 2 ] || { echo "usage: optimize_node.sh BUILD FOLDER [CMAKE OPTION...]" >&2; exit 2; }
tools=$(dirname "$(readlink -f "$0")")
build=$(readlink -m "$1")
folder=$(readlink -m "$2")
options=("${@:3}")

# configure PASS
configure() {
    cmake -G Ninja -S "$tools/.." -B "$folder" -DBUILD_TESTING=OFF -DTORC_OPTIMIZE="$1" "${options[@]}" >/dev/null
}

compile() {
    ninja -C "$folder" torc-node >"$folder/build.log" || { tail -n 40 "$folder/build.log" >&2; exit 1; }
}

# Fails if the load fails, or if the nodes write no profile.
train() {
    find "$folder" -name '*.gcda' -delete &&
        PATH=$folder/node:$build/client:$build/bench:$PATH "$tools/train_node.sh" &&
        [ -n "$(find "$folder" -name '*.gcda')" ]
}

# lack_profile CAUSE
lack_profile() {
    if [ "${TORC_REQUIRE_PROFILE:-}" = 1 ]; then
        echo "optimize_node.sh: $1, and TORC_REQUIRE_PROFILE is 1" >&2
        exit 1
    fi
    echo "optimize_node.sh: warning: $1. torc-node gets LTO alone, and so may be slower" >&2
    last_pass=untrained
}

last_pass=final
configure training
if grep -qx 'TORC_CAN_TRAIN:INTERNAL=ON' "$folder/CMakeCache.txt"; then
    echo "building a torc-node that records a profile"
    compile
    echo "training it"
    train || lack_profile "the training has failed, as it may under an emulator"
else
    lack_profile "only a native build with gcc can be trained"
fi
echo "building the optimized torc-node"
configure $last_pass
compile
