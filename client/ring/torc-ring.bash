# shellcheck shell=bash
# Completion of torc-ring(1) for bash. Nodes are completed from the ring itself if -s or TORC_SERVER names it.

_torc_ring_nodes() {
    # JSON of torc-ring has one member a line; the host stands above its client port.
    timeout 2 "${COMP_WORDS[0]}" "$@" status --json 2>/dev/null </dev/null |
        sed -n 's/^ *"host": "\(.*\)",$/\1/p; s/^ *"port": \([0-9]*\),$/\1/p' |
        while read -r host && read -r port; do
            case $host in
            *:*) printf '[%s]:%s\n' "$host" "$port" ;;
            *) printf '%s:%s\n' "$host" "$port" ;;
            esac
        done
}

_torc_ring() {
    local changes='add drain weight remove rebalance copies move unpin'
    local verbs="status slots prefixes curve links plan $changes cancel watch check group tenant delete import compare export events report init"
    local word servers='' verb='' change='' action='' value='' node='' skip='' login=() i
    COMPREPLY=()

    # A host and its port are one word here, whatever COMP_WORDBREAKS says.
    local line=${COMP_LINE:0:COMP_POINT} words=()
    read -ra words <<<"$line"
    [[ $line != *[[:space:]] ]] || words+=('')
    local current=${words[-1]}
    for ((i = 1; i < ${#words[@]} - 1; i++)); do
        word=${words[i]}
        if [ -n "$skip" ]; then
            [ "$skip" != servers ] || servers=$word
            [[ $skip != file && $skip != text || ${words[i - 1]} == --source-* ]] || login+=("${words[i - 1]}" "$word")
            skip=''
            continue
        fi
        case $word in
        -s | --server) skip=servers ;;
        --server=*) servers=${word#*=} ;;
        --by) skip=by ;;
        --for) skip=reader ;;
        --evict) skip=evict ;;
        --prefix | --limit | --db | --memory | --shared-name | --client) skip=value ;;
        --password-file | --tls-ca | --tls-cert | --tls-key | --source-password-file | \
            --source-ca | --source-cert | --source-key) skip='file' ;;
        --user | --password | --tls-name | --source-master) skip=text ;;
        --tls | --tls-*=* | --user=* | --password*=*) login+=("$word") ;;
        -*) ;;
        *)
            if [ -z "$verb" ]; then
                verb=$word
                [[ " $changes " != *" $word "* ]] || change=$word
            elif [ "$verb" = plan ] && [ -z "$change" ]; then
                change=$word
            elif [[ $verb == group || $verb == tenant || $change == move || $change == unpin ]] && [ -z "$action" ]; then
                action=$word
            elif [ "$change" = move ] && [ -z "$value" ]; then
                value=$word
            else
                node=$word
            fi
            ;;
        esac
    done

    local choices=''
    if [ "$skip" = by ]; then
        choices='bytes ops slots memory'
    elif [ "$skip" = evict ]; then
        choices='any expiring never'
    elif [ "$skip" = reader ]; then
        choices='redis valkey redis-7.0'
    elif [[ $skip == file || ($verb =~ ^(import|export|report|init)$ && -z $skip$node && $current != -*) ]]; then
        compopt -o filenames 2>/dev/null
        mapfile -t COMPREPLY < <(compgen -f -- "$current")
        return
    elif [ -n "$skip" ]; then
        return
    elif [[ $current == -* ]]; then
        choices='--server --json --help --version'
        choices+=' --user --password --password-file --tls --tls-ca --tls-cert --tls-key --tls-name'
        [ "$change" != rebalance ] || choices+=' --by --pin'
        [ "$verb" != import ] || choices+=' --dry-run --replace --flush --allow-eviction --follow --switch --yes'
        [ "$verb" != delete ] || choices+=' --db --dry-run --yes'
        [ "$verb" != init ] || choices='--memory --hide-cluster --shared-name --client --renew --help'
        [ "$verb" != report ] || choices+=' --replace'
        [ "$verb" != export ] || choices+=' --for --replace'
        [ "$verb $action" != 'group add' ] || choices+=' --keep --rest --escaped --yes'
        [ "$verb $action" != 'group remove' ] || choices+=' --yes'
        [ "$verb $action" != 'tenant set' ] || choices+=' --db --prefix --escaped --evict --limit --dry-run --yes'
        [ "$verb $action" != 'tenant remove' ] || choices+=' --dry-run --yes'
        if [[ $verb == import || $verb == compare ]]; then
            choices+=' --source-master --source-password-file --source-ca --source-cert --source-key'
        fi
        if [ "$verb" = cancel ] || { [ -n "$change" ] && [ "$verb" != plan ]; }; then
            choices+=' --yes --watch'
        fi
    elif [ -z "$verb" ]; then
        choices=$verbs
    elif [ "$verb" = plan ] && [ -z "$change" ]; then
        choices=$changes
    elif [ "$verb" = group ] && [ -z "$action" ]; then
        choices='add list remove'
    elif [ "$verb" = tenant ] && [ -z "$action" ]; then
        choices='set list remove'
    elif [ "$change" = rebalance ]; then
        choices='--by'
    elif [ "$change" = unpin ]; then
        [ -n "$action" ] || choices='key group slot all'
    elif [ "$change" = move ] && [ -z "$value" ]; then
        [ -n "$action" ] || choices='key group slot'
    elif [ "$change" = copies ]; then
        [ -n "$node" ] || choices='1 2 3 4'
    elif [ -n "$change" ] && [[ -z $node || $change != weight ]] && [ -n "$servers${TORC_SERVER:-}" ]; then
        choices=$(_torc_ring_nodes ${servers:+-s "$servers"} "${login[@]}")
    fi
    mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$current")

    # What stands before the last colon of the word is not replaced.
    if [[ $current == *:* && $COMP_WORDBREAKS == *:* ]]; then
        local head=${current%"${current##*:}"}
        COMPREPLY=("${COMPREPLY[@]#"$head"}")
    fi
}

complete -F _torc_ring torc-ring
