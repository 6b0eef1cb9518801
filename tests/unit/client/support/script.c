#include "tests/unit/client/support/script.h"

#include "ring/slot.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

struct script script;

void begin_script(bool cluster)
{
    memset(&script, 0, sizeof(script));
    pthread_mutex_init(&script.lock, NULL);
    script.cluster = cluster;
    ck_assert_uint_lt(slot_of_key(BYTES_LITERAL(KEY)), 8192);
}

void refuse_next(const char *reply)
{
    pthread_mutex_lock(&script.lock);
    script.refusals[script.refusal_count++] = reply;
    pthread_mutex_unlock(&script.lock);
}

unsigned take_topology_questions(void)
{
    pthread_mutex_lock(&script.lock);
    const unsigned count = script.topology_questions;
    script.topology_questions = 0;
    pthread_mutex_unlock(&script.lock);
    return count;
}

static bool execute(const struct arguments *arguments, struct buf *out)
{
    script.executed++;
    if (fake_said(arguments, 0, "append")) {
        const size_t size = strlen(script.log);
        (void)snprintf(script.log + size, sizeof(script.log) - size, "%.*s ",
                       (int)arguments->items[2].size, arguments->items[2].data);
        buf_append_text(out, ":1\r\n");
    } else if (fake_said(arguments, 0, "incr")) {
        const bool closes = script.close_every > 0 && script.executed % script.close_every == 0;
        if (closes && script.executed % 2 == 0) {
            return false;
        }
        buf_append_format(out, ":%u\r\n", ++script.counter);
        return !closes;
    } else if (fake_said(arguments, 0, "get")) {
        buf_append_text(out, "$5\r\nvalue\r\n");
    } else {
        buf_append_text(out, "+OK\r\n");
    }
    return true;
}

bool answer(struct fake *fake, unsigned connection, const struct arguments *arguments,
            struct buf *out)
{
    bool open = true;
    (void)fake;
    pthread_mutex_lock(&script.lock);
    script.topology_questions += fake_said(arguments, 0, "cluster");
    if (fake_introduce(arguments, script.cluster ? script.ports : NULL, out)) {
    } else if (script.breaks) {
        script.broken++;
        open = false;
    } else if (script.holds_back) {
        script.held_back += fake_said(arguments, 0, "get");
    } else if (script.silent || connection < script.silent_below) {
    } else if (fake_said(arguments, 0, "asking")) {
        script.asked++;
        buf_append_text(out, "+OK\r\n");
    } else {
        const char *refusal = script.refusal_next < script.refusal_count
                                  ? script.refusals[script.refusal_next++]
                                  : NULL;
        if (refusal != NULL) {
            buf_append_text(out, refusal);
        } else {
            open = execute(arguments, out);
        }
    }
    pthread_mutex_unlock(&script.lock);
    return open;
}

struct torc *connect_to(const struct fake *fake, const struct torc_options *more)
{
    struct torc *torc;
    struct torc_options options = more == NULL ? (struct torc_options){0} : *more;
    options.seeds = fake->address;
    ck_assert_msg(torc_connect(&options, &torc) == 0, "%s", torc_error(torc));
    return torc;
}

void begin_two(struct fake nodes[2])
{
    begin_script(true);
    for (int i = 0; i < 2; i++) {
        fake_start(&nodes[i], answer, NULL);
        script.ports[i] = nodes[i].port;
    }
}
