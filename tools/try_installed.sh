#!/usr/bin/env bash
# Tries the torc-node, torc-ring and torc-bench in PATH: three nodes on loopback take keys, have equal copies,
# keep the keys through a crash of one node, and restore an export.
#
# usage: try_installed.sh [PORT]       the nodes listen on PORT (7001) and the next two
#
# A release runs this with each of its files, on a bare system. So it needs only bash and coreutils.
set -euo pipefail

# shellcheck source=tools/three_nodes.sh
source "$(dirname "$(readlink -f "$0")")/three_nodes.sh"

KEYS=10000

start_three "${1:-7001}"
torc-bench -s "127.0.0.1:$port" --keys $KEYS --requests $KEYS
replies "EVAL 'return cjson.decode(\"[42]\")[1]' 0" :42
ring check
ring export "$work/all.rdb"

kill -KILL "${pids[2]}"
unset 'pids[2]'
await replies 'CLUSTER INFO' cluster_nodes_down:1
await replies DBSIZE :$KEYS
ring import "$work/all.rdb" --flush --yes
replies DBSIZE :$KEYS
echo "The programs work on $(uname -m)."
