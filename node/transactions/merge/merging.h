/*
 * *Merging*: EXECs over slots that would wait for each other travel as one transaction.
 *
 * Such transactions run one after the other if they write the same slot, or come from the same
 * client, and each takes several round trips. So they wait at the client's worker instead, without
 * a lock. Those that have waited become one batch, and its reply is cut into theirs. To the cluster
 * that is an ordinary transaction with one request ID.
 *
 *      EXEC ─► member ─► merge_queue.h ─► one request (batch/merged_batch.h) ─► a reply for each
 *                             ▲                        │
 *                             └─ refused: each alone ──┘
 *
 * A member may also be a single command: a small MSET or DEL over slots, or a write behind another
 * member. It is a batch of one command while it is merged, and gets that command's own reply.
 *
 * A writing transaction that cannot be merged comes here too, and is sent as it is. So a surge of
 * transactions waits at one door, without locks and without a running timeout.
 *
 * merge_queue.h decides, and this module carries its decisions out. The argument is in
 * docs/internals/proof.md, "Why transactions may be merged". One thread: the clients' worker.
 */
#ifndef TORC_NODE_TRANSACTIONS_MERGE_MERGING_H
#define TORC_NODE_TRANSACTIONS_MERGE_MERGING_H

#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>

struct request;
struct session;
struct worker;

/* Takes a request that has its slots (requests/machine/member.h) over, in place of request_start.
 * `argv` are its arguments, borrowed until return. Installed as node->merge. */
void merging_add(struct request *request, const struct bytes *argv, size_t argc);
/* Sends what is due. Call it before the worker sleeps, if worker->transactions.has_due_merges. */
void merging_go_on(struct worker *worker);
/* The session ends. Its members go on. */
void merging_forget_session(struct session *session);
/* When the worker ends, after all its clients and the requests that they have under way. */
void merging_destroy(struct worker *worker);

#endif
