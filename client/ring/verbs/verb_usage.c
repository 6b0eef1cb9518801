/* prefixes and curve: each node answers for itself, in a section of INFO. */
#include "base/error.h"
#include "client/ring/render/render_usage.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"
#include "ring/view/naming.h"

#define ANSWER_TIMEOUT_MS 10000 /* a census waits for a helper thread */
#define SECTION_START "prefixes:"

struct survey {
    const char *verb;
    struct bytes section;
    bool (*read)(void *sum, struct bytes text);
    void *sum;
    bool is_partial; /* a node is missing, and the operator was told */
};

/* Asks the nodes that are not down, and adds up their replies. */
static enum exit_code ask(struct session *session, struct survey *survey)
{
    const struct view *view = session_view(session);
    const struct bytes argv[] = {BYTES_LITERAL("INFO"), survey->section};
    bool wanted[NODES_MAX];
    for (size_t i = 0; i < view->node_count; i++) {
        wanted[i] = view->nodes[i].status != NODE_DOWN;
    }
    const struct question question = {
        .view = view, .wanted = wanted, .argv = argv, .argc = 2, .timeout_ms = ANSWER_TIMEOUT_MS};
    struct answers answers;
    const int result = session_ask(session, &question, &answers);
    if (result != TORC_OK) {
        return result == TORC_EREPLY ? EXIT_REFUSED : session_fail(result);
    }
    enum exit_code code = EXIT_WELL;
    size_t answered = 0;
    for (size_t i = 0; i < answers.count && code == EXIT_WELL; i++) {
        const redisReply *reply = answers.replies[i];
        const struct node_label address = naming_address(&view->nodes[i]);
        if (wanted[i] && (reply == NULL || reply->type == REDIS_REPLY_ERROR)) {
            survey->is_partial = true;
            (void)session_refuse(EXIT_PROBLEM, "%s is left out: %.200s", address.text,
                                 reply == NULL ? "it does not answer" : reply->str);
        } else if (wanted[i] && !survey->read(survey->sum, reply_bytes(reply))) {
            code = session_refuse(EXIT_PROBLEM, "%s: cannot read the reply of %s", survey->verb,
                                  address.text);
        } else {
            answered += wanted[i];
        }
    }
    answers_deinit(&answers);
    return code == EXIT_WELL && answered == 0 ? EXIT_UNREACHABLE : code;
}

static enum exit_code end(const struct survey *survey, int printed)
{
    return printed != TORC_OK   ? session_fail(printed)
           : survey->is_partial ? EXIT_PROBLEM
                                : EXIT_WELL;
}

static bool read_prefixes(void *list, struct bytes text)
{
    return prefix_list_read(list, text);
}

static int print_prefixes(const struct session *session, struct prefix_list *list,
                          struct bytes asked)
{
    if (list->kinds.failed) {
        return TORC_ENOMEM;
    }
    prefix_list_finish(list);
    if (session->options->json) {
        return session_print_json(render_prefixes_json(list), false);
    }
    struct buf text = {0};
    const struct bytes inside = prefix_name_bytes(&list->inside);
    if (!bytes_equal(inside, asked)) { /* it was too long */
        buf_append_text(&text, "This is the inside of ");
        (void)cells_name(&text, inside, session->look);
        buf_append_text(&text, "\n\n");
    }
    render_prefixes(&text, list, session->look);
    const int result = session_print(&text);
    buf_deinit(&text);
    return result;
}

enum exit_code verb_prefixes(struct session *session)
{
    struct prefix_list list = {0};
    struct buf section = {0};
    buf_append_text(&section, SECTION_START);
    cells_read_name(&section, session->options->prefix, false);
    while (!section.failed && buf_head(&section)[buf_size(&section) - 1] == '*') {
        section.end--;
    }
    struct survey survey = {"prefixes", buf_bytes(&section), read_prefixes, &list, false};
    enum exit_code code = section.failed ? session_fail(TORC_ENOMEM) : ask(session, &survey);
    if (code == EXIT_WELL && list.busy_slots > 0) {
        survey.is_partial = true;
        (void)session_refuse(EXIT_PROBLEM, "slots that a long command holds are left out: %.0f",
                             list.busy_slots);
    }
    if (code == EXIT_WELL) {
        const struct bytes asked = {buf_head(&section) + strlen(SECTION_START),
                                    buf_size(&section) - strlen(SECTION_START)};
        code = end(&survey, print_prefixes(session, &list, asked));
    }
    buf_deinit(&section);
    buf_deinit(&list.kinds);
    return code;
}

static bool read_curve(void *curve, struct bytes text)
{
    return curve_read(curve, text);
}

enum exit_code verb_curve(struct session *session)
{
    struct curve curve = {0};
    struct survey survey = {"curve", BYTES_LITERAL("curve"), read_curve, &curve, false};
    const enum exit_code code = ask(session, &survey);
    if (code != EXIT_WELL) {
        return code;
    }
    if (session->options->json) {
        return end(&survey, session_print_json(render_curve_json(&curve), false));
    }
    struct buf text = {0};
    render_curve(&text, &curve, session->look);
    const int result = session_print(&text);
    buf_deinit(&text);
    return end(&survey, result);
}
