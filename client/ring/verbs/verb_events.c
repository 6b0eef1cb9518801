/* events: each node gives its own list, in a section of INFO. */
#include "base/error.h"
#include "base/text.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"
#include "ring/view/naming.h"

#define ANSWER_TIMEOUT_MS 3000

int gathered_events_init(struct gathered_events *out, struct session *session)
{
    const struct view *view = session_view(session);
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), BYTES_LITERAL("events")};
    const struct question question = {
        .view = view, .argv = argv, .argc = 2, .timeout_ms = ANSWER_TIMEOUT_MS};
    *out = (struct gathered_events){0};
    int result = session_ask(session, &question, &out->answers);
    for (size_t i = 0; result == TORC_OK && i < view->node_count; i++) {
        const struct view_node *node = &view->nodes[i];
        const redisReply *reply = out->answers.replies[i];
        const bool refuses = reply != NULL && reply->type == REDIS_REPLY_ERROR;
        if (reply != NULL && !refuses) {
            out->list_count++;
            result = events_add(&out->events, node, reply_bytes(reply));
        } else {
            buf_append_format(&out->gaps, "%s %s%.100s\n", naming_address(node).text,
                              reply == NULL ? "does not answer, so its own events are missing"
                                            : "refuses to give its events: ",
                              refuses ? reply->str : "");
        }
    }
    events_merge(&out->events);
    return result;
}

void gathered_events_deinit(struct gathered_events *gathered)
{
    events_deinit(&gathered->events);
    answers_deinit(&gathered->answers);
    buf_deinit(&gathered->gaps);
}

static int print_json(const struct gathered_events *gathered)
{
    json_t *notes = json_array();
    for (struct bytes rest = buf_bytes(&gathered->gaps); rest.size > 0;) {
        const struct bytes line = text_take_line(&rest);
        (void)json_array_append_new(notes, json_stringn(line.data, line.size));
    }
    return session_print_json(
        json_pack("{s:o, s:o}", "events", events_render_json(&gathered->events), "notes", notes),
        false);
}

enum exit_code verb_events(struct session *session)
{
    struct gathered_events gathered;
    struct buf text = {0};
    int result = gathered_events_init(&gathered, session);
    if (result == TORC_OK && session->options->json) {
        result = print_json(&gathered);
    } else if (result == TORC_OK) {
        events_render(&text, &gathered.events, session->look);
        cells_titled_lines(&text, &gathered.gaps, "note", COLOUR_BOLD, session->look);
        result = session_print(&text);
    }
    const bool has_list = gathered.list_count > 0;
    buf_deinit(&text);
    gathered_events_deinit(&gathered);
    if (result != TORC_OK && result != TORC_EREPLY) {
        return session_fail(result);
    }
    return has_list ? EXIT_WELL : EXIT_REFUSED;
}
