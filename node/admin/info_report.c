/* What `torc-ring events` and `torc-ring report` ask a node for. A client gets each of these
 * sections only if it asks for it alone. */
#include "node/access/login.h"
#include "node/access/permit.h"
#include "node/admin/info_commands.h"
#include "node/admin/metrics.h"
#include "node/commands/call.h"
#include "node/core/node.h"
#include "node/core/worker.h"

#include <inttypes.h>

void info_write_log_stats(struct buf *out, struct node *node)
{
    const struct log_stats stats = log_stats(&node->log);
    buf_append_format(out,
                      "log_lines_dropped:%" PRIu64 "\r\n"
                      "log_lines_suppressed:%" PRIu64 "\r\n"
                      "last_backup_time:%" PRIu64 "\r\n",
                      stats.dropped, stats.suppressed,
                      stats.last_event_ms[LOG_EVENT_BACKUP] / 1000);
}

static void write_events(struct buf *out, struct node *node)
{
    log_list_events(&node->log, SIZE_MAX, out);
}

static void write_lines(struct buf *out, struct node *node)
{
    log_list_lines(&node->log, out);
}

static const struct report_section {
    const char *name, *title;
    void (*write)(struct buf *out, struct node *node);
    bool locks_slots; /* so a helper must write it */
} sections[] = {
    {"events", "Events", write_events, false},
    {"log", "Log", write_lines, false},
    {"metrics", "Metrics", metrics_write, true},
};

/* A helper knows no user, but gets the call only from a worker that has come through here. */
static void answer(struct call *call, const struct report_section *section)
{
    const bool is_helper = call->worker->is_helper;
    const struct user *user = login_restricted_user(call->session);
    if (call->inner || (!is_helper && (!call->may_defer || call->session->login == NULL))) {
        reply_error(call->reply, "ERR INFO %s is not allowed in a script or a transaction",
                    section->name);
    } else if (user != NULL && !permit_all_reads(user)) {
        reply_error(call->reply,
                    "NOPERM INFO %s tells of all users: it needs the permission %%R~*, in all "
                    "databases",
                    section->name);
    } else if (is_helper || !section->locks_slots || !call_defer(call, UINT64_MAX)) {
        struct buf text = {0};
        buf_append_format(&text, "# %s\r\n", section->title);
        section->write(&text, call->worker->node);
        call_reply_text(call, &text);
    }
}

bool info_answers_report(struct call *call)
{
    for (size_t i = 0; call->argc == 2 && i < sizeof(sections) / sizeof(sections[0]); i++) {
        if (call_argument_is(call, 1, sections[i].name)) {
            answer(call, &sections[i]);
            return true;
        }
    }
    return false;
}
