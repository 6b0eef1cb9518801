# shellcheck shell=bash
# shellcheck disable=SC2046,SC2207,SC2034 # lists of files; variables that the other files read
# The parts of `./dev test --all`: what each installs, builds and runs. tools/dev_parts.sh runs them.
#
# A part takes about half an hour on two cores, from a fresh clone. Split one that takes longer. Stages choose tests by
# folders, marks and labels, and one of each kind takes the rest, so a new test is in a part without being listed.
# tests/cluster/tools/test_parts.py checks that no test is lost, and that none runs twice.

# Each has a function part_NAME below.
PARTS=(gate nodes failover data-failover upgrades clients packages fleet readme simulations scenarios variants
    asan-units asan-simulations asan-nodes asan-threads tsan-nodes tsan-threads)

# Folders whose tests of failover have a part of their own.
DATA_FOLDERS=(tests/cluster/{compression,export,flash,memory,persistence,replicas,tenants})
# The tests on machines with a real systemd.
FLEET_FILES=(tests/deploy/test_fleet.py tests/deploy/test_production.py)
README_TEST=tests/deploy/test_readme.py
# It reads every page. So it runs beside the manual's examples, and a change of the README voids no further part.
SITE_TEST=tests/cluster/tools/test_site.py
SCENARIO_SHARDS='^sim/real_scripted_[0-9]+$'

# Folders of tests/unit whose code deals with threads, sockets and slots.
NODE_ROOMS='os|config|core|bus|replicas|memory|requests|tracking|transactions|scripts|observe|control|node'
CLIENT_THREADS='engine|futures|get_or_load|near_cache|near_table|event_loop|subscribe|consume'
NEEDS_SIMULATOR='^sim/|^fuzz-smoke/node$'

# Files of tests/cluster that also run against nodes with sanitizers, by their names. In the first group
# threads share most, and requests outlive their clients. In the others clients, peers and replicas come and go.
SANITIZED_FEATURES='.*(transaction|watch|several_slots|script|function|pubsub|message|event|observer|track|block).*'
SANITIZED_CLIENTS='any_key|bad_input|client|direct|lists|long_pipelines|round_trips|transport|trunks'
SANITIZED_CLIENTS+='|merging|merging_pipelines|paused_replica|unconfirmed_replies|unwritable_state'
SANITIZED_FAULTS='node_faults|formation|once|replication'
SANITIZED_LIBTORC=(tests/cluster/libtorc/test_client_{differential,every_command,loads,scripts,transactions}.py
    tests/cluster/libtorc/test_client_{databases,fork,freeze,rotation,quick_lane,planned_stops}.py
    tests/cluster/libtorc/test_client_fleet.py::test_a_fleet_keeps_its_promises)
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

# ---------------------------------------------------------------------------------- what a result depends on

# unused_by PART: the files whose change does not void the part's result, as patterns of git. All others count, so
# leave a file out of these lists when in doubt.
unused_by() {
    local pages=('*.md' docs)
    case $1 in
    gate | clients | readme) ;;
    simulations | scenarios | variants | asan-units | asan-simulations)
        printf '%s\n' "${pages[@]}" tests/{clients,cluster,deploy,soak}
        ;;
    # A few of their tests compare a page with the node. The same tests run without a sanitizer, where the page counts.
    asan-nodes | asan-threads | tsan-nodes | tsan-threads)
        printf '%s\n' "${pages[@]}" tests/{deploy,sim,soak,unit}
        ;;
    nodes | failover | data-failover | upgrades | packages | fleet) say README.md ;;
    esac
}

# ---------------------------------------------------------------------------------- choosing tests

# cluster_files REGEX: the files tests/cluster/*/test_NAME.py whose NAME matches. Not the comparisons with Redis
# and the tests of libtorc's parts: they spend their time outside the node.
cluster_files() {
    printf '%s\n' tests/cluster/*/test_*.py | grep -E "/test_($1)\.py$" | grep -vE '/test_(differential|client)_'
}

# unthreaded FILE...: those that run_threaded_features does not run.
unthreaded() {
    printf '%s\n' "$@" | grep -vFf <(printf '%s/\n' "${THREADED_FOLDERS[@]}"; cluster_files "$THREADED_FILES")
}

# The unit tests in which TSan can find a race, as ROOM/test_NAME|... The sandbox's thread only gives it a stack.
threaded_units() {
    local others
    others=$(grep -lE 'pthread_create|helpers_start|resolver_create' tests/unit/*/test_*.c |
        sed -nE "s@^tests/unit/(($NODE_ROOMS)/test_.*)\.c\$@\1@p" | grep -vx scripts/test_sandbox | paste -sd '|')
    echo "client/test_($CLIENT_THREADS)|$others"
}

# ---------------------------------------------------------------------------------- the gate

# run_with_many_workers MARKS
run_with_many_workers() {
    TORC_TEST_OPTIONS='--threads 16' run_steady nodes-16 release "$1" --gate $(cluster_files "$MANY_WORKERS")
}

# part_gate [--no-failover]: lint and the simulations take the time that the other stages leave, since no clock
# matters to them.
part_gate() {
    need_for_nodes "${PACKAGES_GATE[@]}" "${PACKAGES_RELEASED[@]}" "${PACKAGES_LINT[@]}"
    say "== installing took $SECONDS s"
    need_node_modules &
    local installer=$!
    when_idle lint stage lint run_lint
    build_quietly 'the programs' build_programs release
    build_quietly 'the simulators' build_tests release -L 'quick|gate' -R '^sim/'
    build_quietly 'the unit tests' build release
    build_quietly 'the last release' tools/build_released.sh
    wait $installer
    when_idle sim run_simulations -R '^sim/' -L 'quick|gate'

    [ $# -gt 0 ] || run_failover failover release "$ANY" --gate "${PYTEST_FOLDERS[@]}"
    stage unit run_ctest release -E '^sim/'
    run_steady nodes release "$ANY" --gate "${PYTEST_FOLDERS[@]}"
    run_with_many_workers 'quick or promise'
    await_stage sim
    await_stage lint
    say "== the gate took $SECONDS s"
}

# ---------------------------------------------------------------------------------- real nodes outside the gate

# prepare_nodes [PACKAGE...]
prepare_nodes() {
    need_for_nodes "${PACKAGES_GATE[@]}" "$@"
    build_programs release
    # One at a time, tests of failover take an hour, and mostly wait. Without a sanitizer, one core for each is enough.
    FAILOVER_JOBS=$((CORES < 8 ? CORES : 8))
}

build_last_release() {
    need_packages "${PACKAGES_RELEASED[@]}"
    tools/build_released.sh >/dev/null
}

part_nodes() {
    prepare_nodes "${PACKAGES_SLOW[@]}"
    run_steady nodes release 'nightly and not last_release' tests/cluster --ignore=$SITE_TEST
    run_with_many_workers 'not (quick or promise)'
}

part_failover() {
    prepare_nodes "${PACKAGES_SLOW[@]}"
    run_failover failover release 'nightly and not last_release' tests/cluster --ignore=$SITE_TEST \
        "${DATA_FOLDERS[@]/#/--ignore=}"
}

part_data_failover() {
    prepare_nodes "${PACKAGES_SLOW[@]}"
    run_failover failover release 'nightly and not last_release' "${DATA_FOLDERS[@]}"
}

part_upgrades() {
    prepare_nodes "${PACKAGES_SLOW[@]}"
    build_last_release
    run_steady nodes release 'nightly and last_release' tests/cluster
    run_failover failover release 'nightly and last_release' tests/cluster
}

part_clients() {
    prepare_nodes "${PACKAGES_IMPORTED[@]}" "${PACKAGES_PROGRAMS[@]}" "${PACKAGES_GO[@]}" "${PACKAGES_BROWSER[@]}" \
        "${PACKAGES_DOCS[@]}"
    need_node_modules
    build release sim_real # an example of the manual runs it
    run_steady nodes release nightly tests/clients
    run_failover failover release nightly tests/clients
    stage site run_pytest release $SITE_TEST
}

part_packages() {
    prepare_nodes "${PACKAGES_DEPLOY[@]}"
    build_last_release
    need_node_modules
    run_steady nodes release nightly tests/deploy --ignore=$README_TEST
    run_failover failover release nightly tests/deploy --ignore=$README_TEST "${FLEET_FILES[@]/#/--ignore=}"
}

part_fleet() {
    prepare_nodes "${PACKAGES_MACHINES[@]}"
    build_last_release
    run_failover failover release nightly "${FLEET_FILES[@]}"
}

part_readme() {
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_QUICK[@]}" "${PACKAGES_MACHINES[@]}"
    build release torc-node # tests/conftest.py lets no test run without it
    # The one test takes longer than pytest.ini allows.
    JOBS=1 stage readme run_pytest release -o faulthandler_timeout=0 $README_TEST
}

# ---------------------------------------------------------------------------------- simulations outside the gate

# prepare_ctest PRESET [CTEST ARGUMENTS...]
prepare_ctest() {
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_CTEST[@]}"
    build_tests "$@"
}

# run_nightly_simulations [CTEST ARGUMENTS...]
run_nightly_simulations() {
    prepare_ctest release -LE 'quick|gate' "$@"
    run_simulations -LE 'quick|gate' "$@"
}

part_simulations() {
    run_nightly_simulations -R '^sim/' -E "$SCENARIO_SHARDS"
}

part_scenarios() {
    run_nightly_simulations -R "$SCENARIO_SHARDS"
}

# ---------------------------------------------------------------------------------- unit tests in other builds

# run_units STAGE PRESET [CTEST ARGUMENTS...]
run_units() {
    local JOBS=${TORC_TEST_JOBS:-$CORES} # these do not wait, and some need a core to stay within their limits
    prepare_ctest "${@:2}"
    CTEST_SECONDS=2400 stage "$1" run_ctest "${@:2}"
}

# Where hiredis is that old no other test has RESP3. Another one is Debian's, by Debian's keys.
run_with_newer_hiredis() {
    [[ $(pkg-config --modversion hiredis) == 0.* && -e /usr/share/keyrings/debian-archive-keyring.gpg ]] ||
        return 0
    need_packages ca-certificates curl
    tools/newer_hiredis.sh build-hiredis1/package
    run_units unit-hiredis1 hiredis1 -R '^client/test_(near|reply|no_memory|subscribe)'
}

part_variants() {
    # What meets a limit that is smaller; where each allocation fails in turn that makes no difference.
    # No frame is as large there as those of test_outgoing.
    run_units unit-tiny-limits tiny -R "^((resp|commands|$NODE_ROOMS)/|store/test_(list|zset))" -E 'no_memory|test_outgoing'
    run_with_newer_hiredis
    need_packages "${PACKAGES_CLANG[@]}"
    run_units unit-tsan tsan -R "^($(threaded_units))"
}

part_asan_units() {
    run_units unit-asan debug -E "$NEEDS_SIMULATOR"
}

part_asan_simulations() {
    run_units sim-asan debug -R "$NEEDS_SIMULATOR"
}

# ---------------------------------------------------------------------------------- real nodes under sanitizers

allow_for_asan() {
    export TORC_TEST_PATIENCE=3 TORC_TEST_OPTIONS='--stuck-after-ms 20000'
    export ASAN_OPTIONS=verify_asan_link_order=0 # some tests preload a library that imitates a disk or a clock
}

prepare_asan() {
    need_for_nodes "${PACKAGES_GATE[@]}"
    build_programs debug
    allow_for_asan
}

# The preset uses clang: gcc 12 has an older runtime of TSan, under which nodes are much slower.
# Under TSan a view of 16384 slots takes each node a second. So few tests with nodes of their own run, one at a time.
prepare_tsan() {
    need_for_nodes "${PACKAGES_GATE[@]}" "${PACKAGES_CLANG[@]}"
    build tsan torc-node torc-ring torc-bench tests/programs/all client/examples/all
    export TORC_TEST_PATIENCE=10 TORC_TEST_OPTIONS='--threads 3 --proxy-timeout-ms 60000'
    JOBS=1
}

# run_threaded_features SANITIZER PRESET
run_threaded_features() {
    run_steady "flash-and-tenants-$1" "$2" "$ANY" --gate "${THREADED_FOLDERS[@]}"
    run_steady "collector-$1" "$2" "$ANY" "$COLLECTOR_TEST"
    # A sanitizer holds freed memory back, so a node's size says nothing.
    run_steady "threads-$1" "$2" 'not counted and not peak' --gate $(cluster_files "$THREADED_FILES")
}

# run_sanitized_libtorc SANITIZER PRESET: only the programs that use libtorc have the sanitizer, not the nodes.
run_sanitized_libtorc() {
    need_for_nodes "${PACKAGES_GATE[@]}"
    build_programs release
    build "$2" tests/programs/all client/examples/all
    build_last_release
    TORC_CLIENT_BUILD=$ROOT/$(build_dir "$2") JOBS=$FAILOVER_JOBS \
        stage "libtorc-$1" run_pytest release "${SANITIZED_LIBTORC[@]}"
}

part_asan_nodes() {
    prepare_asan
    build_last_release
    # A sanitizer replaces jemalloc, so no node knows its size, or what a request has taken. Some tests depend on that.
    local sized='a_loop_of_commands_ends_when_memory_is_full or past_the_limit_an_error'
    sized+=' or keys_with_their_entries or a_full_cache or share_of_indexed_keys or an_index_that_does_not_fit'
    sized+=' or groups_count_against or test_search_limits and not (definitions or prefixes or administrator)'
    local files=($(cluster_files "$SANITIZED_FEATURES|$SANITIZED_CLIENTS")
        tests/cluster/*/test_{differential_{compressed,flash,memcached},json_model,search_*}.py)
    run_steady nodes-asan debug 'not (resident or peak)' --gate -k "not ($sized)" $(unthreaded "${files[@]}")
    run_failover failover-asan debug 'not (resident or peak)' --gate -k "not ($sized)" "${files[@]}"
    TORC_TEST_OPTIONS+=' --io poll'
    files=($(cluster_files "$SANITIZED_FAULTS")
        tests/cluster/requests/test_large_values.py::test_large_values_arrive_whole_and_in_order_in_any_command)
    run_steady nodes-asan-poll debug "$ANY" --gate "${files[@]}"
    run_failover failover-asan-poll debug "$ANY" --gate "${files[@]}"
}

part_asan_threads() {
    run_sanitized_libtorc asan debug
    prepare_asan
    run_threaded_features asan debug
}

part_tsan_nodes() {
    prepare_tsan
    run_steady nodes-tsan tsan quick $(unthreaded $(cluster_files "$SANITIZED_FEATURES")) \
        -k 'not every_pair_of_kinds and not a_huge_name' # long work of one thread: minutes under TSan
    TORC_TEST_OPTIONS='--threads 16 --proxy-timeout-ms 60000'
    run_steady replication-tsan tsan "$ANY" --gate $(cluster_files 'replication|wait|workers_in_use')
    TORC_TEST_OPTIONS='--proxy-timeout-ms 60000 --stuck-after-ms 60000'
    run_failover failover-tsan tsan "$ANY" --gate $(cluster_files "$FAILOVERS")
}

part_tsan_threads() {
    need_packages "${PACKAGES_CLANG[@]}"
    run_sanitized_libtorc tsan tsan
    prepare_tsan
    run_threaded_features tsan tsan
}
