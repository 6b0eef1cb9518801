#include "node/control/membership/join_report.h"

#include "node/control/membership/seed_calls.h"
#include "ring/view/naming.h"

void join_report_init(struct join_report *report)
{
    report->fields = (struct buf){0};
    pthread_mutex_init(&report->lock, NULL);
}

void join_report_deinit(struct join_report *report)
{
    buf_deinit(&report->fields);
    pthread_mutex_destroy(&report->lock);
}

/* What is wrong with an entry of --join; NULL if its node only waits too. As in seed_calls_agree,
 * a node need not listen on every address of its name. */
static const char *find_problem(const struct seed *first)
{
    bool is_waiting = false;
    for (const struct seed *seed = first; seed != NULL; seed = seed->next_address) {
        if (seed->problem[0] != '\0' && !seed->is_unreachable) {
            return seed->problem;
        }
        is_waiting = is_waiting || seed->is_waiting;
    }
    if (is_waiting) {
        return NULL;
    }
    return first->problem[0] != '\0' ? first->problem : "it has not answered yet";
}

/* A problem may quote another server. Its text must add no line to INFO, and clients must not take
 * it for a list of "name=value". */
static void append_plain(struct buf *out, const char *text)
{
    for (; *text != '\0'; text++) {
        const bool is_plain = *text >= ' ' && *text <= '~' && *text != '=';
        buf_append(out, is_plain ? text : "?", 1);
    }
}

/* `fields` is moved. */
static void replace_fields(struct join_report *report, struct buf fields)
{
    pthread_mutex_lock(&report->lock);
    struct buf former = report->fields;
    report->fields = fields;
    pthread_mutex_unlock(&report->lock);
    buf_deinit(&former);
}

void join_report_update(struct join_report *report, const struct seed_calls *calls)
{
    struct buf fields = {0};
    for (size_t i = 0; i < calls->count; i++) {
        const struct seed *seed = &calls->seeds[i];
        const char *problem = find_problem(seed);
        buf_append_format(&fields, "join_seed%zu:%s\r\n", i,
                          naming_host_port(seed->host, seed->port).text);
        if (problem != NULL) {
            buf_append_format(&fields, "join_seed%zu_problem:", i);
            append_plain(&fields, problem);
            buf_append_text(&fields, "\r\n");
        }
    }
    replace_fields(report, fields);
}

void join_report_clear(struct join_report *report)
{
    replace_fields(report, (struct buf){0});
}

void join_report_write_info(struct join_report *report, struct buf *out)
{
    pthread_mutex_lock(&report->lock);
    if (!report->fields.failed && buf_size(&report->fields) > 0) {
        buf_append(out, buf_head(&report->fields), buf_size(&report->fields));
    }
    pthread_mutex_unlock(&report->lock);
}
