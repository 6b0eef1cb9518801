# shellcheck shell=bash
# Runs the parts of tools/test_parts.sh, and keeps their results so that no part runs twice on the same files.
#
#   tools/part_results.txt                     DIGEST and the closing line of each part's latest run, to be committed
#   build-results/PART/                        the results and logs of the part's latest run
#   build-results/kept/DIGEST/PART/STAGE.xml   the result of a stage that has passed
#   build-results/kept/DIGEST/PART/line        the part's verdict in this checkout, which overrules the recorded one
#
# DIGEST stands for the files that the part uses and the settings, so a change of either needs new results.

RECORD=tools/part_results.txt

RUNNING_PART=''
SETTINGS='' # the variables that change what the tests do
DIGEST=''   # at the start of this run
KEPT=''     # the folder of this part's kept results; empty if the run is no part
RESUMES=''  # whether stages with a kept result are skipped
TITLE=''    # the part's name, commit and settings
VERDICT='no result'

# ---------------------------------------------------------------------------------- kept results

# digest PART: of the settings, and of the files that git does not ignore, committed or not, unless the part does not
# use them. Owners, times and the umask do not count, so that each clone has the same digest.
digest() {
    local unused
    mapfile -t unused < <(say $RECORD; unused_by "$1")
    {
        say "$SETTINGS"
        [ -z "${TORC_NODE_PROGRAM:-}" ] || cat "$TORC_NODE_PROGRAM"
        git ls-files -z --cached --others --exclude-standard -- "${unused[@]/#/:!}" | LC_ALL=C sort -zu |
            tar --create --null --no-recursion --files-from - --ignore-failed-read --format gnu --hard-dereference \
                --mtime @0 --owner 0 --group 0 --numeric-owner --mode go=,a-s 2>/dev/null
    } | sha256sum | cut -c 1-16
}

take_settings() {
    command -v git >/dev/null || need_packages git
    git rev-parse HEAD >/dev/null || die "the gate and --all need a git clone"
    local counted='TORC_|PYTEST_ADDOPTS|CK_(RUN|INCLUDE|EXCLUDE)_|[A-Z]+SAN_OPTIONS'
    local harmless='TORC_(DEBUG_LEVEL|DEV_[A-Z]+|TEST_JOBS|TEST_PATIENCE)='
    SETTINGS=$(env | sed -nE "/^$harmless/d; /^($counted)/p" | LC_ALL=C sort | paste -sd ' ')
}

files_have_changed() {
    [ "$(digest "$RUNNING_PART")" != "$DIGEST" ]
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
        rm -f "$KEPT/$1.xml"
        VERDICT=FAILED closing_line >"$KEPT/line"
    fi
}

# known_line PART DIGEST: the part's closing line for these files. Fails if there is none.
known_line() {
    cat "build-results/kept/$2/$1/line" 2>/dev/null ||
        grep -s -m 1 "^$2 part $1 " $RECORD | cut -d ' ' -f 2-
}

# has_passed LINE
has_passed() {
    [[ $1 == *': passed in '* ]]
}

# record_line LINE: replaces the part's line in the repository. A run with settings must not displace an ordinary one.
record_line() {
    [ -z "$SETTINGS" ] || return 0
    (
        flock 9 # two parts may end at one time
        {
            grep -sv "^[0-9a-f]* part $RUNNING_PART " $RECORD || true
            say "$DIGEST $1"
        } | LC_ALL=C sort -k 3,3 >build-results/record.new
        mv build-results/record.new $RECORD
    ) 9<tools/dev_parts.sh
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
    take_settings
    RUNNING_PART=$1
    DIGEST=$(digest "$RUNNING_PART")
    changes=$(git --no-optional-locks status --porcelain -- ":!$RECORD")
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
    local line
    [[ $1 != *' '* && " ${PARTS[*]} " == *" $1 "* ]] || die "test: unknown part '$1'; accepted: ${PARTS[*]}"
    begin_part "$1"
    if line=$(known_line "$1" "$DIGEST") && has_passed "$line"; then
        record_line "$line" # run_gate has not recorded its pass
        say "== $1 has already passed on these files"
        say "$line"
        return
    fi
    RESUMES=$(compgen -G "$KEPT/*.xml" || true)
    trap 'end_descendants $$; say; closing_line' EXIT # a stopped runner may have left half a line
    begin_results
    "part_${1//-/_}"
    totals "${STAGES[@]}" || true
    judge_part
    [ "$VERDICT" = 'no result' ] || record_line "$(<"$KEPT/line")"
    [ "$VERDICT" = passed ]
}

# run_gate [--no-failover]: the part `gate` as CI runs it. It skips no stage, has the same seeds each time so that each
# run has the same verdict, and ends with the totals. It changes no file of the repository.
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
    local part line passed=0
    say $'\n== parts'
    for part in "${PARTS[@]}"; do
        line=$(known_line "$part" "$(digest "$part")") || line="part $part: no result"
        say "$line"
        if has_passed "$line"; then passed=$((passed + 1)); fi
    done
    say "$passed of ${#PARTS[@]} parts have passed"
    [ $passed -eq ${#PARTS[@]} ]
}

run_all_parts() {
    local part
    take_settings
    trap 'exit 130' INT
    trap 'end_descendants $$; list_parts || exit 1' EXIT
    for part in "${PARTS[@]}"; do
        say "== part $part"
        ./dev test --all "$part" || true # the list says so
    done
}
