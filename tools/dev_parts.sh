# shellcheck shell=bash
# Runs the parts of tools/test_parts.sh, and keeps their results so that an interrupted run resumes.
#
#   build-results/PART/                        the results and logs of the part's latest run
#   build-results/kept/DIGEST/PART/STAGE.xml   the result of a stage that has passed
#   build-results/kept/DIGEST/PART/line        the closing line of a part that has run to its end
#
# DIGEST stands for the files of the checkout and the settings, so a change of either needs new results.

SETTINGS='' # the variables that change what the tests do
DIGEST=''   # at the start of this run
KEPT=''     # the folder of this part's kept results; empty if the run is no part
RESUMES=''  # whether stages with a kept result are skipped
TITLE=''    # the part's name, commit and settings
VERDICT='no result'

# ---------------------------------------------------------------------------------- kept results

# Of the settings, and of all files that git does not ignore, committed or not. Tests execute the manual too.
digest() {
    {
        say "$SETTINGS"
        [ -z "${TORC_NODE_PROGRAM:-}" ] || cat "$TORC_NODE_PROGRAM"
        git ls-files -z --cached --others --exclude-standard | LC_ALL=C sort -zu |
            tar --create --null --no-recursion --files-from - --ignore-failed-read --mtime @0 2>/dev/null
    } | sha256sum | cut -c 1-16
}

take_digest() {
    command -v git >/dev/null || need_packages git
    git rev-parse HEAD >/dev/null || die "the gate and --all need a git clone"
    local counted='TORC_|PYTEST_ADDOPTS|CK_(RUN|INCLUDE|EXCLUDE)_|[A-Z]+SAN_OPTIONS'
    local harmless='TORC_(DEBUG_LEVEL|DEV_[A-Z]+|TEST_JOBS|TEST_PATIENCE)='
    SETTINGS=$(env | sed -nE "/^$harmless/d; /^($counted)/p" | LC_ALL=C sort | paste -sd ' ')
    DIGEST=$(digest)
}

files_have_changed() {
    [ "$(digest)" != "$DIGEST" ]
}

# reuse_result STAGE: fails if the stage must run.
reuse_result() {
    [[ -n $RESUMES && -e $KEPT/$1.xml ]] && cp "$KEPT/$1.xml" "$RESULTS/"
}

# record_result STAGE: a failure also takes an earlier pass back.
record_result() {
    if [ -z "$KEPT" ] || files_have_changed; then
        return
    elif totals "$1" >/dev/null; then
        cp "$RESULTS/$1.xml" "$KEPT/$1.new"
        mv "$KEPT/$1.new" "$KEPT/$1.xml" # all of it, or nothing
    else
        rm -f "$KEPT/$1.xml" "$KEPT/line"
    fi
}

# has_passed PART
has_passed() {
    grep -qs ': passed in ' "build-results/kept/$DIGEST/$1/line"
}

# ---------------------------------------------------------------------------------- one part

# end_descendants PID: a run that ends early leaves nothing behind that could disturb the next one.
end_descendants() {
    local list child children
    for list in /proc/"$1"/task/*/children; do
        children=()
        read -ra children 2>/dev/null <"$list" || true # it has no newline
        for child in "${children[@]}"; do
            kill -STOP "$child" 2>/dev/null || continue # or it would go on to its next command
            end_descendants "$child"
            { kill -TERM "$child" && kill -CONT "$child"; } 2>/dev/null || true
        done
    done
}

# begin_part PART
begin_part() {
    local changes
    take_digest
    changes=$(git --no-optional-locks status --porcelain)
    TITLE="part $1 at $(git rev-parse --short=8 HEAD)${changes:+ with changes}${SETTINGS:+, $SETTINGS}"
    RESULTS=build-results/$1
    KEPT=build-results/kept/$DIGEST/$1
    mkdir -p "$KEPT"
    trap 'exit 130' INT # or the next stage would begin
    trap 'end_descendants $$' EXIT
}

closing_line() {
    say "$TITLE: $VERDICT in $(((SECONDS + 30) / 60)) min${RESUMES:+, resumed}"
}

# Gives the part its verdict, by the stages that have run.
judge_part() {
    if files_have_changed; then
        say "== files have changed during the run, so it does not count for ./dev test --all"
        return
    fi
    if totals "${STAGES[@]}" >/dev/null; then VERDICT=passed; else VERDICT=FAILED; fi
    closing_line >"$KEPT/line"
}

# run_part PART: ends with the part's line, also if a build fails or the run is interrupted.
run_part() {
    [[ $1 != *' '* && " ${PARTS[*]} " == *" $1 "* ]] || die "test: unknown part '$1'; accepted: ${PARTS[*]}"
    begin_part "$1"
    if has_passed "$1"; then
        say "== $1 has already passed on these files"
        cat "$KEPT/line"
        return
    fi
    RESUMES=$(compgen -G "$KEPT/*.xml" || true)
    trap 'end_descendants $$; say; closing_line' EXIT # a stopped runner may have left half a line
    begin_results
    "part_${1//-/_}"
    totals "${STAGES[@]}" || true
    judge_part
    [ "$VERDICT" = passed ]
}

# run_gate [--no-failover]: the part `gate` as CI runs it. It skips no stage, has the same seeds each time so that each
# run has the same verdict, and ends with the totals.
run_gate() {
    unset TORC_SEED
    begin_part gate
    begin_results
    part_gate "$@"
    if [ $# -eq 0 ]; then
        judge_part
        closing_line
    fi
    totals "${STAGES[@]}"
}

# ---------------------------------------------------------------------------------- all parts

# Prints the line of each part for the files as they are now. Fails unless each has passed.
list_parts() {
    local part passed=0
    DIGEST=$(digest)
    say $'\n== parts'
    for part in "${PARTS[@]}"; do
        cat "build-results/kept/$DIGEST/$part/line" 2>/dev/null || say "part $part: no result"
        if has_passed "$part"; then passed=$((passed + 1)); fi
    done
    say "$passed of ${#PARTS[@]} parts have passed"
    [ $passed -eq ${#PARTS[@]} ]
}

run_all_parts() {
    local part
    take_digest
    trap 'exit 130' INT
    trap 'end_descendants $$; list_parts || exit 1' EXIT
    for part in "${PARTS[@]}"; do
        say "== part $part"
        ./dev test --all "$part" || true # the list says so
    done
}
