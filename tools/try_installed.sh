#!/usr/bin/env bash
# Tries the torc-node, torc-ring and torc-bench in PATH: three nodes on loopback take keys, have equal copies,
# keep the keys through a crash of one node, and restore an export.
#
# usage: try_installed.sh [PORT]       the nodes listen on PORT (7001) and the next two
#
# A release runs this with each of its files, on a bare system. So it needs only bash and coreutils.
set -euo pipefail

KEYS=10000
WAIT_SECONDS=120
port=${1:-7001}
work=$(mktemp -d)
pids=()

finish() {
    local code=$?
    kill -KILL "${pids[@]}" 2>/dev/null || true
    wait 2>/dev/null
    [ $code -eq 0 ] || tail -n 30 "$work"/*.log >&2
    rm -rf "$work"
}
trap finish EXIT

# start INDEX [OPTION...]
start() {
    torc-node --port $((port + $1)) --state-dir "$work/node-$1" --threads 2 "${@:2}" &>"$work/node-$1.log" &
    pids[$1]=$!
}

# await COMMAND...: repeats it until it succeeds.
await() {
    local deadline=$((SECONDS + WAIT_SECONDS))
    until "$@" &>"$work/awaited.log"; do
        if ! kill -0 "${pids[0]}" || [ $SECONDS -ge $deadline ]; then
            echo "try_installed.sh: waited in vain for: $*" >&2
            return 1
        fi
        sleep 0.2
    done
}

# replies COMMAND LINE: true if the first node's reply has this line.
replies() (
    exec 3<>"/dev/tcp/127.0.0.1/$port" || exit 1
    printf '%s\r\nQUIT\r\n' "$1" >&3
    reply=$(timeout $WAIT_SECONDS cat <&3)
    echo "$1: $reply"
    [[ $'\n'$reply == *$'\n'"$2"$'\r'* ]]
)

ring() { torc-ring -s "127.0.0.1:$port" "$@"; }

start 0
start 1 --join "127.0.0.1:$port"
start 2 --join "127.0.0.1:$port"
await replies 'CLUSTER INFO' cluster_size:3
await replies 'INFO torc' changing:0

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
