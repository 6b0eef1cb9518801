/*
 * Idempotent producers, as commands see them: the options of XADD and XCFGSET. See
 * store/types/stream/stream_producers.h. Only the primary decides that a message is a retry or has
 * expired; replicas get each change as an effect.
 */
#ifndef TORC_NODE_COMMANDS_STREAM_STREAM_IDEMPOTENCE_H
#define TORC_NODE_COMMANDS_STREAM_STREAM_IDEMPOTENCE_H

#include "node/commands/call.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_producers.h"

/* The option IDMP or IDMPAUTO of one XADD. Zeroed = neither was given. */
struct idempotence {
    struct sent_message message;
    /* The option is that of a command which Redis has replicated. Its id says what Redis decided:
     * `*` for a retry, or else the id of the new entry. */
    bool is_replayed;
    char content_iid[CONTENT_IID_SIZE];
};

static inline bool idempotence_is_given(const struct idempotence *idempotence)
{
    return idempotence->message.producer.size > 0;
}

/* As trim_option_parse. */
bool idempotence_option_parse(struct call *call, size_t *index, struct idempotence *out,
                              bool *known) TORC_MUST_USE;
/* Completes the message of an XADD whose fields begin at argument `pairs`. True if the message is a
 * retry, which has then been counted and answered. `object` is the stream, or NULL. */
bool idempotence_answer_retry(struct call *call, const struct object *object,
                              struct idempotence *idempotence, size_t pairs, bool has_id);
/* Remembers a message for the first key's stream. False after an error reply; nothing changed. */
bool idempotence_remember(struct call *call, const struct sent_message *message) TORC_MUST_USE;
/* Records the effect of idempotence_remember. */
void idempotence_tell(struct call *call, const struct stream *stream,
                      const struct sent_message *message);

#endif
