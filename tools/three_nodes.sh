# shellcheck shell=bash
# Three nodes on loopback, from the torc-node in PATH, for try_installed.sh and train_node.sh. They end with the
# script that reads this file. It needs only bash and coreutils.

WAIT_SECONDS=120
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
            echo "${0##*/}: waited in vain for: $*" >&2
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

# start_three PORT [OPTION...]: they listen on PORT and the next two.
start_three() {
    port=$1
    start 0 "${@:2}"
    start 1 "${@:2}" --join "127.0.0.1:$port"
    start 2 "${@:2}" --join "127.0.0.1:$port"
    await replies 'CLUSTER INFO' cluster_size:3
    await replies 'INFO torc' changing:0
}
