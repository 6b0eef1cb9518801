# shellcheck shell=bash
# `./dev test PATH` and `./dev test PATTERN`: they install, build and run no more than the chosen tests need.
#
# tools/test_choice.py chooses among the unit tests and simulations, and tests/cluster/support/listing.py among the
# tests in Python. Both print a line for each test, whose first field is `run` or `slow`.

CHOSEN_PRESET=''
SLOW_PATHS_SHOWN=8

# field KIND NUMBER LISTING: that field of the lines of one kind; each value once.
field() {
    awk -F '\t' -v kind="$1" -v number="$2" '$1 == kind && $number != "" && !seen[$number]++ { print $number }' "$3"
}

# ---------------------------------------------------------------------------------- unit tests and simulations

# run_chosen_ctests [ARGUMENTS OF test_choice.py...]
run_chosen_ctests() {
    local listing=$RESULTS/ctest.list programs
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_CTEST[@]}"
    (build "$CHOSEN_PRESET" help) >/dev/null # configures, builds nothing
    $PYTHON -B tools/test_choice.py "$(build_dir "$CHOSEN_PRESET")" "$@" >"$listing"
    mapfile -t programs < <(field run 3 "$listing")
    [ ${#programs[@]} -gt 0 ] || return 0
    build "$CHOSEN_PRESET" "${programs[@]}"
    CTEST_SECONDS=4800 stage unit run_ctest "$CHOSEN_PRESET" -R "^($(field run 2 "$listing" | paste -sd '|'))\$"
}

# run_named_ctest PATH NAME: in a unit test NAME is a function, and elsewhere one of the program's tests.
run_named_ctest() {
    if [[ $1 == tests/unit/*.c ]]; then
        grep -qF "START_TEST($2)" "$1" || die "$1 has no test that is named '$2'"
        TORC_TEST_NAME=$2 run_chosen_ctests "$1"
    else
        run_chosen_ctests --name "$2" "$1"
    fi
}

# ---------------------------------------------------------------------------------- tests in Python

# with_helpers FILE...: these files, and the modules of the tests that they import, also through others.
with_helpers() {
    local -A seen=()
    local file module
    while [ $# -gt 0 ]; do
        file=$1
        shift
        [[ -e $file && -z ${seen[$file]:-} ]] || continue
        seen[$file]=yes
        say "$file"
        while read -r module; do
            set -- "$@" {"${file%/*}",tests/cluster/support}/"$module.py"
        done < <(sed -nE 's/^ *(from|import) (\w+).*/\2/p' "$file")
    done
}

# need_for_files FILE...: what these tests need. That shows in their names, or in their text.
need_for_files() {
    local sources packages=()
    mapfile -t sources < <(with_helpers "$@")
    ! grep -qE '"valgrind"|netns' "${sources[@]}" || packages+=("${PACKAGES_GATE[@]}")
    ! grep -q '^from selenium' "${sources[@]}" || packages+=("${PACKAGES_BROWSER[@]}")
    ! grep -q mkfs "${sources[@]}" || packages+=(e2fsprogs)
    ! grep -qE '"(xfs|btrfs)"' "${sources[@]}" || packages+=("${PACKAGES_FILE_SYSTEMS[@]}")
    ! grep -q '"rclone"' "${sources[@]}" || packages+=("${PACKAGES_RCLONE[@]}")
    [[ $* != *test_site.py* ]] || packages+=("${PACKAGES_DOCS[@]}")
    [[ $* != *test_bench.py* ]] || packages+=("${PACKAGES_GATE[@]}" fio)
    [[ $* != *test_examples.py* ]] || packages+=("${PACKAGES_GATE[@]}")
    [[ $* != *tests/deploy/* ]] || packages+=("${PACKAGES_DEPLOY[@]}" "${PACKAGES_MACHINES[@]}")
    [[ ! $* =~ _programs|test_over_tls|test_replica_clients ]] || packages+=("${PACKAGES_PROGRAMS[@]}")
    need_for_nodes "${packages[@]}"
    [[ ! $* =~ _programs|test_(over_tls|replica_clients|containers|ioredis|examples) ]] || need_node_modules
}

# prepare_pytests LISTING: builds what its tests run.
prepare_pytests() {
    local options=${TORC_TEST_OPTIONS:-} targets=("${PYTEST_TARGETS[@]}")
    ! grep -q '\[go[]-]' "$1" || need_packages "${PACKAGES_GO[@]}"
    ! grep -qF 'test_the_examples_of[docs/connect.md]' "$1" ||
        need_packages "${PACKAGES_PROGRAMS[@]}" "${PACKAGES_GO[@]}"
    ! grep -qF 'test_the_examples_of[docs/internals/proof.md]' "$1" || targets+=(sim_real)
    build "$CHOSEN_PRESET" "${targets[@]}"
    [ -z "$(field run 4 "$1")" ] || build_last_release
    if [ "$CHOSEN_PRESET" = debug ]; then
        allow_for_asan
        TORC_TEST_OPTIONS+=" $options"
    fi
}

# run_listed_pytests LISTING MARKS PYTEST ARGUMENTS...
run_listed_pytests() {
    local listing=$1 kinds files
    shift
    kinds=$(field run 3 "$listing")
    [ -n "$kinds" ] || return 0
    prepare_pytests "$listing"
    mapfile -t files < <(files_of "$listing")
    local JOBS=$((${#files[@]} < JOBS ? ${#files[@]} : JOBS)) # a file runs in one process
    [[ $kinds != *steady* ]] || run_steady nodes "$CHOSEN_PRESET" "$@"
    [[ $kinds != *failover* ]] || run_failover failover "$CHOSEN_PRESET" "$@"
}

# files_of LISTING: those with tests to run.
files_of() {
    field run 2 "$1" | sed 's/::.*//' | sort -u
}

# ---------------------------------------------------------------------------------- paths and patterns

# path_in_tests ARGUMENT: the file or folder as tests/..., with its ::NAME. Fails if it is not there.
path_in_tests() {
    local path=${1%%::*} start found tests
    tests=$(readlink -f tests)
    for start in "$CALLER_DIR" "$ROOT"; do
        if found=$(cd "$start" && readlink -e -- "$path") && [[ $found/ == "$tests"/* ]]; then
            say "tests${found#"$tests"}${1#"$path"}"
            return
        fi
    done
    return 1
}

# run_paths PATH[::NAME]...
run_paths() {
    local path files=() scripts for_ctest=() for_pytest=() listing=$RESULTS/pytest.list
    [[ $# -eq 1 || $* != *::* ]] || die "test: give only one path with ::NAME"
    for path; do
        mapfile -t scripts < <(find "${path%%::*}" -name node_modules -prune -o -name 'test_*.py' -print)
        [[ ${path%%::*} != *.py ]] || scripts=("${path%%::*}") # also a trial
        if [ ${#scripts[@]} -gt 0 ]; then
            for_pytest+=("$path")
            files+=("${scripts[@]}")
        fi
        if [ -n "$(find "${path%%::*}" -name node_modules -prune -o -name '*.c' -print -quit)" ]; then
            for_ctest+=("$path")
        fi
    done
    if [[ ${for_ctest[*]} == *::* ]]; then
        run_named_ctest "${1%%::*}" "${1#*::}"
    elif [ ${#for_ctest[@]} -gt 0 ]; then
        run_chosen_ctests "${for_ctest[@]}"
    fi
    if [ ${#for_pytest[@]} -gt 0 ]; then
        need_for_files "${files[@]}"
        $PYTHON tests/cluster/support/listing.py "${for_pytest[@]}" >"$listing" </dev/null
        run_listed_pytests "$listing" "$ANY" "${for_pytest[@]}"
    fi
}

# run_pattern PATTERN
run_pattern() {
    local listing=$RESULTS/pytest.list files
    need_for_nodes
    run_chosen_ctests --pattern "$1"
    $PYTHON tests/cluster/support/listing.py --pattern "$1" "${PYTEST_FOLDERS[@]}" >"$listing" </dev/null
    mapfile -t files < <(files_of "$listing")
    run_listed_pytests "$listing" quick --gate -k "$1" "${files[@]}"
}

say_what_is_left_out() {
    local paths count listing=$RESULTS/left-out.txt
    cat "$RESULTS"/*.list 2>/dev/null | sed -n 's@^slow\t@./dev test @p' >"$listing.all" || true
    count=$(wc -l <"$listing.all")
    [ "$count" -gt 0 ] || return 0
    uniq "$listing.all" >"$listing"
    paths=$(wc -l <"$listing")
    say $'\n'"== slow tests that are left out: $count. These commands run them:"
    head -n $SLOW_PATHS_SHOWN "$listing"
    [ "$paths" -le $SLOW_PATHS_SHOWN ] || say "$listing has $((paths - SLOW_PATHS_SHOWN)) more."
}

# run_choice [--asan] PATH[::NAME]... | [--asan] PATTERN
run_choice() {
    local argument path paths=() patterns=()
    CHOSEN_PRESET=$(usual_preset)
    for argument; do
        if [ "$argument" = --asan ]; then
            CHOSEN_PRESET=debug
        elif [[ $argument == -* ]]; then
            die "test: unknown argument '$argument'; accepted: a path, a pattern, --asan, --gate, --all"
        elif path=$(path_in_tests "$argument"); then
            paths+=("$path")
        elif [[ $argument =~ ^(tests|\.\.?)?/|/.*\.(c|h|py)$|:: ]]; then
            die "test: '${argument%%::*}' is no file or folder in tests/"
        else
            patterns+=("$argument")
        fi
    done
    [[ (${#paths[@]} -gt 0 && ${#patterns[@]} -eq 0) || (${#paths[@]} -eq 0 && ${#patterns[@]} -eq 1) ]] ||
        die "test: give paths in tests/, or one pattern"
    begin_results
    if [ ${#paths[@]} -gt 0 ]; then run_paths "${paths[@]}"; else run_pattern "${patterns[0]}"; fi
    say_what_is_left_out
    if [ ${#STAGES[@]} -eq 0 ]; then
        [ ${#paths[@]} -gt 0 ] || die "no quick test has a name that matches '${patterns[0]}'"
        die "found no test in ${paths[*]}; give the file of a test, or its folder"
    fi
    totals "${STAGES[@]}"
}
