/* report: collects what a bug report needs into one archive. It must have no password, secret, key
 * or value. So it asks for no section of INFO that names keys, and filters options and metrics. The
 * nodes keep users' text out of the events and log lines that they give. */
#include "base/error.h"
#include "base/new_file.h"
#include "base/text.h"
#include "client/ring/shared/archive.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"
#include "ring/diagnosis/info.h"
#include "ring/diagnosis/summary.h"
#include "ring/membership/trouble.h"
#include "ring/view/naming.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define ANSWER_TIMEOUT_MS 5000
#define FOLDER "torc-report/"

struct report {
    const struct view *view;
    struct buf tar;
    struct buf versions, gaps; /* a line for each node; for each thing that is missing */
    bool answers[NODES_MAX];   /* by node of the view */
    uint64_t time_s;
};

/* ---- what each node gives ---- */

static bool contains(struct bytes text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* A script can return any word in capitals as the code of an error, also a key or a value. */
static bool has_unknown_error_code(struct bytes line)
{
    static const char *const codes[] = {
        "BUSY",     "BUSYGROUP", "BUSYKEY",   "CLUSTERDOWN", "CRASHED",  "CROSSSLOT", "DENIED",
        "ERR",      "EXECABORT", "LIMITED",   "MISCONF",     "MOVED",    "NOAUTH",    "NOGROUP",
        "NOPERM",   "NOPROTO",   "NOQUORUM",  "NOREPLICAS",  "NOSCRIPT", "ONCEFULL",  "OOM",
        "READONLY", "TRYAGAIN",  "UNCERTAIN", "WRONGPASS",   "WRONGTYPE"};
    const bool is_field = text_take_prefix(&line, "errorstat_");
    if (!is_field && !text_take_prefix(&line, "redis_errors_total{err=\"")) {
        return false;
    }
    const struct bytes code = text_take_until(&line, is_field ? ':' : '"');
    for (size_t i = 0; i < sizeof(codes) / sizeof(codes[0]); i++) {
        if (bytes_equal(code, bytes_of(codes[i]))) {
            return false;
        }
    }
    return true;
}

/* A label `prefix` is the beginning of keys. */
static void write_lines(struct buf *out, const redisReply *reply)
{
    for (struct bytes rest = reply_bytes(reply); rest.size > 0;) {
        const struct bytes line = text_trim(text_take_line(&rest));
        if (!contains(line, "prefix=") && !has_unknown_error_code(line)) {
            buf_append(out, line.data, line.size);
            buf_append_text(out, "\n");
        }
    }
}

static void write_log(struct buf *out, const redisReply *reply)
{
    for (struct bytes rest = reply_bytes(reply); rest.size > 0;) {
        struct bytes line = text_trim(text_take_line(&rest));
        if (bytes_begin_with(text_take_until(&line, ':'), BYTES_LITERAL("line"))) {
            buf_append(out, line.data, line.size);
            buf_append_text(out, "\n");
        }
    }
}

/* Nodes hide their password themselves. This does not rely on that. */
static void write_options(struct buf *out, const redisReply *reply)
{
    for (size_t i = 0; i + 1 < reply->elements; i += 2) {
        const struct bytes name = reply_bytes(reply->element[i]);
        const struct bytes value = reply_bytes(reply->element[i + 1]);
        const bool is_private =
            value.size > 0 && (contains(name, "pass") || contains(name, "prefix") ||
                               bytes_equal(name, BYTES_LITERAL("masterauth")) ||
                               bytes_equal(name, BYTES_LITERAL("primaryauth")));
        buf_append(out, name.data, name.size);
        buf_append_text(out, is_private ? " (left out)" : " ");
        buf_append(out, value.data, is_private ? 0 : value.size);
        buf_append_text(out, "\n");
    }
}

static const struct part {
    const char *name;
    const char *words[3];
    void (*write)(struct buf *out, const redisReply *reply);
} parts[] = {
    {"info", {"INFO", "all"}, write_lines}, /* the first, since it has the version */
    {"cluster-info", {"CLUSTER", "INFO"}, write_lines},
    {"options", {"CONFIG", "GET", "*"}, write_options},
    {"metrics", {"INFO", "metrics"}, write_lines},
    {"log", {"INFO", "log"}, write_log},
};

static void add_file(struct report *report, const char *name, struct buf *content)
{
    archive_add(&report->tar, name, content, report->time_s);
    buf_deinit(content);
}

static void add_answer(struct report *report, const struct part *part, const struct view_node *node,
                       const redisReply *reply)
{
    char name[ARCHIVE_NAME_SIZE];
    struct buf content = {0};
    const char *why = reply == NULL                      ? "it does not answer"
                      : reply->type == REDIS_REPLY_ERROR ? reply->str
                                                         : NULL;
    if (why != NULL) {
        buf_append_format(&report->gaps, "%s gives no %s: %.100s\n", naming_address(node).text,
                          part->name, why);
        return;
    }
    if (part == parts) {
        struct node_info info;
        info_read(&info, reply_bytes(reply));
        buf_append_format(&report->versions, "%s %s\n", naming_label(node).text, info.version);
    }
    (void)snprintf(name, sizeof(name), FOLDER "%s/%s.txt", naming_short_id(&node->id).text,
                   part->name);
    part->write(&content, reply);
    add_file(report, name, &content);
}

static int add_part(struct session *session, struct report *report, const struct part *part)
{
    struct bytes argv[3];
    struct question question = {.view = report->view,
                                .wanted = report->answers,
                                .argv = argv,
                                .timeout_ms = ANSWER_TIMEOUT_MS};
    for (; question.argc < 3 && part->words[question.argc] != NULL; question.argc++) {
        argv[question.argc] = bytes_of(part->words[question.argc]);
    }
    struct answers answers;
    const int result = session_ask(session, &question, &answers);
    for (size_t i = 0; result == TORC_OK && i < answers.count; i++) {
        if (report->answers[i]) {
            add_answer(report, part, &report->view->nodes[i], answers.replies[i]);
        }
    }
    answers_deinit(&answers);
    return result;
}

/* ---- the whole cluster ---- */

/* Without the key groups, whose prefixes are parts of keys. */
static void write_view(struct buf *out, const struct view *view)
{
    buf_append_format(out,
                      "cluster=%s epoch=%llu settled_epoch=%llu outage_epoch=%llu level=%u "
                      "copies=%u target_copies=%u changing=%d lease_ms=%u persist=%s\n",
                      view->cluster_name, (unsigned long long)view->epoch,
                      (unsigned long long)view->settled_epoch,
                      (unsigned long long)view->outage_epoch, view->level, view->copies,
                      view_target_copies(view), view->changing, view->lease_ms,
                      persist_mode_name((enum persist_mode)view->persistence.mode));
    for (size_t i = 0; i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        buf_append_format(
            out,
            "%s %s %s zone=%s weight=%u target_weight=%u last_up=%llu "
            "trouble=%s%s%s%s%s%s%s%s\n",
            naming_id(&node->id).text, naming_address(node).text, summary_status_name(node->status),
            node->zone, node->weight_current, node->weight_target,
            (unsigned long long)node->last_up, trouble_kind_name(&node->trouble),
            view_is_voter(view, &node->id) ? " voter" : "",
            node->trouble.set_aside ? " set-aside" : "", node->leaving ? " leaving" : "",
            node->preferred ? " preferred" : "", node->removing ? " removing" : "",
            node->lost ? " lost" : "", node->left_out ? " left-out" : "");
    }
}

/* Also finds out which nodes answer, so that a silent one costs only one timeout. */
static int add_events(struct session *session, struct report *report)
{
    struct gathered_events gathered;
    struct buf text = {0};
    const int result = gathered_events_init(&gathered, session);
    for (size_t i = 0; result == TORC_OK && i < report->view->node_count; i++) {
        const struct view_node *node = &report->view->nodes[i];
        report->answers[i] = gathered.answers.replies[i] != NULL;
        if (!report->answers[i]) {
            buf_append_format(&report->gaps, "%s does not answer; add its log by hand\n",
                              naming_address(node).text);
        }
    }
    events_render(&text, &gathered.events, (struct look){0});
    cells_titled_lines(&text, &gathered.gaps, "note", "", (struct look){0});
    add_file(report, FOLDER "events.txt", &text);
    gathered_events_deinit(&gathered);
    return result;
}

static int collect(struct session *session, struct report *report, struct buf *out)
{
    struct buf view = {0};
    buf_append_text(&report->versions, "torc-ring " TORC_VERSION "\n");
    int result = add_events(session, report);
    for (size_t i = 0; result == TORC_OK && i < sizeof(parts) / sizeof(parts[0]); i++) {
        result = add_part(session, report, &parts[i]);
    }
    write_view(&view, report->view);
    add_file(report, FOLDER "view.txt", &view);
    add_file(report, FOLDER "versions.txt", &report->versions);
    archive_add(&report->tar, FOLDER "missing.txt", &report->gaps, report->time_s);
    return result == TORC_OK ? archive_finish(&report->tar, out) : result;
}

static enum exit_code save(const struct export_request *request, struct bytes content)
{
    struct new_file file;
    int result = new_file_open(&file, request->path, request->replace);
    result = result == TORC_OK ? new_file_append(&file, content) : result;
    result = result == TORC_OK ? new_file_commit(&file) : result;
    const char *why = result == TORC_EEXIST   ? "it exists; --replace overwrites it"
                      : result == TORC_EINVAL ? "it is not a regular file"
                                              : strerrordesc_np(errno);
    new_file_close(&file);
    return result == TORC_OK
               ? EXIT_WELL
               : session_refuse(EXIT_REFUSED, "cannot write %s: %s", request->path, why);
}

enum exit_code verb_report(struct session *session)
{
    const struct export_request *request = &session->options->export;
    struct report report = {.view = session_view(session), .time_s = (uint64_t)time(NULL)};
    struct buf out = {0};
    const int result = collect(session, &report, &out);
    enum exit_code code = result == TORC_OK       ? save(request, buf_bytes(&out))
                          : result == TORC_EREPLY ? EXIT_REFUSED
                                                  : session_fail(result);
    if (code == EXIT_WELL) {
        buf_reset(&out, 0);
        cells_titled_lines(&out, &report.gaps, "note", COLOUR_BOLD, session->look);
        buf_append_format(
            &out,
            "%s is written. It has no password, secret, key or value.\n"
            "It has addresses, paths, and the names of users, tenants, key groups and the like.\n",
            request->path);
        const int printed = session_print(&out);
        code = printed == TORC_OK ? code : session_fail(printed);
    }
    buf_deinit(&out);
    buf_deinit(&report.tar);
    buf_deinit(&report.gaps);
    return code;
}
