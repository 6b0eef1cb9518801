/*
 * delete: SCAN and UNLINK at the client port of one node, which asks the others. A cursor is good
 * at every node, so after a failure another node goes on with the same page.
 */
#include "client/engine/clock.h"
#include "client/import/key_scan.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"
#include "ring/view/key_groups.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* Clients wait behind a page and behind a batch, so both take a worker about 100 µs. */
#define PAGE_KEYS "500"
#define BATCH_KEYS 100
#define PREVIEW_PAGES 200 /* for each database; more while no key has matched */
#define EXAMPLES_MAX 5
#define EXAMPLE_SIZE_MAX 200
#define REST_MS_MAX 1000
#define RETRY_PAUSE_MS 200
#define PROGRESS_MS 250
#define LOG_LINE_MS 5000 /* between two lines of progress, if the output is not a terminal */

struct deletion {
    struct session *session;
    struct job job;
    struct credentials credentials;
    struct link link;
    bool is_linked;
    size_t node;        /* of the view, modulo its size */
    struct buf pattern; /* as SCAN takes it */
    struct measure measure;
    unsigned database, selected;
    uint64_t cursor;
    uint64_t key_counts[DATABASES_MAX]; /* 0 = nothing to delete there */
    uint64_t all_keys, passed_keys;     /* their sum; and that of the databases that are done */
    uint64_t matched, deleted;
    bool is_confirmed;
    bool is_unreported; /* the user may not record events */
    struct buf examples;
    uint64_t shown_ms;
};

/* ---- requests ---- */

static int open_link(struct deletion *deletion)
{
    const struct view *view = session_view(deletion->session);
    const struct view_node *node = &view->nodes[deletion->node % view->node_count];
    for (size_t i = 1; i < view->node_count && node->status != NODE_UP; i++) {
        node = &view->nodes[++deletion->node % view->node_count];
    }
    struct endpoint endpoint;
    endpoint_set(&endpoint, view_node_client_host(node),
                 view_node_client_port(node, deletion->credentials.tls != NULL));
    deletion->is_linked = true;
    deletion->selected = 0;
    return link_open(&deletion->link, &deletion->job, &endpoint, &deletion->credentials);
}

/* Reads a reply of that type. TORC_EAGAIN: the cluster cannot answer now. *reply is the caller's
 * in any case. */
static int read_reply(struct deletion *deletion, const char *request, int type, redisReply **reply)
{
    *reply = NULL;
    const int result = link_next(&deletion->link, reply);
    if (result != TORC_OK || (*reply)->type == type) {
        return result;
    }
    (void)link_fail_reply(&deletion->link, request, *reply);
    return reply_is_transient(*reply) ? TORC_EAGAIN : TORC_EREPLY;
}

/* TORC_ENOTFOUND: the cluster has no such database. */
static int select_database(struct deletion *deletion)
{
    bool exists = true;
    int result = deletion->is_linked ? TORC_OK : open_link(deletion);
    if (result == TORC_OK && deletion->selected != deletion->database) {
        result = key_scan_select(&deletion->link, deletion->database, &exists);
        deletion->selected = exists ? deletion->database : deletion->selected;
    }
    return result == TORC_OK && !exists ? TORC_ENOTFOUND : result;
}

/* Runs the step in the present database. Repeats it at other nodes while the cluster recovers. */
static int run_step(struct deletion *deletion, int (*step)(struct deletion *))
{
    for (uint64_t until_ms = 0;; session_sleep(RETRY_PAUSE_MS)) {
        int result = job_check(&deletion->job);
        result = result == TORC_OK ? select_database(deletion) : result;
        result = result == TORC_OK ? step(deletion) : result;
        until_ms = until_ms == 0 ? clock_now_ms() + LINK_RETRY_MS : until_ms;
        if ((result != TORC_EAGAIN && !link_is_broken(result)) || clock_now_ms() >= until_ms) {
            return result;
        }
        deletion->job.failure[0] = '\0';
        link_abort(&deletion->link);
        deletion->is_linked = false;
        deletion->node++;
        (void)session_refresh(deletion->session);
    }
}

static int count_keys(struct deletion *deletion)
{
    redisReply *reply = NULL;
    link_put_words(&deletion->link, "DBSIZE", BYTES_LITERAL(""));
    const int result = read_reply(deletion, "DBSIZE", REDIS_REPLY_INTEGER, &reply);
    deletion->key_counts[deletion->database] = result == TORC_OK ? (uint64_t)reply->integer : 0;
    torc_reply_free(reply);
    return result;
}

/* One UNLINK for each key, so that the count is right also if some are refused. */
static int unlink_batch(struct deletion *deletion, redisReply *const *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        link_put_words(&deletion->link, "UNLINK ?", reply_bytes(keys[i]));
    }
    int worst = TORC_OK;
    for (bool is_answered = true; count > 0 && is_answered; count--) {
        redisReply *reply = NULL;
        const int result = read_reply(deletion, "UNLINK", REDIS_REPLY_INTEGER, &reply);
        deletion->deleted += result == TORC_OK ? (uint64_t)reply->integer : 0;
        worst = worst == TORC_OK ? result : worst;
        is_answered = reply != NULL;
        torc_reply_free(reply);
    }
    return worst;
}

static void note_match(struct deletion *deletion, struct bytes key)
{
    const bool is_long = key.size > EXAMPLE_SIZE_MAX;
    key.size = is_long ? EXAMPLE_SIZE_MAX : key.size;
    if (deletion->matched++ < EXAMPLES_MAX) {
        buf_append_text(&deletion->examples, "  ");
        (void)cells_name(&deletion->examples, key, deletion->session->look);
        buf_append_text(&deletion->examples, is_long ? "...\n" : "\n");
    }
}

/* Notes or deletes the keys of the next page, and moves the cursor if that succeeds. */
static int take_page(struct deletion *deletion)
{
    char text[DECIMAL_SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("SCAN"),  link_decimal(deletion->cursor, text),
                                 BYTES_LITERAL("MATCH"), buf_bytes(&deletion->pattern),
                                 BYTES_LITERAL("COUNT"), BYTES_LITERAL(PAGE_KEYS)};
    redisReply *reply = NULL;
    uint64_t next = 0;
    link_put(&deletion->link, argv, sizeof(argv) / sizeof(*argv));
    int result = read_reply(deletion, "SCAN", REDIS_REPLY_ARRAY, &reply);
    if (result == TORC_OK && !key_scan_read_page(reply, &next)) {
        result = link_fail_reply(&deletion->link, "SCAN", reply);
    }
    const size_t count = result == TORC_OK ? reply->element[1]->elements : 0;
    for (size_t i = 0; !deletion->is_confirmed && i < count; i++) {
        note_match(deletion, reply_bytes(reply->element[1]->element[i]));
    }
    for (size_t i = 0; deletion->is_confirmed && i < count && result == TORC_OK; i += BATCH_KEYS) {
        result = unlink_batch(deletion, reply->element[1]->element + i,
                              count - i < BATCH_KEYS ? count - i : BATCH_KEYS);
    }
    deletion->cursor = result == TORC_OK ? next : deletion->cursor;
    torc_reply_free(reply);
    return result;
}

/* Has a node record an event. The deletion does not depend on that: the user may lack the
 * permission. */
static void report(struct deletion *deletion, const char *option, uint64_t number)
{
    char digits[DECIMAL_SIZE];
    const struct bytes argv[] = {BYTES_LITERAL("REPLCONF"), bytes_of(option),
                                 link_decimal(number, digits)};
    char answer[SESSION_ANSWER_SIZE];
    if (!deletion->is_unreported &&
        session_tell(deletion->session, argv, 3, TELL_TIMEOUT_MS, answer) == TORC_OK &&
        bytes_begin_with(bytes_of(answer), BYTES_LITERAL("NOPERM"))) {
        deletion->is_unreported = true;
        (void)printf(
            "Note: `torc-ring events` will not show this, because the user lacks +replconf.\n");
    }
}

/* ---- progress ---- */

/* The share of the keys that come before the cursor. Its low bits are a slot, and its upper ones a
 * fraction of that slot: see node/requests/fanout/scan_cursor.h. */
static double share_passed(const struct deletion *deletion)
{
    const uint64_t slot = deletion->cursor % SLOT_COUNT;
    double passed = (double)deletion->measure.slots[slot].keys * (double)deletion->cursor * 0x1p-53;
    double all = 0;
    for (size_t i = 0; i < SLOT_COUNT; i++) {
        passed += i < slot ? (double)deletion->measure.slots[i].keys : 0;
        all += (double)deletion->measure.slots[i].keys;
    }
    return all > 0 ? passed / all : 0;
}

/* SCAN asks only a key group's slot if the pattern lies inside the group. */
static int measure_scanned_slots(struct deletion *deletion)
{
    const struct key_groups *groups = session_view(deletion->session)->groups;
    struct bytes start = buf_bytes(&deletion->pattern);
    for (size_t i = 0; i < start.size; i++) {
        start.size = strchr("*?[\\", start.data[i]) != NULL ? i : start.size;
    }
    const uint16_t slot = key_groups_slot(groups, start);
    if (start.size > 0 && key_groups_use_slot(groups, slot, false)) {
        deletion->measure.slots[slot].keys = 1;
        return TORC_OK;
    }
    return session_ask_slots(deletion->session, &deletion->measure, 0);
}

static void clear_progress(const struct deletion *deletion)
{
    (void)fputs(deletion->session->terminal ? "\r\033[K" : "", stdout);
    (void)fflush(stdout);
}

static void show_progress(struct deletion *deletion)
{
    const bool terminal = deletion->session->terminal;
    if (clock_now_ms() - deletion->shown_ms < (terminal ? PROGRESS_MS : LOG_LINE_MS)) {
        return;
    }
    const double passed = (double)deletion->passed_keys +
                          share_passed(deletion) * (double)deletion->key_counts[deletion->database];
    deletion->shown_ms = clock_now_ms();
    clear_progress(deletion);
    (void)printf("%s: %.0f %%", deletion->is_confirmed ? "deleting" : "searching",
                 floor(100 * passed / (double)deletion->all_keys));
    if (deletion->is_confirmed) {
        (void)printf(", %" PRIu64 " keys deleted", deletion->deleted);
    }
    (void)fputs(terminal ? "" : "\n", stdout);
    (void)fflush(stdout);
}

/* Rests as long as each page has taken, so that it slows down when the cluster is busy. A preview
 * may end early; the cursor is not 0 then. */
static int scan_database(struct deletion *deletion)
{
    int result = TORC_OK;
    size_t pages = 0;
    deletion->cursor = deletion->matched = 0;
    do {
        const uint64_t begun_ms = clock_now_ms();
        result = run_step(deletion, take_page);
        const uint64_t taken_ms = clock_now_ms() - begun_ms;
        session_sleep(taken_ms < REST_MS_MAX ? taken_ms : REST_MS_MAX);
        if (deletion->cursor != 0) {
            show_progress(deletion);
        }
    } while (result == TORC_OK && deletion->cursor != 0 &&
             (deletion->matched == 0 || ++pages < PREVIEW_PAGES));
    deletion->passed_keys += deletion->key_counts[deletion->database];
    clear_progress(deletion);
    return result;
}

/* ---- the verb ---- */

static int count_databases(struct deletion *deletion)
{
    const int only = deletion->session->options->database;
    int result = TORC_OK;
    for (int i = 0; i < DATABASES_MAX && result == TORC_OK; i++) {
        deletion->database = (unsigned)i;
        result = only < 0 || only == i ? run_step(deletion, count_keys) : TORC_OK;
        deletion->all_keys += deletion->key_counts[i];
    }
    if (result == TORC_ENOTFOUND && only >= 0) {
        return job_fail(&deletion->job, result, "--db: the cluster has no database %d", only);
    }
    return result == TORC_ENOTFOUND ? TORC_OK : result;
}

static void print_matches(struct deletion *deletion)
{
    const uint64_t all = deletion->key_counts[deletion->database];
    const bool is_exact = deletion->cursor == 0;
    const double matched = (double)deletion->matched;
    const double estimate = is_exact ? matched : matched / fmax(share_passed(deletion), 1e-9);
    (void)printf("Database %u: %s%.0f of %" PRIu64 " keys match, such as\n%.*s", deletion->database,
                 is_exact ? "" : "about ", fmin(estimate, (double)all), all,
                 (int)buf_size(&deletion->examples), buf_head(&deletion->examples));
    (void)fflush(stdout);
    buf_reset(&deletion->examples, 0);
}

/* Afterwards all_keys and key_counts leave out the databases without a match. */
static int scan_databases(struct deletion *deletion)
{
    int result = TORC_OK;
    uint64_t spared_keys = 0;
    deletion->passed_keys = 0;
    deletion->shown_ms = clock_now_ms();
    for (unsigned i = 0; i < DATABASES_MAX && result == TORC_OK; i++) {
        if (deletion->key_counts[i] == 0) {
            continue;
        }
        deletion->database = i;
        if (deletion->is_confirmed) {
            report(deletion, "deleting-in", i);
        }
        result = scan_database(deletion);
        result = deletion->examples.failed ? job_fail_memory(&deletion->job) : result;
        if (result == TORC_OK && deletion->matched > 0) {
            print_matches(deletion);
        } else {
            spared_keys += deletion->key_counts[i];
            deletion->key_counts[i] = 0;
        }
    }
    deletion->all_keys -= spared_keys;
    return result;
}

static enum exit_code ask_and_delete(struct deletion *deletion)
{
    int result = count_databases(deletion);
    if (result == TORC_OK && (result = measure_scanned_slots(deletion)) != TORC_OK) {
        (void)job_fail(&deletion->job, result, "cannot ask the nodes how their keys are spread");
    }
    result = result == TORC_OK ? scan_databases(deletion) : result;
    if (result != TORC_OK) {
        return session_refuse(result == TORC_ENOTFOUND ? EXIT_USAGE
                              : link_is_broken(result) ? EXIT_UNREACHABLE
                                                       : EXIT_REFUSED,
                              "%s; nothing is deleted", deletion->job.failure);
    }
    if (deletion->all_keys == 0) {
        const bool is_name = strpbrk(deletion->session->options->pattern, "*?[") == NULL;
        (void)printf("No key matches.%s\n",
                     is_name ? " For a prefix, end the pattern with *." : "");
        return EXIT_WELL;
    }
    if (deletion->session->options->dry_run) {
        (void)printf("Dry run: nothing is deleted.\n");
        return EXIT_WELL;
    }
    const enum exit_code code = confirm(deletion->session, "Delete them? This cannot be undone.");
    if (code != EXIT_WELL) {
        return code;
    }
    deletion->is_confirmed = true;
    job_hold_signals(true);
    result = scan_databases(deletion);
    report(deletion, "keys-deleted", deletion->deleted);
    (void)printf("Deleted %" PRIu64 " key%s.\n", deletion->deleted,
                 deletion->deleted == 1 ? "" : "s");
    (void)fflush(stdout);
    return result == TORC_OK
               ? EXIT_WELL
               : session_refuse(result == TORC_EREPLY ? EXIT_REFUSED : EXIT_UNFINISHED,
                                "%s; run it again to delete the rest", deletion->job.failure);
}

enum exit_code verb_delete(struct session *session)
{
    const struct ring_options *options = session->options;
    const struct torc_options login = {
        .seeds = options->seeds, .user = options->login.user, .password = options->login.password};
    char error[SECURITY_ERROR_SIZE];
    enum exit_code code = refuse_if_mute(session);
    if (code != EXIT_WELL) {
        return code;
    }
    struct deletion *deletion = calloc(1, sizeof(*deletion));
    if (deletion == NULL) {
        return session_fail(TORC_ENOMEM);
    }
    deletion->session = session;
    cells_read_name(&deletion->pattern, options->pattern, true);
    if (credentials_init(&deletion->credentials, &login, &options->login.security, NULL, error) !=
        TORC_OK) {
        code = session_refuse(EXIT_USAGE, "%s", error);
    } else {
        deletion->credentials.is_ring_tool = true;
        code = deletion->pattern.failed ? session_fail(TORC_ENOMEM) : ask_and_delete(deletion);
    }
    link_close(&deletion->link);
    credentials_deinit(&deletion->credentials);
    buf_deinit(&deletion->pattern);
    buf_deinit(&deletion->examples);
    free(deletion);
    return code;
}
