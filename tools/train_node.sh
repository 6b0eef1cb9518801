#!/usr/bin/env bash
# Runs the load whose profile optimizes torc-node: see optimize_node.sh. It uses the programs in PATH.
#
# The first part stands for an application: mixed sizes, types and expiries on a full cluster, with pipelines and
# without. The second has the common rows of `./dev bench survey`. Both count operations, not seconds, so that a slow
# machine records much the same profile.
set -euo pipefail

tools=$(dirname "$(readlink -f "$0")")
# shellcheck source=tools/three_nodes.sh
source "$tools/three_nodes.sh"

ONE_SLOT=(
    --weight 40 --command 'GET __key__'
    --weight 12 --command 'SET __key__ __value__'
    --weight 4 --command 'SET __key__ __value__ PX 900'
    --weight 2 --command 'DEL __key__'
    --weight 4 --command 'INCR visits:{__key__}' --command 'EXPIRE visits:{__same__} 60'
    --weight 4 --command 'HSET user:__key__ name __value__ seen 1'
    --weight 2 --command 'HGET user:__key__ name'
    --weight 2 --command 'HGETALL user:__key__'
    --weight 2 --command 'RPUSH jobs:__key__ a b' --command 'LPOP jobs:__same__'
    --weight 2 --command 'ZINCRBY board 1 __key__' --command 'ZRANGE board 0 4 REV'
    --weight 2 --command 'SADD tags:__key__ red 7' --command 'SMEMBERS tags:__same__'
    --weight 1 --command 'XADD events MAXLEN ~ 500 * page __key__'
    --weight 2 --command MULTI --command 'HINCRBY cart:__key__ items 1' --command 'TTL cart:__same__' --command EXEC
    --weight 2 --command "EVAL \"return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', 500)\" 1 lock:__key__ me"
)
SEVERAL_SLOTS=(
    --weight 5 --command 'MGET __key__ __key__ __key__ __key__ __key__'
    --weight 2 --command 'MSET __key__ __value__ __key__ __value__'
    --weight 1 --command 'PUBLISH news __key__'
    --weight 4 --command MULTI --command 'DECR stock:__key__' --command 'HSET order:__key__ paid 1'
    --command 'GET __key__' --command EXEC
    --weight 3 --command "EVAL \"return redis.call('DECR', KEYS[1]) + redis.call('INCR', KEYS[2])\" 2 a:__key__ b:__key__"
)

# are_ports_free PORT: those of three nodes. The load must not reach another server.
are_ports_free() {
    local sockets offset
    sockets=$(cat /proc/net/{tcp,udp}{,6} 2>/dev/null || true)
    for offset in {0,100,200,1000}{0,1,2}; do
        [[ $sockets != *":$(printf %04X $(($1 + offset))) "* ]] || return 1
    done
}

free_port() {
    local first
    for ((first = 20001; first < 20900; first += 10)); do
        if are_ports_free $first; then
            echo $first
            return
        fi
    done
    echo "train_node.sh: no ports from 20001 on are free" >&2
    return 1
}

# load OPTION...
load() {
    torc-bench -s "127.0.0.1:$port,127.0.0.1:$((port + 1)),127.0.0.1:$((port + 2))" --quiet --keys 150000 \
        --dist zipf:0.8 --size lognormal:300:1.8:1mb --ttl 5-600 --fill-misses "$@" &>"$work/load.log"
}

first_port=$(free_port)
# With a long lease and no watchdog, a busy machine causes no failover.
start_three "$first_port" --memory 64mb --lease-ms 20000 --stuck-after-ms -1 --proxy-timeout-ms 60000
load --mode direct --clients 6 --pipeline 24 --requests 120000 --ratio 1:3
load --mode direct --clients 20 --pipeline 3 --requests 30000 "${ONE_SLOT[@]}"
load --clients 6 --pipeline 24 --requests 80000 "${ONE_SLOT[@]}"
load --clients 40 --requests 40000 "${ONE_SLOT[@]}" "${SEVERAL_SLOTS[@]}"
ring check >"$work/check.log"
python3 -B "$tools/../bench/survey_training.py" "$port" $((port + 1)) $((port + 2)) &>"$work/survey.log"

# A node writes its profile when it exits.
kill -TERM "${pids[@]}"
wait "${pids[@]}"
pids=()
