/*
 * A *member* is a client's request that may be merged with others into one transaction: see
 * transactions/merge/merging.h. It wraps a batch or a single command in torc.all.* (together.h).
 * This module says who may be a member, and which slots a member uses. One thread: the worker.
 */
#ifndef TORC_NODE_REQUESTS_MACHINE_MEMBER_H
#define TORC_NODE_REQUESTS_MACHINE_MEMBER_H

#include "base/bytes.h"
#include "base/limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct command;
struct request;
struct session;
struct worker;

/* A larger member would leave little room for others. */
#define MEMBER_KEYS_MAX 128
#define MEMBER_SIZE_MAX (REQUEST_LARGE / 32)
/* Of one client: a merge under way, and the next one. Further members stay in its input. */
#define MEMBERS_SIZE_MAX (REQUEST_LARGE / 2)

/* The batch or the command that a member wraps. Its keys are at command_key_next's indexes. */
struct member_body {
    const struct command *command;
    const struct bytes *argv;
    size_t argc;
    size_t keys_end;
};

/* True if the client's next request may be a member, as far as its session and the sizes decide
 * that. `size` is the number of bytes in its arguments. */
bool member_is_allowed(const struct worker *worker, const struct session *session, size_t key_count,
                       size_t size);
/* `argv` are the arguments of the member's request. The result borrows them. */
struct member_body member_body_of(const struct worker *worker, const struct bytes *argv,
                                  size_t argc);
/* Records the slots of a transaction: a member, or one that only waits among members. Without
 * memory it sets text.failed. */
void member_note_slots(struct request *request, const struct bytes *argv, size_t argc);
/* One slot for each key of the member. */
const uint16_t *member_slots(const struct request *request, size_t *count);

#endif
