#include "node/core/hooks/session_filter.h"

#include "node/core/node.h"
#include "node/core/worker.h"

bool filters_forbid(const struct node *node, const struct session *session,
                    const struct command *command, const struct bytes *head, size_t count)
{
    bool forbids = false;
    for (const struct session_filter *const *at = node->filters; *at != NULL && !forbids; at++) {
        forbids = (*at)->forbids != NULL && (*at)->forbids(session, command, head, count);
    }
    return forbids;
}

void filters_refused(const struct node *node, struct session *session,
                     const struct command *command)
{
    for (const struct session_filter *const *at = node->filters; *at != NULL; at++) {
        if ((*at)->refused != NULL) {
            (*at)->refused(session, command);
        }
    }
}

void filters_sent_back(const struct node *node, struct session *session,
                       const struct prepared *prepared)
{
    for (const struct session_filter *const *at = node->filters; *at != NULL; at++) {
        if ((*at)->sent_back != NULL) {
            (*at)->sent_back(session, prepared);
        }
    }
}

enum filtered filters_before(const struct node *node, struct connection *connection,
                             const struct prepared *prepared, struct reply_writer *writer,
                             struct rewrite **rewrite)
{
    enum filtered result = FILTER_PASS;
    for (const struct session_filter *const *at = node->filters; *at != NULL; at++) {
        enum filtered one =
            (*at)->before == NULL ? FILTER_PASS : (*at)->before(connection, prepared, writer);
        if (one == FILTER_REWRITE) {
            *rewrite = (*at)->rewrite(connection, prepared, writer);
            return *rewrite != NULL ? FILTER_REWRITE : FILTER_ANSWERED;
        }
        if (one == FILTER_ANSWERED) {
            return one;
        }
        result = one == FILTER_NOTE_READS ? one : result;
    }
    return result;
}

bool filters_place(const struct worker *worker, const struct session *session,
                   const struct command *command, struct place *place)
{
    const struct node *node = worker->node;
    for (const struct session_filter *const *at = node->filters; *at != NULL; at++) {
        if ((*at)->place != NULL && (*at)->place(worker, session, command, place)) {
            return true;
        }
    }
    return false;
}

void filters_began(struct worker *worker, struct session *session)
{
    for (const struct session_filter *const *at = worker_node(worker)->filters; *at != NULL; at++) {
        if ((*at)->began != NULL) {
            (*at)->began(worker, session);
        }
    }
}

void filters_moved(struct worker *worker, struct session *session)
{
    for (const struct session_filter *const *at = worker_node(worker)->filters; *at != NULL; at++) {
        if ((*at)->moved != NULL) {
            (*at)->moved(worker, session);
        }
    }
}

bool filters_review(const struct node *node, struct connection *connection)
{
    bool stays = true;
    for (const struct session_filter *const *at = node->filters; *at != NULL && stays; at++) {
        stays = (*at)->review == NULL || (*at)->review(connection);
    }
    return stays;
}

void filters_ended(struct node *node, struct session *session)
{
    for (const struct session_filter *const *at = node->filters; *at != NULL; at++) {
        if ((*at)->ended != NULL) {
            (*at)->ended(node, session);
        }
    }
}
