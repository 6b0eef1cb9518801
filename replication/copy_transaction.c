#include "replication/copy_transaction.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/tight_buf.h"
#include "replication/copy_internal.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Room behind a large value. Pages that are never touched take no memory. */
#define LATER_EFFECTS_BYTES (1024u * 1024)

/* ---- executing ---- */

bool copy_pending_effects(const struct copy *copy, struct prepared_effects *out)
{
    const struct hold *hold = copy->hold;
    if (hold == NULL) {
        return transactions_prepared(copy->transactions, out);
    }
    *out = (struct prepared_effects){.name = hold->name,
                                     .key_count = hold->key_count,
                                     .keys = buf_bytes(&hold->keys),
                                     .effects = buf_bytes(&hold->effects)};
    return true;
}

size_t copy_transaction_memory(const struct copy *copy)
{
    const struct hold *hold = copy->hold;
    size_t bytes = copy_claims_memory(copy) + transactions_prepared_memory(copy->transactions);
    if (hold != NULL) {
        bytes += sizeof(*hold) + buf_size(&hold->keys);
        bytes += hold->is_undone ? 0 : buf_size(&hold->effects);
    }
    return bytes;
}

bool copy_is_held_at(const struct copy *copy, const struct transaction_name *name, uint64_t clock)
{
    return copy_has_hold(copy, name) && copy->hold->clock == clock;
}

void copy_set_hold_clock(struct copy *copy, const struct copy_host *host,
                         const struct transaction_name *name, uint64_t clock)
{
    struct hold *hold = copy->hold;
    if (!copy_has_hold(copy, name)) {
        return;
    }
    const bool is_outdated = hold->clock != 0 && hold->clock != clock;
    hold->clock = clock;
    if (!is_outdated) {
        return;
    }
    host->data_journal_end(host->context, copy->index, true);
    buf_reset(&hold->effects, 0);
    hold->value = (struct bytes){NULL, 0};
    /* Its keys stay blocked for reads: it will write them again, and must not be overtaken
     * again. */
    hold->is_repeated = true;
    hold->was_read = hold->was_overtaken = hold->is_undone = false;
    if (!host->data_journal_begin(host->context, copy->index)) {
        copy_free_hold(copy);
        copy_open_again(copy);
    }
}

/* Notes whether a read may have seen the key. Call it before adding the key to hold->keys. */
static void look_for_reads(struct hold *hold, struct bytes key)
{
    if (hold->was_read && !key_index_may_have(&hold->index, buf_bytes(&hold->keys), key)) {
        hold->was_overtaken = true;
        hold->bars_reads = hold->is_repeated; /* the transaction writes different keys each time */
    }
}

bool copy_was_overtaken(const struct copy *copy, const struct transaction_name *name)
{
    return copy_has_hold(copy, name) && copy->hold->was_overtaken;
}

static void append_with_value(struct hold *hold, const struct effects *effects, bool borrows)
{
    const struct bytes value = effects->value;
    /* Reserve once, because growing would copy the value. The buffer remembers a failure. */
    (void)!buf_reserve(&hold->effects,
                       effects->text.size + (borrows ? 0 : value.size + LATER_EFFECTS_BYTES));
    buf_append_consuming(&hold->effects, effects->text.data, effects->value_at);
    if (borrows) {
        assert(hold->value.size == 0);
        hold->value = value;
        hold->value_at = buf_size(&hold->effects);
    } else {
        buf_append_consuming(&hold->effects, value.data, value.size);
    }
    buf_append_consuming(&hold->effects, effects->text.data + effects->value_at,
                         effects->text.size - effects->value_at);
}

/* As write_bytes32 writes them. */
static size_t size_of_keys(const struct effects *effects)
{
    size_t size = 0;
    for (size_t i = 0; i < effects->key_count; i++) {
        size += sizeof(uint32_t) + effects->keys[i].size;
    }
    return size;
}

void copy_note_effects(struct copy *copy, const struct effects *effects, bool borrows)
{
    struct hold *hold = copy->hold;
    assert(!hold->is_undone);
    copy_drop_shares(copy);
    if (effects->value.size > 0) {
        append_with_value(hold, effects, borrows);
    } else {
        buf_begin_tight(&hold->effects, effects->text.size);
        buf_append_consuming(&hold->effects, effects->text.data, effects->text.size);
    }
    buf_begin_tight(&hold->keys, size_of_keys(effects));
    for (size_t i = 0; i < effects->key_count && !hold->keys.failed; i++) {
        look_for_reads(hold, effects->keys[i]);
        write_bytes32(&hold->keys, effects->keys[i]);
    }
    hold->key_count += effects->key_count;
    if (hold->effects.failed || hold->keys.failed) {
        abort(); /* the copies would differ */
    }
}

void copy_outline_effects(const struct copy *copy, struct buf *out)
{
    const struct hold *hold = copy->hold;
    if (hold != NULL && hold->value.size > 0) {
        const struct bytes text = buf_bytes(&hold->effects);
        const char *header = memrchr(text.data, '$', hold->value_at);
        assert(header != NULL);
        buf_append(out, text.data, (size_t)(header - text.data));
        buf_append_text(out, "$0\r\n");
        buf_append(out, text.data + hold->value_at, text.size - hold->value_at);
    }
}

void copy_note_early_undo(struct copy *copy)
{
    assert(copy->hold->name.home != copy->index);
    copy->hold->is_undone = true;
}

bool copy_is_undone_early(const struct copy *copy)
{
    return copy->hold != NULL && copy->hold->is_undone;
}

bool copy_fix_hold(struct copy *copy, const struct transaction_name *name, uint64_t hold)
{
    bool held = copy_is_held(copy, name, hold);
    if (held && copy_has_hold(copy, name)) {
        copy->hold->fixed = true;
    }
    return held;
}

/* ---- telling the members ---- */

/* The one database that a transaction has changed in this slot, or DATABASE_ANY. Without it a
 * refill or a checkpoint begins a large key again after each transaction, and might never end. */
static uint16_t changed_database(const struct copy *copy, const struct copy_host *host,
                                 struct bytes effects)
{
    struct effects found = {.text = effects};
    if (host->find_keys != NULL && (copy->checkpoint != NULL || copy_is_urgent(copy))) {
        host->find_keys(host->context, &found);
    }
    return found.keys != NULL && found.key_count > 0 ? found.database : DATABASE_ANY;
}

/* Numbers a commit step and sends it to the members. `payload` begins with the step, and op.more
 * follows. `applied` is what the step changes in the data; NULL = nothing. If its effects lack a
 * value, op.more is the effects before the value, the value, and the effects after the value. */
static void send_step(struct copy *copy, const struct copy_host *host, const struct buf *payload,
                      struct op op, const struct prepared_effects *applied)
{
    op.flags |= OP_FLAG_TRANSACTION;
    op.payload = buf_bytes(payload);
    if (payload->failed) {
        abort(); /* the copies would differ */
    }
    copy_number(copy, host, &op);
    if (applied == NULL) {
        const struct bytes none = {NULL, 0};
        copy_sink(copy, host, &op, &(struct effects){.keys = &none, .key_count = 0});
        return;
    }
    struct bytes *keys = calloc(applied->key_count + 1, sizeof(*keys));
    struct reader reader;
    if (keys == NULL) {
        abort(); /* the copies would differ */
    }
    reader_init(&reader, applied->keys);
    for (size_t i = 0; i < applied->key_count; i++) {
        keys[i] = read_bytes32(&reader, SIZE_MAX);
    }
    const bool lacks_value = op.more[1].size > 0;
    const struct effects effects = {
        .text = applied->effects,
        .value = op.more[1],
        .value_at = lacks_value ? op.more[0].size : 0,
        .keys = keys,
        .key_count = applied->key_count,
        .database = lacks_value ? DATABASE_ANY : changed_database(copy, host, applied->effects)};
    copy_sink(copy, host, &op, &effects);
    free(keys);
}

static void send_named_step(struct copy *copy, const struct copy_host *host, enum op_step step,
                            const struct transaction_name *name,
                            const struct prepared_effects *applied)
{
    struct buf payload = {0};
    write_u8(&payload, (uint8_t)step);
    transaction_name_encode(&payload, name);
    send_step(copy, host, &payload, (struct op){.flags = 0}, applied);
    buf_deinit(&payload);
}

/* ---- the steps of a slot that takes part ---- */

static void keep_unapplied(struct copy *copy, const struct copy_host *host)
{
    struct prepared_effects prepared;
    struct buf payload = {0};
    assert(copy->hold->value.size == 0); /* only a home slot borrows */
    (void)copy_pending_effects(copy, &prepared);
    write_u8(&payload, OP_STEP_PREPARE);
    prepared_encode_head(&payload, &prepared);
    send_step(copy, host, &payload, (struct op){.more = {prepared.effects}}, NULL);
    buf_deinit(&payload);
    transactions_prepare(&copy->transactions, &prepared);
}

enum transaction_vote copy_prepare(struct copy *copy, const struct copy_host *host,
                                   const struct transaction_name *name, uint64_t hold, bool stays)
{
    if (copy_has_share(copy, name, hold)) {
        copy_release(copy, host, name);
        return VOTE_READ;
    }
    if (!copy_is_held(copy, name, hold == 0 && copy->hold != NULL ? copy->hold->number : hold)) {
        return VOTE_NO;
    }
    assert(copy->hold != NULL); /* a share has voted above */
    const bool waits = stays || buf_size(&copy->hold->effects) > 0;
    if (waits) {
        keep_unapplied(copy, host);
        copy_drop_shares(copy); /* so that the slot can be served right after the commit */
    }
    copy_release(copy, host, name);
    return waits ? VOTE_PREPARED : VOTE_READ;
}

bool copy_settle(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name, bool commits)
{
    struct prepared_effects prepared;
    if (!copy_leads(copy) || copy->acting) {
        return false;
    }
    copy_release(copy, host, name); /* a transaction that has not voted is aborted */
    if (!transactions_prepared(copy->transactions, &prepared) ||
        !transaction_name_equal(&prepared.name, name)) {
        return true;
    }
    if (commits && prepared.effects.size > 0 &&
        host->data_apply(host->context, copy->index, prepared.effects) != APPLY_DONE) {
        abort(); /* half may be applied; a member will take over, and has all the effects */
    }
    send_named_step(copy, host, commits ? OP_STEP_APPLY : OP_STEP_DROP, name,
                    commits ? &prepared : NULL);
    transactions_unprepare(&copy->transactions);
    copy_open_again(copy);
    return true;
}

/* ---- the home slot ---- */

bool copy_decide(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name, uint64_t hold, struct bytes prepared,
                 const struct request_id *request_id, struct bytes reply)
{
    if (!copy_is_held(copy, name, hold)) {
        return false;
    }
    if (!copy_has_hold(copy, name)) {
        assert(prepared.size == 0);
        copy_release(copy, host, name);
        return true;
    }
    struct prepared_effects effects = {.key_count = 0};
    (void)copy_pending_effects(copy, &effects);
    if (prepared.size > 0 || effects.effects.size > 0) {
        const struct decided decided = {*name, prepared};
        struct op op = {.more = {effects.effects}};
        if (copy->hold->value.size > 0) {
            const size_t at = copy->hold->value_at;
            op.more[0].size = at;
            op.more[1] = copy->hold->value;
            op.more[2] = bytes_after(effects.effects, at);
        }
        struct buf payload = {0};
        write_u8(&payload, OP_STEP_DECIDE);
        decided_encode(&payload, &decided);
        copy_add_outcome(copy, host, &op, &payload, request_id, reply);
        send_step(copy, host, &payload, op, &effects);
        buf_deinit(&payload);
        if (prepared.size > 0) {
            transactions_decide(&copy->transactions, &decided);
        }
    }
    host->data_journal_end(host->context, copy->index, false);
    if (effects.effects.size > 0) {
        copy_drop_shares(copy); /* so that blocked clients can be served at once */
    }
    copy_pass_age_on(copy);
    copy_free_hold(copy);
    copy_open_again(copy);
    return true;
}

enum transaction_state copy_find_transaction(const struct copy *copy,
                                             const struct transaction_name *name)
{
    struct decided decided;
    if (!copy_leads(copy)) {
        return TRANSACTION_ELSEWHERE;
    }
    if (transactions_decided(copy->transactions, name, &decided)) {
        return TRANSACTION_DECIDED;
    }
    return copy_has_hold(copy, name) || copy_has_share(copy, name, 0) ? TRANSACTION_RUNNING
                                                                      : TRANSACTION_UNKNOWN;
}

void copy_forget(struct copy *copy, const struct copy_host *host,
                 const struct transaction_name *name)
{
    struct decided decided;
    if (copy_leads(copy) && !copy->acting &&
        transactions_decided(copy->transactions, name, &decided)) {
        send_named_step(copy, host, OP_STEP_FORGET, name, NULL);
        transactions_forget(&copy->transactions, name);
    }
}

/* ---- members ---- */

bool copy_read_step(const struct copy *copy, struct bytes *payload, struct copy_step *step)
{
    if (payload->size == 0) {
        return false;
    }
    step->kind = (uint8_t)*payload->data;
    struct bytes rest = bytes_after(*payload, 1);
    int result = TORC_ECORRUPT;
    bool is_valid = true;
    switch ((enum op_step)step->kind) {
    case OP_STEP_PREPARE:
        result = prepared_decode(rest, &step->prepared);
        rest = (struct bytes){NULL, 0};
        break;
    case OP_STEP_APPLY:
        result = transaction_name_decode(&rest, &step->name);
        is_valid = rest.size == 0 && transactions_prepared(copy->transactions, &step->prepared) &&
                   transaction_name_equal(&step->name, &step->prepared.name);
        rest = step->prepared.effects;
        break;
    case OP_STEP_DECIDE: result = decided_decode(&rest, &step->decided); break;
    case OP_STEP_DROP:
    case OP_STEP_FORGET:
        result = transaction_name_decode(&rest, &step->name);
        is_valid = rest.size == 0;
        break;
    }
    *payload = rest;
    return result == TORC_OK && is_valid;
}

void copy_take_step(struct transactions **transactions, const struct copy_step *step)
{
    switch (step->kind) {
    case OP_STEP_PREPARE: transactions_prepare(transactions, &step->prepared); break;
    case OP_STEP_APPLY:
    case OP_STEP_DROP: transactions_unprepare(transactions); break;
    case OP_STEP_DECIDE:
        if (step->decided.slots.size > 0) {
            transactions_decide(transactions, &step->decided);
        }
        break;
    case OP_STEP_FORGET: transactions_forget(transactions, &step->name); break;
    default: break;
    }
}

/* ---- refills ---- */

struct refill_steps {
    const struct copy *copy;
    const struct copy_host *host;
    struct copy_member *member;
};

static void refill_step(const struct refill_steps *steps, const struct buf *payload)
{
    if (payload->failed) {
        abort(); /* a copy without this record would look complete */
    }
    copy_append(steps->host, steps->copy, steps->member,
                (struct op){.kind = OP_REFILL_STEP, .payload = buf_bytes(payload)});
}

static void refill_decided(void *context, const struct decided *decided)
{
    struct buf payload = {0};
    write_u8(&payload, OP_STEP_DECIDE);
    decided_encode(&payload, decided);
    refill_step(context, &payload);
    buf_deinit(&payload);
}

void copy_refill_steps(const struct copy *copy, const struct copy_host *host,
                       struct copy_member *member)
{
    struct refill_steps steps = {copy, host, member};
    struct prepared_effects prepared;
    transactions_each_decided(copy->transactions, refill_decided, &steps);
    if (transactions_prepared(copy->transactions, &prepared)) {
        struct buf payload = {0};
        write_u8(&payload, OP_STEP_PREPARE);
        prepared_encode(&payload, &prepared);
        refill_step(&steps, &payload);
        buf_deinit(&payload);
    }
}

enum copy_verdict copy_receive_refill_step(struct copy *copy, struct bytes payload)
{
    struct copy_step step = {.kind = 0};
    if (!copy_read_step(copy, &payload, &step) || payload.size > 0 ||
        (step.kind != OP_STEP_PREPARE && step.kind != OP_STEP_DECIDE)) {
        return COPY_BROKEN;
    }
    copy_take_step(&copy->incoming_transactions, &step);
    return COPY_APPLIED;
}
