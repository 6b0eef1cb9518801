# shellcheck shell=bash
# `./dev lint`, which reads this file: one function for each check.

c_files() {
    find base ring rdb replication node client bench tests -name '*.[ch]' -not -path '*/node_modules/*' |
        sort
}

lint_layers() {
    local status=0 wrong
    tools/check_layers.py || status=1
    tools/check_levels.py || status=1
    wrong=$(find base ring rdb replication node/store node/resp client/rules -name '*.[ch]' -not -path base/log.c \
        -not -path base/log_writer.c -exec grep -nHE \
        '^ *# *include *<(ev|pthread|threads|time|poll|netdb|sys/(socket|time|epoll)|netinet/.*|arpa/.*)\.h>' \
        {} + || true)
    [ -z "$wrong" ] || { say "$wrong"; say "no sockets, clocks, threads or libev in pure code"; status=1; }
    return $status
}

lint_docs() {
    tools/check_docs.py && tools/make_compatibility.py --check && tools/make_commands.py --check &&
        tools/render_chart.sh --check-digest && tools/check_workflows.sh --check-digest
}

# Files from before these checks are named in .flake8 and mypy.ini.
lint_python() {
    flake8 bench tests tools && mypy && lint_test_rooms
}

lint_test_rooms() {
    local wrong
    wrong=$(find tests/cluster -maxdepth 1 -name '*.py'
        grep -rnE --include '*.py' --exclude-dir node_modules '^ *(from|import) (test|trial)_' tests bench || true)
    [ -z "$wrong" ] ||
        { say "$wrong"; say "a test lies in a room, and what tests share in tests/cluster/support/"; return 1; }
}

lint_format() {
    c_files | xargs clang-format --dry-run -Werror
}

lint_shell() {
    local scripts
    scripts=$(find bench tools tests -name '*.sh' -not -path '*/node_modules/*')
    # shellcheck disable=SC2086 # one word for each script
    shellcheck --external-sources dev .ci/run client/ring/torc-ring.bash deploy/torc-{backup,fleet,probe,kubernetes} deploy/debian/*.{postinst,prerm,postrm} $scripts
}

# A header that a source file includes first compiles alone, or the build would fail.
lint_headers() {
    local flags first
    first=$(c_files | grep '\.c$' | xargs grep -hm 1 '^#' | sed -n 's/^#include "\(.*\)"$/\1/p')
    flags=$(pkg-config --cflags libxxhash hiredis jansson check lua5.1)
    # shellcheck disable=SC2016 # expanded by the inner shell
    c_files | grep '\.h$' | grep -vxFf <(say "$first") | xargs -P "$CORES" -I{} sh -c '
        gcc -std=c17 -fsyntax-only -Wall -Wextra -Werror -D_GNU_SOURCE -I. -Iclient/include $2 \
            -include "$1" -x c /dev/null || { echo "$1 does not compile alone"; exit 1; }' \
        lint {} "$flags"
}

# Files in C that have new code since the last release, committed or not, themselves or in their own header. Moves,
# #includes and comments do not count.
changed_c_files() {
    local released
    released=$(tail -n 1 tools/released_commits.txt)
    git diff --find-renames --diff-filter=d --unified=0 --no-prefix "$released" -- '*.[ch]' |
        awk '/^\+\+\+ / { file = $2; next } /^\+/ && !/^\+(#include|$| *\/\*| +\* )/ && !seen[file]++ { print file }' |
        sed 's/\.h$/.c/' && git ls-files --others --exclude-standard -- '*.c'
}

# With -Werror, clang-tidy also reports the warnings of clang, the second compiler. Only with LINT_ALL it reads the
# files that the last release has already passed with.
lint_tidy() {
    if [ -n "${LINT_ALL:-}" ]; then
        (build clang node/all client/all bench/all) && c_files | tools/tidy.py --analyze build-clang
    else
        (configure clang) && changed_c_files | tools/tidy.py build-clang
    fi
}

verb_lint() {
    case ${1:-} in
    '') ;;
    --all | --tests) export LINT_ALL=1 ;;
    *) die "lint: unknown argument '$1'; accepted: --all" ;;
    esac
    need_packages "${PACKAGES_BUILD[@]}" "${PACKAGES_LINT[@]}"
    local check failed=() started
    for check in layers docs format shell python headers tidy; do
        started=$SECONDS
        if "lint_$check"; then
            printf 'lint %-8s ok, %d s\n' $check $((SECONDS - started))
        else
            printf 'lint %-8s FAILED\n' $check
            failed+=("$check")
        fi
    done
    [ ${#failed[@]} -eq 0 ] || die "lint failed: ${failed[*]}"
}
