# shellcheck shell=bash
# `./dev test`, which reads this file: how a stage runs, and the quick tier. Each stage leaves $RESULTS/STAGE.xml,
# and tools/test_totals.py decides from those whether the run has passed.
#
# Nobody lists tests here. The quick tier has the unit tests without a label, the simulations that CMake labels
# `quick`, and the tests in Python that tests/conftest.py marks `quick`. All others are in the slow tier. The gate is
# the quick tier and some of the slow one: what has the label `gate`, and the tests in Python by tests/gate.txt.
# tools/test_parts.sh divides both tiers into parts, of which the gate is one. tools/dev_choice.sh runs the tests of a
# path or a pattern.

# g++ and make: users' projects that link libtorc. xz and zstd: traces.
PACKAGES_QUICK=(mold g++ make openssl redis-tools redis-server python3 python3-{pytest,pytest-xdist,redis}
    python3-{prometheus-client,pymemcache,yaml} xz-utils zstd lz4 libuv1-dev memcached libmemcached-tools
    git curl ca-certificates)
PACKAGES_CTEST=(mold python3 xz-utils zstd) # enough for unit tests and simulations
PACKAGES_GATE=(iproute2 less valgrind)
PACKAGES_IMPORTED=(python3-{selenium,pylibmc,jsonschema}) # by the files of tests that the gate leaves out
PACKAGES_BROWSER=(python3-selenium chromium chromium-driver)
PACKAGES_FILE_SYSTEMS=(e2fsprogs xfsprogs btrfs-progs)
PACKAGES_RCLONE=(rclone fuse3)
PACKAGES_SLOW=("${PACKAGES_GATE[@]}" "${PACKAGES_IMPORTED[@]}" "${PACKAGES_BROWSER[@]}" fio
    "${PACKAGES_FILE_SYSTEMS[@]}" "${PACKAGES_RCLONE[@]}" "${PACKAGES_DOCS[@]}")
PACKAGES_GO=(golang-go golang-github-{gomodule-redigo,fzambia-sentinel,mna-redisc,bradfitz-gomemcache}-dev)
PACKAGES_RELEASED=(liblua5.1-0-dev) # the last release needs these to build, whatever this one needs
PACKAGES_MACHINES=("${PACKAGES_DEB[@]}" debootstrap eatmydata bubblewrap openssh-client iproute2)
PACKAGES_DEPLOY=("${PACKAGES_DEB[@]}" python3-jsonschema docker-compose systemd zsh fish
    qemu-system-x86 e2fsprogs iproute2)

PYTEST_FOLDERS=(tests/clients tests/deploy tests/cluster)
PYTEST_TARGETS=(node/all client/all bench/all tests/programs/all) # what the tests in Python run
ANY='quick or not quick' # as marks for pytest
# Most tests wait much of the time, so one more runs than there are cores.
JOBS=${TORC_TEST_JOBS:-$((CORES < 8 ? CORES + 1 : 8))}
# A test of failover has short leases, which lapse if its nodes wait for a core. So each has two cores to itself.
FAILOVER_JOBS=$((CORES < 4 ? 1 : CORES < 16 ? CORES / 2 : 8))

RESULTS=build-results/latest # of this run; a part has a folder of its own
STAGES=()                    # that have run
declare -A IDLE_JOBS         # the process of each, by its name
LAST_IDLE_JOB=''

# shellcheck source=tools/test_parts.sh
source tools/test_parts.sh
# shellcheck source=tools/dev_parts.sh
source tools/dev_parts.sh
# shellcheck source=tools/dev_choice.sh
source tools/dev_choice.sh

# ---------------------------------------------------------------------------------- stages

# totals STAGE...: fails unless each has passed.
totals() {
    $PYTHON tools/test_totals.py "$RESULTS" "$@"
}

# stage NAME COMMAND...: a failure does not end the run, so that one run tells everything.
stage() {
    local name=$1 started=$SECONDS status=0
    shift
    STAGES+=("$name")
    if reuse_result "$name"; then
        say "== $name has already passed on these files"
        return
    fi
    say "== $name"
    "$@" </dev/null || status=$?
    # A runner that is stopped reports only the tests that it has finished.
    if [ $status -ne 0 ] && totals "$name" >/dev/null; then
        say "== $name ended early, with the status $status"
        rm "$RESULTS/$name.xml"
    fi
    record_result "$name"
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
        --output-junit "$ROOT/$RESULTS/${STAGES[-1]}.xml" "$@" |
        grep --line-buffered -vE '^ *[0-9]+/[0-9]+ Test .* Passed|^ *Start +[0-9]+:|^Internal ctest'
}

# run_pytest PRESET [PYTEST ARGUMENTS...]: the tests of one file run in one process, in their order.
# Without --foreground, Ctrl-C would not reach pytest.
run_pytest() {
    local preset=$1
    shift
    TORC_BUILD=$ROOT/$(build_dir "$preset") with_fixed_addresses \
        timeout --foreground --signal INT --kill-after=30 7200 \
        "$PYTHON" -m pytest -q -p no:cacheprovider -n "$JOBS" --dist loadfile --max-worker-restart 0 \
        --durations 5 --junitxml "$RESULTS/${STAGES[-1]}.xml" "$@"
}

# run_steady STAGE PRESET MARKS [PYTEST ARGUMENTS...]: the tests with these marks that test no failover.
run_steady() {
    stage "$1" run_pytest "$2" -m "($3) and not failover" "${@:4}"
}

# run_failover STAGE PRESET MARKS [PYTEST ARGUMENTS...]: the others.
run_failover() {
    JOBS=$FAILOVER_JOBS stage "$1" run_pytest "$2" -m "($3) and failover" "${@:4}"
}

# run_simulations [CTEST ARGUMENTS...]: they have virtual time, so it does not matter how long they wait for a core.
run_simulations() {
    local JOBS=$CORES
    CTEST_SECONDS=4800 CK_TIMEOUT_MULTIPLIER=20 stage sim run_ctest release "$@"
}

# run_lint: its result counts as one test.
run_lint() {
    local failure=''
    (verb_lint) || failure='<failure/>'
    say "<testsuite><testcase name='lint'>$failure</testcase></testsuite>" >"$RESULTS/lint.xml"
}

# when_idle STAGE COMMAND...: queues a command that runs this stage, for the time that waiting tests leave. Such jobs
# run one after the other.
when_idle() {
    local name=$1 previous=$LAST_IDLE_JOB
    shift
    (
        self=$BASHPID
        chrt --idle --pid 0 "$self" || renice -n 19 -p "$self"
        [ -z "$previous" ] || tail --pid "$previous" --sleep-interval 0.2 -f /dev/null
        "$@"
    ) >"$RESULTS/$name.log" 2>&1 </dev/null &
    LAST_IDLE_JOB=$!
    IDLE_JOBS[$name]=$!
}

# await_stage STAGE: of when_idle.
await_stage() {
    wait "${IDLE_JOBS[$1]}" || true # its results say so
    STAGES+=("$1")
    cat "$RESULTS/$1.log"
}

begin_results() {
    rm -rf "$RESULTS"
    mkdir -p "$RESULTS"
}

# ---------------------------------------------------------------------------------- preparation

# need_for_nodes [PACKAGE...]: what all tests of real nodes need, and these packages.
need_for_nodes() {
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_QUICK[@]}" "$@"
    tools/control_redis.sh >/dev/null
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
    build "$1" "${PYTEST_TARGETS[@]}"
    wait $compiler || true # the tests say what is wrong
}

# build_quietly WHAT COMMAND...
build_quietly() {
    local started=$SECONDS
    ("${@:2}") >"$RESULTS/build.log" 2>&1 || die "$(cat "$RESULTS/build.log")"
    say "== building $1 took $((SECONDS - started)) s"
}

# ---------------------------------------------------------------------------------- the quick tier

run_quick_tier() {
    local preset
    need_for_nodes
    begin_results
    preset=$(usual_preset)
    build_programs "$preset"
    build_tests "$preset" -E '^sim/' -LE gate
    build_tests "$preset" -L quick
    stage unit run_ctest "$preset" -E '^sim/' -LE gate
    stage sim-quick run_ctest "$preset" -L quick
    stage nodes-quick run_pytest "$preset" tests/cluster --gate -m quick
    say "== the quick tier took $SECONDS s"
    totals "${STAGES[@]}"
}

verb_test() {
    [[ $JOBS =~ ^[1-8]$ ]] || die "TORC_TEST_JOBS wants a number from 1 to 8, not '$JOBS'"
    unset PYTHONDONTWRITEBYTECODE # or each process of pytest compiles all tests again, for ten seconds
    case ${1:-} in
    '') run_quick_tier ;;
    --gate)
        [[ $# -eq 1 || $* == '--gate --no-failover' ]] || die "test --gate takes only --no-failover"
        run_gate "${@:2}"
        ;;
    --all)
        [ $# -le 2 ] || die "test --all takes only one part"
        if [ $# -eq 1 ]; then run_all_parts; else run_part "$2"; fi
        ;;
    *) run_choice "$@" ;;
    esac
}
