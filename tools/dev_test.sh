# shellcheck shell=bash
# `./dev test`, which reads this file: what each tier installs, builds and runs. Each stage leaves
# build-results/STAGE.xml, and tools/test_totals.py decides from those whether the run has passed.
#
# Nobody lists tests here. The quick tier has the unit tests without a label, the simulations that CMake labels
# `quick`, and the tests in Python that tests/conftest.py marks `quick`. All others are in the slow tier. The gate is
# the quick tier and a part of the slow one: what has the label `gate`, and the tests in Python by tests/gate.txt.

# g++ and make: users' projects that link libtorc. xz and zstd: traces.
PACKAGES_QUICK=(mold g++ make openssl redis-tools redis-server python3 python3-{pytest,pytest-xdist,redis}
    python3-{prometheus-client,pymemcache,yaml} xz-utils zstd lz4 libuv1-dev memcached libmemcached-tools
    git curl ca-certificates)
PACKAGES_GATE=(iproute2 less valgrind)
PACKAGES_IMPORTED=(python3-{selenium,pylibmc,jsonschema}) # by the files of tests that the gate leaves out
PACKAGES_SLOW=("${PACKAGES_GATE[@]}" "${PACKAGES_IMPORTED[@]}" chromium chromium-driver fio e2fsprogs xfsprogs
    btrfs-progs rclone fuse3)
PACKAGES_GO=(golang-go golang-github-{gomodule-redigo,fzambia-sentinel,mna-redisc,bradfitz-gomemcache}-dev)
PACKAGES_RELEASED=(liblua5.1-0-dev) # released commits need these to build, whatever this one needs
PACKAGES_DEPLOY=("${PACKAGES_DEB[@]}" python3-jsonschema docker-compose systemd zsh fish)

PYTEST_FOLDERS=(tests/clients tests/deploy tests/cluster)
ANY='quick or not quick' # as marks for pytest
# Most tests wait much of the time, so one more runs than there are cores.
JOBS=${TORC_TEST_JOBS:-$((CORES < 8 ? CORES + 1 : 8))}
# A test of failover has short leases, which lapse if its nodes wait for a core. So each has two cores to itself.
FAILOVER_JOBS=$((CORES < 4 ? 1 : CORES < 16 ? CORES / 2 : 8))

# Folders of tests/unit whose code deals with threads, sockets and slots.
NODE_ROOMS='os|config|core|bus|replicas|memory|requests|tracking|transactions|scripts|observe|control|node'
CLIENT_THREADS='engine|futures|get_or_load|near_cache|near_table|event_loop|subscribe|consume'

# Files of tests/cluster that also run against nodes with sanitizers, by their names. In the first group
# threads share most, and requests outlive their clients. In the others clients, peers and replicas come and go.
SANITIZED_FEATURES='.*(transaction|watch|several_slots|script|function|pubsub|message|event|observer|track|block).*'
SANITIZED_CLIENTS='any_key|bad_input|client|direct|lists|long_pipelines|round_trips|transport|trunks'
SANITIZED_CLIENTS+='|paused_replica|unconfirmed_replies|unwritable_state'
SANITIZED_FAULTS='node_faults|formation|once|replication'
SANITIZED_LIBTORC=(tests/cluster/libtorc/test_client_{differential,every_command,loads,scripts,transactions}.py
    tests/cluster/libtorc/test_client_{databases,fork,freeze,rotation}.py)
# Features with threads of their own, or with state that all workers share. Their steady tests of the gate run under
# both sanitizers, and so does the long test of flash's collector.
THREADED_FOLDERS=(tests/cluster/flash tests/cluster/tenants)
THREADED_FILES='persistence|persistence_commands|tls|log_output|metrics|compression|export|freeing'
THREADED_FILES+='|long_commands|search_over_nodes|hotkeys'
COLLECTOR_TEST=tests/cluster/flash/test_flash_nodes.py::test_the_collector_keeps_every_value_right
# Files that also run with 16 workers a node, as on a large machine.
MANY_WORKERS='any_key|blocking|direct|pipeline_order|pubsub|replication|scripts|several_slots|tracking|wait|watch'
# Files whose tests of failover also run under TSan, if they are in the gate.
FAILOVERS='no_loss|once|transaction_faults'

STAGES=()             # that have run
declare -A IDLE_JOBS  # the process of each, by its name
LAST_IDLE_JOB=''
LINT_FAILED=''

# ---------------------------------------------------------------------------------- stages

# stage NAME COMMAND...: a failure does not end the run, so that one run tells everything.
stage() {
    local name=$1 started=$SECONDS
    shift
    STAGES+=("$name")
    say "== $name"
    "$@" </dev/null || true
    say "== $name took $((SECONDS - started)) s"
}

# TSan and ASan of older compilers do not find their shadow memory under much address randomisation.
with_fixed_addresses() {
    if setarch "$(uname -m)" -R true 2>/dev/null; then
        setarch "$(uname -m)" -R "$@"
    else
        "$@"
    fi
}

# run_ctest PRESET [CTEST ARGUMENTS...]
run_ctest() {
    local preset=$1
    shift
    # Check's limits for one test only end a hang, so they are long enough for a busy machine and a sanitizer.
    CK_DEFAULT_TIMEOUT=30 CK_TIMEOUT_MULTIPLIER=${CK_TIMEOUT_MULTIPLIER:-4} \
        with_fixed_addresses ctest --test-dir "$(build_dir "$preset")" -j "$JOBS" \
        --timeout "${CTEST_SECONDS:-600}" --output-on-failure --no-tests=ignore --test-output-size-passed 1000000 \
        --output-junit "$ROOT/build-results/${STAGES[-1]}.xml" "$@" |
        grep --line-buffered -vE '^ *[0-9]+/[0-9]+ Test .* Passed|^ *Start +[0-9]+:|^Internal ctest'
}

# run_pytest PRESET [PYTEST ARGUMENTS...]: the tests of one file run in one process, in their order.
run_pytest() {
    local preset=$1
    shift
    TORC_BUILD=$ROOT/$(build_dir "$preset") with_fixed_addresses timeout --kill-after=30 7200 \
        "$PYTHON" -m pytest -q -p no:cacheprovider -n "$JOBS" --dist loadfile --max-worker-restart 0 \
        --durations 5 --junitxml "build-results/${STAGES[-1]}.xml" "$@"
}

# run_steady STAGE PRESET MARKS [PYTEST ARGUMENTS...]: the tests with these marks that test no failover.
run_steady() {
    stage "$1" run_pytest "$2" -m "($3) and not failover" "${@:4}"
}

# run_failover STAGE PRESET MARKS [PYTEST ARGUMENTS...]: the others.
run_failover() {
    JOBS=$FAILOVER_JOBS stage "$1" run_pytest "$2" -m "($3) and failover" "${@:4}"
}

# cluster_files REGEX: the files tests/cluster/*/test_NAME.py whose NAME matches. Not the comparisons with Redis
# and the tests of libtorc's parts: they spend their time outside the node.
cluster_files() {
    printf '%s\n' tests/cluster/*/test_*.py | grep -E "/test_($1)\.py$" | grep -vE '/test_(differential|client)_'
}

begin_results() {
    rm -rf build-results
    mkdir build-results
}

# ---------------------------------------------------------------------------------- tiers

# prepare_quick_tier [PACKAGE...]
prepare_quick_tier() {
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_QUICK[@]}" "$@"
    tools/control_redis.sh >/dev/null
    begin_results
}

# build_tests PRESET [CTEST ARGUMENTS...]: the programs of the tests that ctest would run.
build_tests() {
    local preset=$1 programs
    shift
    (build "$preset" help) >/dev/null # configures, builds nothing
    mapfile -t programs < <(tools/test_programs.py "$(build_dir "$preset")" "$@")
    [ -n "${programs[*]}" ] && build "$preset" "${programs[@]}"
}

# What the tests in Python run. Their files are compiled meanwhile: each process of pytest would do that again.
build_programs() {
    $PYTHON -m pytest -q -p no:cacheprovider --collect-only --gate "${PYTEST_FOLDERS[@]}" &>/dev/null </dev/null &
    local compiler=$!
    build "$1" node/all client/all bench/all tests/programs/all
    wait $compiler || true # the tests say what is wrong
}

run_quick_tier() {
    local preset
    prepare_quick_tier
    preset=$(usual_preset)
    build_programs "$preset"
    build_tests "$preset" -E '^sim/' -LE gate
    build_tests "$preset" -L quick
    stage unit run_ctest "$preset" -E '^sim/' -LE gate
    stage sim-quick run_ctest "$preset" -L quick
    stage nodes-quick run_pytest "$preset" tests/cluster --gate -m quick
    say "== the quick tier took $SECONDS s"
}

# when_idle NAME COMMAND...: queues it for the time that waiting tests leave. Such jobs run one after the other, so
# that the one which is needed first is done first.
when_idle() {
    local name=$1 previous=$LAST_IDLE_JOB
    shift
    (
        self=$BASHPID
        chrt --idle --pid 0 "$self" || renice -n 19 -p "$self"
        [ -z "$previous" ] || tail --pid "$previous" --sleep-interval 0.2 -f /dev/null
        "$@"
    ) >"build-results/$name.log" 2>&1 </dev/null &
    LAST_IDLE_JOB=$!
    IDLE_JOBS[$name]=$!
}

# await_build NAME: of when_idle. A failed build counts as a stage without a result. It does not end the run, which
# is an hour old by then: Ninja has built all that it could.
await_build() {
    if ! wait "${IDLE_JOBS[$1]}"; then
        STAGES+=("build-$1")
        cat "build-results/$1.log"
    fi
}

# run_simulations [CTEST ARGUMENTS...]: they have virtual time, so it does not matter how long they wait for a core.
run_simulations() {
    local JOBS=$CORES
    CTEST_SECONDS=4800 CK_TIMEOUT_MULTIPLIER=20 stage sim run_ctest release -R '^sim/' "$@"
}

# await_simulations: of when_idle.
await_simulations() {
    wait "${IDLE_JOBS[sim]}" || true # its results say so
    STAGES+=(sim)
    cat build-results/sim.log
}

# The unit tests in which TSan can find a race, as ROOM/test_NAME|... The sandbox's thread only gives it a stack.
threaded_units() {
    local others
    others=$(grep -lE 'pthread_create|helpers_start|resolver_create' tests/unit/*/test_*.c |
        sed -nE "s@^tests/unit/(($NODE_ROOMS)/test_.*)\.c\$@\1@p" | grep -vx scripts/test_sandbox | paste -sd '|')
    echo "client/test_($CLIENT_THREADS)|$others"
}

# The preset uses clang: gcc 12 has an older runtime of TSan, under which nodes are much slower.
build_tsan() {
    build tsan torc-node torc-ring torc-bench tests/programs/all client/examples/all
    build_units tsan "$(threaded_units | tr / _)"
}

run_sanitized_units() {
    local JOBS=${TORC_TEST_JOBS:-$CORES} # these do not wait, and some need a core to stay within their limits
    CTEST_SECONDS=2400 stage unit-asan run_ctest debug
    # What meets a limit that is smaller; where each allocation fails in turn that makes no difference.
    # No frame is as large there as those of test_outgoing.
    stage unit-tiny-limits run_ctest tiny -R "^((resp|commands|$NODE_ROOMS)/|store/test_zset)" \
        -E 'no_memory|test_outgoing'
    stage unit-tsan run_ctest tsan -R "^($(threaded_units))"
}

# run_threaded_features SANITIZER PRESET
# shellcheck disable=SC2046 # a list of files
run_threaded_features() {
    run_steady "flash-and-tenants-$1" "$2" "$ANY" --gate "${THREADED_FOLDERS[@]}"
    run_steady "collector-$1" "$2" "$ANY" "$COLLECTOR_TEST"
    # A sanitizer holds freed memory back, so a node's size says nothing.
    run_steady "threads-$1" "$2" 'not counted and not peak' --gate $(cluster_files "$THREADED_FILES")
}

# shellcheck disable=SC2207 # lists of files
run_nodes_under_asan() {
    local -x TORC_TEST_PATIENCE=3 TORC_TEST_OPTIONS='--stuck-after-ms 20000'
    local -x ASAN_OPTIONS=verify_asan_link_order=0 # some tests preload a library that imitates a disk or a clock
    # A sanitizer replaces jemalloc, so no node knows its size, or what a request has taken. Some tests depend on that.
    local sized='a_loop_of_commands_ends_when_memory_is_full or past_the_limit_an_error'
    sized+=' or keys_with_their_entries or a_full_cache or share_of_indexed_keys or an_index_that_does_not_fit'
    sized+=' or groups_count_against or test_search_limits and not (definitions or prefixes or administrator)'
    local tests=($(cluster_files "$SANITIZED_FEATURES|$SANITIZED_CLIENTS")
        tests/cluster/*/test_{differential_{compressed,flash,memcached},json_model,search_*}.py
        -k "not ($sized)")
    run_steady nodes-asan debug 'not resident' "${tests[@]}"
    run_failover failover-asan debug 'not resident' "${tests[@]}"
    run_threaded_features asan debug
    TORC_TEST_OPTIONS+=' --io poll'
    tests=($(cluster_files "$SANITIZED_FAULTS")
        tests/cluster/requests/test_large_values.py::test_large_values_arrive_whole_and_in_order_in_any_command)
    run_steady nodes-asan-poll debug "$ANY" "${tests[@]}"
    run_failover failover-asan-poll debug "$ANY" "${tests[@]}"
}

# run_with_many_workers MARKS
# shellcheck disable=SC2046 # a list of files
run_with_many_workers() {
    TORC_TEST_OPTIONS='--threads 16' run_steady nodes-16 release "$1" --gate $(cluster_files "$MANY_WORKERS")
}

# run_sanitized_libtorc PRESET: only the programs that use libtorc have the sanitizer, not the nodes.
run_sanitized_libtorc() {
    TORC_CLIENT_BUILD=$ROOT/$(build_dir "$1") JOBS=$FAILOVER_JOBS \
        stage "libtorc-$1" run_pytest release "${SANITIZED_LIBTORC[@]}"
}

# Under TSan a view of 16384 slots takes each node a second. So few tests with nodes of their own run.
# shellcheck disable=SC2046 # a list of files
run_nodes_under_tsan() {
    local -x TORC_TEST_PATIENCE=10
    local -x TORC_TEST_OPTIONS='--threads 3 --proxy-timeout-ms 60000'
    JOBS=1 stage nodes-tsan run_pytest tsan -m quick $(cluster_files "$SANITIZED_FEATURES") \
        -k 'not every_pair_of_kinds and not a_huge_name' # long work of one thread: minutes under TSan
    JOBS=1 run_threaded_features tsan tsan
    TORC_TEST_OPTIONS='--threads 16 --proxy-timeout-ms 60000'
    JOBS=1 run_steady replication-tsan tsan "$ANY" --gate $(cluster_files 'replication|wait|workers_in_use')
    TORC_TEST_OPTIONS='--proxy-timeout-ms 60000 --stuck-after-ms 60000'
    run_failover failover-tsan tsan "$ANY" --gate $(cluster_files "$FAILOVERS")
}

# Where hiredis is that old no test so far had RESP3. Another one is Debian's, by Debian's keys.
run_with_newer_hiredis() {
    [[ $(pkg-config --modversion hiredis) == 0.* && -e /usr/share/keyrings/debian-archive-keyring.gpg ]] ||
        return 0
    tools/newer_hiredis.sh build-hiredis1/package
    build_units hiredis1 'client_test_(near|reply|no_memory|subscribe)'
    stage unit-hiredis1 run_ctest hiredis1 -R '^client/test_(near|reply|no_memory|subscribe)'
}

# build_part NAME COMMAND...
build_part() {
    local started=$SECONDS
    ("${@:2}") >build-results/build.log 2>&1 || die "$(cat build-results/build.log)"
    say "== building $1 took $((SECONDS - started)) s"
}

# run_gate [--no-failover]: lint and the simulations take the time that the other stages leave, since no clock
# matters to them. All stages have the same seeds each time, so that each run has the same verdict.
run_gate() {
    trap 'jobs -pr | xargs -r kill' EXIT # a run that ends early drops what runs beside it
    unset TORC_SEED
    prepare_quick_tier "${PACKAGES_GATE[@]}" "${PACKAGES_RELEASED[@]}" "${PACKAGES_LINT[@]}"
    say "== installing took $SECONDS s"
    need_node_modules &
    local installer=$!
    when_idle lint verb_lint
    build_part 'the programs' build_programs release
    build_part 'the simulators' build_tests release -L 'quick|gate' -R '^sim/'
    build_part 'the unit tests' build release
    build_part 'the last release' tools/build_released.sh "$(tail -n 1 tools/released_commits.txt)"
    wait $installer
    when_idle sim run_simulations -L 'quick|gate'

    [ $# -gt 0 ] || run_failover failover release "$ANY" --gate "${PYTEST_FOLDERS[@]}"
    stage unit run_ctest release -E '^sim/'
    run_steady nodes release "$ANY" --gate "${PYTEST_FOLDERS[@]}"
    run_with_many_workers 'quick or promise'
    await_simulations
    wait "${IDLE_JOBS[lint]}" || LINT_FAILED=yes
    say "== lint"
    cat build-results/lint.log
    say "== the gate took $SECONDS s${LINT_FAILED:+; lint has FAILED}"
}

# Tests of real nodes wait much of the time, and each stage ends with one test on one core. The queue of idle jobs
# lasts to the end, so that no core is ever without work.
run_both_tiers() {
    trap 'jobs -pr | xargs -r kill' EXIT # a run that ends early drops the queue
    export TORC_SEED=${TORC_SEED:-$((RANDOM * 32768 + RANDOM))}
    say "== to repeat this run: TORC_SEED=$TORC_SEED ./dev test --all"
    prepare_quick_tier "${PACKAGES_RELEASED[@]}" "${PACKAGES_SLOW[@]}" "${PACKAGES_PROGRAMS[@]}" \
        "${PACKAGES_DEPLOY[@]}" "${PACKAGES_GO[@]}" "${PACKAGES_CLANG[@]}"
    need_node_modules
    build release
    when_idle released tools/build_released.sh
    when_idle debug build debug
    when_idle tsan build_tsan
    when_idle tiny build_units tiny "resp|commands|store_test_zset|$NODE_ROOMS"
    when_idle sim run_simulations
    stage unit run_ctest release -E '^sim/'
    stage nodes-quick run_pytest release tests/cluster -m quick

    wait "${IDLE_JOBS[released]}" || true # if it has failed, test_upgrade.py says why
    run_steady nodes release 'not quick' "${PYTEST_FOLDERS[@]}"
    run_with_many_workers "$ANY"
    # One at a time they take an hour, and mostly wait. Without a sanitizer, one core for each is enough.
    FAILOVER_JOBS=$((CORES < 8 ? CORES : 8)) run_failover failover release "$ANY" "${PYTEST_FOLDERS[@]}"
    await_build debug
    run_nodes_under_asan
    run_sanitized_libtorc debug
    await_build tsan
    run_nodes_under_tsan
    run_sanitized_libtorc tsan
    await_build tiny
    run_with_newer_hiredis
    run_sanitized_units
    await_simulations
    say "== the seed was TORC_SEED=$TORC_SEED"
}

# list_pytests MARKS PATTERN
list_pytests() {
    $PYTHON -m pytest -q -p no:cacheprovider --collect-only -m "$1" -k "$2" "${PYTEST_FOLDERS[@]}" </dev/null |
        grep '::' || true
}

# Installs, builds and runs no more than the tests whose names match a pattern, in either tier.
run_matching() {
    local pattern=$1 steady failover pytests preset usual commit
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_QUICK[@]}" "${PACKAGES_IMPORTED[@]}"
    begin_results
    usual=$(usual_preset)
    for preset in "$usual" debug; do
        build_tests "$preset" -R "$pattern" || break
        stage "unit-$preset" run_ctest "$preset" -R "$pattern"
    done
    steady=$(list_pytests 'not failover' "$pattern")
    failover=$(list_pytests failover "$pattern")
    pytests=$steady$failover
    if [ -n "$pytests" ]; then
        need_packages "${PACKAGES_SLOW[@]}" "${PACKAGES_RELEASED[@]}"
        build_programs "$usual"
        [[ $pytests != *_programs* ]] || need_packages "${PACKAGES_PROGRAMS[@]}"
        [[ $pytests != *'[go'[]-]* ]] || need_packages "${PACKAGES_GO[@]}"
        [[ $pytests != *deploy/* ]] || need_packages "${PACKAGES_DEPLOY[@]}"
        [[ ! $pytests =~ (test_containers|test_ioredis|test_examples|_programs) ]] || need_node_modules
        while read -r commit; do
            [[ $pytests != *"${commit:0:12}"* ]] || tools/build_released.sh "$commit" || true # the test says why
        done < <(grep -v '^#' tools/released_commits.txt)
        [ -z "$steady" ] || run_steady nodes "$usual" "$ANY" "${PYTEST_FOLDERS[@]}" -k "$pattern"
        [ -z "$failover" ] || run_failover failover "$usual" "$ANY" "${PYTEST_FOLDERS[@]}" -k "$pattern"
    fi
    [ ${#STAGES[@]} -gt 0 ] || die "no test has a name that matches '$pattern'"
}

verb_test() {
    [[ $# -le 1 || $* == '--gate --no-failover' ]] || die "test takes --gate [--no-failover], --all or one pattern"
    [[ $JOBS =~ ^[1-8]$ ]] || die "TORC_TEST_JOBS wants a number from 1 to 8, not '$JOBS'"
    unset PYTHONDONTWRITEBYTECODE # or each process of pytest compiles all tests again, for ten seconds
    case ${1:-} in
    '') run_quick_tier ;;
    --gate) run_gate "${@:2}" ;;
    --all) run_both_tiers ;;
    -*) die "test: unknown argument '$1'; accepted: --gate, --all, a pattern" ;;
    *) run_matching "$1" ;;
    esac
    $PYTHON tools/test_totals.py build-results "${STAGES[@]}"
    [ -z "$LINT_FAILED" ]
}
