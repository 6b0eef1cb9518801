#!/usr/bin/env bash
# Builds FOLDER/node/torc-node with link-time optimization (LTO) and a profile. `./dev package` calls this.
#
# usage: optimize_node.sh BUILD FOLDER [CMAKE OPTION...]
#
# BUILD is an ordinary build folder, whose torc-bench and torc-ring train the node. Cross builds and clang get
# LTO alone, and do not need them. See cmake/optimize.cmake.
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

configure training
if grep -qx 'TORC_CAN_TRAIN:INTERNAL=ON' "$folder/CMakeCache.txt"; then
    echo "building a torc-node that records a profile"
    compile
    echo "training it"
    find "$folder" -name '*.gcda' -delete
    PATH=$folder/node:$build/client:$build/bench:$PATH "$tools/train_node.sh"
    [ -n "$(find "$folder" -name '*.gcda')" ] || { echo "optimize_node.sh: the nodes wrote no profile" >&2; exit 1; }
fi
echo "building the optimized torc-node"
configure final
compile
