#include "replication/copy_sink.h"

#include "replication/copy_internal.h"
#include "replication/shared_value.h"

#include <assert.h>

void copy_sink(struct copy *copy, const struct copy_host *host, const struct op *op,
               const struct effects *made_here)
{
    assert(op->sequence == copy->sequence + 1);
    copy->sequence = op->sequence;
    copy->effect_epoch = op->epoch;
    if (TORC_UNLIKELY(copy->has_history)) {
        copy_record(copy, op);
    }
    if (made_here != NULL) {
        copy_feed_members(copy, host, op, made_here);
    }
    if (copy->is_logged) {
        copy_log_effect(copy, host, op, made_here);
    }
}

void copy_add_outcome(struct copy *copy, const struct copy_host *host, struct op *op,
                      struct buf *payload, const struct request_id *request_id, struct bytes reply)
{
    if (request_id == NULL) {
        return;
    }
    copy_note_outcome(&copy->outcomes, host, request_id, reply);
    if (copy_has_readers(copy)) {
        copy_encode_outcome(payload, request_id, reply);
        op->flags |= OP_FLAG_ONCE;
    }
}

void copy_publish(struct copy *copy, const struct copy_host *host, const struct effects *effects)
{
    const struct bytes text = effects->text;
    const size_t at = effects->value_at;
    struct op op = {.more = {text}};
    if (TORC_UNLIKELY(effects->value.size > 0)) {
        op.more[0].size = at;
        op.more[OP_MORE_VALUE] = effects->value;
        op.more[2] = bytes_after(text, at);
    }
    struct buf payload = {0};
    copy_add_outcome(copy, host, &op, &payload, effects->request_id, effects->reply);
    op.payload = buf_bytes(&payload);
    copy_number(copy, host, &op);
    copy_sink(copy, host, &op, effects);
    buf_deinit(&payload);
}
