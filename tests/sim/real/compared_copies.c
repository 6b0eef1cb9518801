#include "tests/sim/real/compared_copies.h"

#include "node/core/node.h"
#include "node/replicas/copy_adapter.h"
#include "node/store/keys/merge.h"
#include "node/store/keys/on_flash.h"
#include "node/store/keys/places.h"
#include "node/store/table/table.h"
#include "replication/comparison.h"
#include "replication/copy_compare.h"
#include "replication/copy_internal.h"
#include "tests/sim/real/planted.h"
#include "tests/sim/real/scenario.h"

#include <xxhash.h>

/* A slot at one position. */
struct state {
    struct state *next;
    uint64_t epoch, sequence;
    uint64_t digest;
    bool is_unknown; /* a value is lost, or its stub has no hash */
};

static struct state *sent[SLOT_COUNT]; /* the newest first */
static bool was_miscounted[SLOT_COUNT];
static struct fetch_counts fetches[SLOT_COUNT];
static bool is_forced;
static double lost_share;
static unsigned checked;

void compared_copies_force(double lost_answers)
{
    is_forced = true;
    lost_share = lost_answers;
}

unsigned compared_copies_count(void)
{
    return checked;
}

struct fetch_counts compared_copies_fetches(uint16_t slot)
{
    return fetches[slot];
}

/* ---- the check ---- */

struct walk {
    struct keyspace *keys;
    struct state *state;
};

/* The check cannot wait for flash. 0 = unknown. */
static uint64_t hash_as_a_stub(const struct object *object)
{
    if (object_is_absent(object)) {
        return object_is_lost(object) ? 0 : object_stub(object).hash;
    }
    const struct fingerprint_secret secret = node_fingerprint_secret(host_self()->node);
    char scratch[OBJECT_SCRATCH_SIZE];
    const size_t savepoint = object_begin_read(object);
    const struct bytes value =
        object_is_stored_integer(object) ? object_string(object, scratch) : object_value(object);
    const uint64_t hash = fingerprint_hash_value(&secret, value);
    object_end_read(savepoint);
    return hash;
}

static void add_key(void *context, const struct object *object)
{
    const struct walk *walk = context;
    const uint64_t hash = key_hash(object_key(object));
    struct keyspace_digest value;
    if (scenario.flash != FLASH_NONE && object_type(object) == OBJECT_STRING) {
        value.sum = hash_as_a_stub(object);
    } else {
        keyspace_digest_range(walk->keys, (struct digest_place){table_cursor(hash), 0},
                              (struct digest_place){table_cursor(hash) + 1, 0}, &value);
    }
    const uint64_t parts[] = {keyspace_number(walk->keys), hash,
                              keyspace_expire_at_ms(walk->keys, object), value.sum};
    walk->state->digest += XXH3_64bits(parts, sizeof(parts));
    walk->state->is_unknown = walk->state->is_unknown || value.sum == 0;
}

static struct state state_of(const struct slot *slot)
{
    struct state state = {.epoch = slot->copy.effect_epoch, .sequence = slot->copy.sequence};
    for (struct keyspace *keys = slot_keys(slot); keys != NULL; keys = keyspace_next(keys)) {
        (void)keyspace_scan(keys, 0, SIZE_MAX, add_key, &(struct walk){keys, &state});
    }
    return state;
}

static bool attaches_returned_member(const struct copy *copy)
{
    bool attaches = false;
    for (size_t i = 0; i < copy->member_count; i++) {
        const struct copy_member *member = &copy->members[i];
        attaches = attaches || (member->stage < MEMBER_FOLLOWING && copy_compares_with(member));
    }
    return attaches && copy->hold == NULL;
}

int __real_stream_append(struct replication_stream *stream, const struct op *op,
                         uint64_t *position);
REPLACE(int, stream_append, struct replication_stream *stream, const struct op *op,
        uint64_t *position)
{
    const struct slot *slot = &host_self()->node->slots[op->slot];
    if (op->kind == OP_REFILL_END && attaches_returned_member(&slot->copy)) {
        struct state *state = world_allocate(sizeof(*state));
        *state = state_of(slot);
        state->next = sent[op->slot];
        sent[op->slot] = state;
    }
    if (slot->copy.role != COPY_PRIMARY) {
        fetches[op->slot].begun += op->kind == OP_REFILL_BEGIN;
        fetches[op->slot].ended += op->kind == OP_REFILL_END;
        fetches[op->slot].bytes += op_size(op);
    }
    return __real_stream_append(stream, op, position);
}

static void check_end(const struct slot *slot, const struct op *end)
{
    const struct state *source = sent[end->slot];
    while (source != NULL && (source->epoch != end->epoch || source->sequence != end->sequence)) {
        source = source->next;
    }
    if (source == NULL || source->is_unknown) {
        return;
    }
    const struct state own = state_of(slot);
    if (!own.is_unknown && own.digest != source->digest) {
        fail("copies", "after its refill, slot %u differs at %s", end->slot, host_self()->name);
    }
    checked += !own.is_unknown && end->payload.size > 0;
}

enum copy_verdict __real_copy_receive(struct copy *copy, const struct copy_host *host,
                                      const struct op *op, uint16_t sender, uint64_t generation,
                                      uint64_t own_epoch);

/* An end with a wrong number of keys must leave the old copy as it was. */
static enum copy_verdict receive_miscounted(struct copy *copy, const struct copy_host *host,
                                            struct op end, uint16_t sender, uint64_t generation)
{
    const struct slot *slot = &host_self()->node->slots[end.slot];
    const struct state before = state_of(slot);
    const uint64_t key_count = UINT32_MAX;
    end.payload = (struct bytes){(const char *)&key_count, sizeof(key_count)};
    was_miscounted[end.slot] = true;
    const enum copy_verdict verdict =
        __real_copy_receive(copy, host, &end, sender, generation, copy->epoch);
    if (verdict == COPY_APPLIED || (!before.is_unknown && state_of(slot).digest != before.digest)) {
        fail("copies", "an end with a wrong number of keys has changed slot %u", end.slot);
    }
    return verdict;
}

REPLACE(enum copy_verdict, copy_receive, struct copy *copy, const struct copy_host *host,
        const struct op *op, uint16_t sender, uint64_t generation, uint64_t own_epoch)
{
    const struct slot *slot = &host_self()->node->slots[op->slot];
    const struct copy_adapter *adapter = host->context;
    if (op->kind == OP_REFILL_END && op->payload.size > 0 && adapter->may_defer && lost_share > 0 &&
        chance(lost_share)) {
        return receive_miscounted(copy, host, *op, sender, generation);
    }
    const bool keeps_keys = op->kind == OP_REFILL_END && !copy->attached &&
                            (op->payload.size > 0 || (op->flags & OP_FLAG_KEEP) != 0);
    const enum copy_verdict verdict =
        __real_copy_receive(copy, host, op, sender, generation, own_epoch);
    if (slot->merge_has_failed && !was_miscounted[op->slot] && !scenario.allocations_fail) {
        fail("copies", "the keys of slot %u do not add up at %s", op->slot, host_self()->name);
    }
    if (keeps_keys && verdict == COPY_APPLIED) {
        check_end(slot, op);
    }
    return verdict;
}

/* Without its hash, a value that the collector has moved would be sent again. */
void __real_object_set_stub(struct object *object, struct stub stub);
REPLACE(void, object_set_stub, struct object *object, struct stub stub)
{
    if (stub.hash != object_stub(object).hash) {
        fail("copies", "a stub has lost its hash");
    }
    __real_object_set_stub(object, stub);
}

/* ---- faults ---- */

/* In this build most slots have a history. */
bool __real_copy_offer_catch_up(const struct copy_host *host, const struct copy *copy,
                                struct copy_member *member);
REPLACE(bool, copy_offer_catch_up, const struct copy_host *host, const struct copy *copy,
        struct copy_member *member)
{
    return !is_forced && __real_copy_offer_catch_up(host, copy, member);
}

void __real_copy_take_answer(struct copy *copy, const struct replica_stream *stream,
                             const struct op_answer *answer);
REPLACE(void, copy_take_answer, struct copy *copy, const struct replica_stream *stream,
        const struct op_answer *answer)
{
    if (lost_share == 0 || !chance(lost_share)) {
        __real_copy_take_answer(copy, stream, answer);
    } else if (is_planted(SILENCE_IS_EQUAL)) {
        __real_copy_take_answer(copy, stream,
                                &(struct op_answer){answer->slot, answer->question, UINT64_MAX});
    }
}

void __real_comparison_answered(struct comparison *comparison, const struct op_answer *answer);
REPLACE(void, comparison_answered, struct comparison *comparison, const struct op_answer *answer)
{
    struct op_answer taken = *answer;
    if (is_planted(OLD_ANSWER_COUNTS) && comparison_awaits(comparison)) {
        const struct question_name *oldest = (const void *)buf_head(&comparison->questions);
        taken.question = oldest->number > taken.question ? oldest->number : taken.question;
    }
    __real_comparison_answered(comparison, &taken);
}

uint64_t __real_cells_to_keep(const struct cells *ours, const struct cells *theirs);
REPLACE(uint64_t, cells_to_keep, const struct cells *ours, const struct cells *theirs)
{
    return __real_cells_to_keep(ours, theirs) | (is_planted(UNLISTED_STAY) ? ~theirs->listed : 0);
}

uint64_t __real_object_fingerprint(const struct fingerprint_secret *secret,
                                   const struct object *object, uint64_t expire_at_ms,
                                   struct buf *scratch);
REPLACE(uint64_t, object_fingerprint, const struct fingerprint_secret *secret,
        const struct object *object, uint64_t expire_at_ms, struct buf *scratch)
{
    return __real_object_fingerprint(secret, object, is_planted(EXPIRY_UNHASHED) ? 0 : expire_at_ms,
                                     scratch);
}

void __real_merge_outdate(struct merge *merge, unsigned database, struct bytes key, uint64_t hash);
REPLACE(void, merge_outdate, struct merge *merge, unsigned database, struct bytes key,
        uint64_t hash)
{
    if (!is_planted(CHANGE_SPARES_OLD)) {
        __real_merge_outdate(merge, is_planted(DATABASE_IGNORED) ? 0 : database, key, hash);
    }
}

bool __real_copy_send_ranges(const struct copy_host *host, const struct copy *copy,
                             struct copy_member *member, const struct place_range *ranges,
                             size_t count);
REPLACE(bool, copy_send_ranges, const struct copy_host *host, const struct copy *copy,
        struct copy_member *member, const struct place_range *ranges, size_t count)
{
    return (member == NULL && is_planted(OLD_KEYS_UNLOGGED)) ||
           __real_copy_send_ranges(host, copy, member, ranges, count);
}
