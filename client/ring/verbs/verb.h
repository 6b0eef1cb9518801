/*
 * The subcommands (*verbs*) of torc-ring, in the files verb_<name>.c. Each prints its own messages,
 * and returns the program's exit code. Not pure; one thread.
 */
#ifndef TORC_CLIENT_RING_VERB_H
#define TORC_CLIENT_RING_VERB_H

#include "client/ring/model/proposal.h"
#include "client/ring/render/events.h"
#include "client/ring/shared/session.h"

enum exit_code verb_status(struct session *session);
enum exit_code verb_links(struct session *session);
enum exit_code verb_events(struct session *session);
enum exit_code verb_report(struct session *session);
enum exit_code verb_slots(struct session *session);
enum exit_code verb_prefixes(struct session *session);
enum exit_code verb_curve(struct session *session);
enum exit_code verb_plan(struct session *session);
enum exit_code verb_change(struct session *session);
enum exit_code verb_cancel(struct session *session);
enum exit_code verb_watch(struct session *session);
enum exit_code verb_check(struct session *session);
enum exit_code verb_group_list(struct session *session);
enum exit_code verb_group_change(struct session *session);
enum exit_code verb_tenant_list(struct session *session);
enum exit_code verb_tenant_change(struct session *session);
enum exit_code verb_delete(struct session *session);
enum exit_code verb_import(struct session *session);
enum exit_code verb_compare(struct session *session);
enum exit_code verb_export(struct session *session);
enum exit_code verb_init(const struct init_request *request); /* needs no cluster */

/* The merged events of all nodes. */
struct gathered_events {
    struct answers answers; /* to INFO events */
    struct events events;   /* borrows from `answers` */
    size_t list_count;      /* nodes that have given theirs */
    struct buf gaps;        /* a line for each other node */
};
/* Errors as session_ask. Call gathered_events_deinit in any case. */
int gathered_events_init(struct gathered_events *out, struct session *session) TORC_MUST_USE;
void gathered_events_deinit(struct gathered_events *gathered);

/* Shows the progress until no ring change is under way. *turned_back: the change was rolled
 * back. */
enum exit_code watch_to_the_end(struct session *session, bool *turned_back);

/* Gathers the nodes' figures, and builds a proposal from the operator's request. Returns EXIT_WELL
 * and sets *out, or prints why not, as when another change is under way. */
enum exit_code propose(struct session *session, struct proposal *out);

/* Refuses, before anything else is done, if the operator cannot be asked and has not said --yes
 * or --dry-run. */
enum exit_code refuse_if_mute(const struct session *session);
/* Asks, unless --yes. EXIT_UNCONFIRMED if the answer is no. */
enum exit_code confirm(const struct session *session, const char *question);

#endif
