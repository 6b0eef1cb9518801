#include "replication/transactions.h"

#include "base/codec.h"
#include "base/error.h"
#include "base/limits.h"
#include "base/tight_buf.h"
#include "replication/key_index.h"

#include <stdlib.h>

#define PREPARED_HEAD_SIZE 22 /* an encoded name, and the count of keys */

/* Both lists hold encoded records. At most one record is prepared, and decided records last only a
 * few round trips, so a linear search is short. */
struct transactions {
    struct buf prepared;    /* size 0 = none */
    struct bytes keys;      /* in `prepared` */
    struct key_index index; /* of `keys` */
    struct buf decided;     /* one after the other */
};

void transaction_name_encode(struct buf *out, const struct transaction_name *name)
{
    write_u64(out, name->run);
    write_u64(out, name->number);
    write_u16(out, name->home);
}

static struct bytes rest_of(const struct reader *reader)
{
    return (struct bytes){(const char *)reader->at, reader_left(reader)};
}

int transaction_name_decode(struct bytes *input, struct transaction_name *out)
{
    struct reader reader;
    reader_init(&reader, *input);
    out->run = read_u64(&reader);
    out->number = read_u64(&reader);
    out->home = read_u16(&reader);
    if (reader.failed || out->number == 0 || out->home >= SLOT_COUNT) {
        return TORC_ECORRUPT;
    }
    *input = rest_of(&reader);
    return TORC_OK;
}

void prepared_encode_head(struct buf *out, const struct prepared_effects *prepared)
{
    transaction_name_encode(out, &prepared->name);
    write_u32(out, (uint32_t)prepared->key_count);
    buf_append(out, prepared->keys.data, prepared->keys.size);
}

void prepared_encode(struct buf *out, const struct prepared_effects *prepared)
{
    prepared_encode_head(out, prepared);
    buf_append(out, prepared->effects.data, prepared->effects.size);
}

int prepared_decode(struct bytes input, struct prepared_effects *out)
{
    struct reader reader;
    if (transaction_name_decode(&input, &out->name) != TORC_OK) {
        return TORC_ECORRUPT;
    }
    reader_init(&reader, input);
    out->key_count = read_u32(&reader);
    const char *keys = (const char *)reader.at;
    for (size_t i = 0; i < out->key_count && !reader.failed; i++) {
        (void)read_bytes32(&reader, REQUEST_BULK_SIZE_MAX);
    }
    if (reader.failed) {
        return TORC_ECORRUPT;
    }
    out->effects = rest_of(&reader);
    out->keys = (struct bytes){keys, (size_t)((const char *)reader.at - keys)};
    return TORC_OK;
}

void decided_encode(struct buf *out, const struct decided *decided)
{
    transaction_name_encode(out, &decided->name);
    write_bytes16(out, decided->slots);
}

int decided_decode(struct bytes *input, struct decided *out)
{
    struct reader reader;
    if (transaction_name_decode(input, &out->name) != TORC_OK) {
        return TORC_ECORRUPT;
    }
    reader_init(&reader, *input);
    out->slots = read_bytes16(&reader, SLOT_COUNT * sizeof(uint16_t));
    if (reader.failed || out->slots.size % sizeof(uint16_t) != 0) {
        return TORC_ECORRUPT;
    }
    *input = rest_of(&reader);
    return TORC_OK;
}

void transactions_destroy(struct transactions *transactions)
{
    if (transactions != NULL) {
        buf_deinit(&transactions->prepared);
        key_index_deinit(&transactions->index);
        buf_deinit(&transactions->decided);
        free(transactions);
    }
}

bool transactions_empty(const struct transactions *transactions)
{
    return transactions == NULL ||
           buf_size(&transactions->prepared) + buf_size(&transactions->decided) == 0;
}

bool transactions_has_prepared(const struct transactions *transactions)
{
    return transactions != NULL && buf_size(&transactions->prepared) > 0;
}

size_t transactions_prepared_memory(const struct transactions *transactions)
{
    if (!transactions_has_prepared(transactions)) {
        return 0;
    }
    return sizeof(*transactions) + buf_size(&transactions->prepared);
}

bool transactions_prepared_name(const struct transactions *transactions,
                                struct transaction_name *out)
{
    struct bytes encoded =
        transactions == NULL ? (struct bytes){NULL, 0} : buf_bytes(&transactions->prepared);
    return encoded.size > 0 && transaction_name_decode(&encoded, out) == TORC_OK;
}

bool transactions_may_change(struct transactions *transactions, struct bytes key)
{
    return transactions_has_prepared(transactions) &&
           key_index_may_have(&transactions->index, transactions->keys, key);
}

bool transactions_prepared(const struct transactions *transactions, struct prepared_effects *out)
{
    return transactions_has_prepared(transactions) &&
           prepared_decode(buf_bytes(&transactions->prepared), out) == TORC_OK;
}

bool transactions_decided(const struct transactions *transactions,
                          const struct transaction_name *name, struct decided *out)
{
    struct bytes list =
        transactions == NULL ? (struct bytes){NULL, 0} : buf_bytes(&transactions->decided);
    while (decided_decode(&list, out) == TORC_OK) {
        if (transaction_name_equal(&out->name, name)) {
            return true;
        }
    }
    return false;
}

void transactions_each_decided(const struct transactions *transactions, transactions_visitor *visit,
                               void *context)
{
    struct decided decided;
    struct bytes list =
        transactions == NULL ? (struct bytes){NULL, 0} : buf_bytes(&transactions->decided);
    while (decided_decode(&list, &decided) == TORC_OK) {
        visit(context, &decided);
    }
}

static struct transactions *get(struct transactions **transactions)
{
    if (*transactions == NULL) {
        *transactions = calloc(1, sizeof(**transactions));
    }
    if (*transactions == NULL) {
        abort(); /* the copies would differ */
    }
    return *transactions;
}

static void check_memory(const struct buf *list)
{
    if (list->failed) {
        abort(); /* the copies would differ */
    }
}

static void drop_empty(struct transactions **transactions)
{
    if (transactions_empty(*transactions)) {
        transactions_destroy(*transactions);
        *transactions = NULL;
    }
}

void transactions_prepare(struct transactions **transactions,
                          const struct prepared_effects *prepared)
{
    struct buf *list = &get(transactions)->prepared;
    buf_reset(list, 0);
    buf_begin_tight(list, PREPARED_HEAD_SIZE + prepared->keys.size + prepared->effects.size);
    prepared_encode_head(list, prepared);
    const size_t keys_at = buf_size(list) - prepared->keys.size;
    buf_append_consuming(list, prepared->effects.data, prepared->effects.size);
    check_memory(list);
    (*transactions)->keys = (struct bytes){buf_head(list) + keys_at, prepared->keys.size};
    key_index_deinit(&(*transactions)->index);
}

void transactions_unprepare(struct transactions **transactions)
{
    if (*transactions != NULL) {
        buf_reset(&(*transactions)->prepared, 0);
        key_index_deinit(&(*transactions)->index);
        drop_empty(transactions);
    }
}

void transactions_decide(struct transactions **transactions, const struct decided *decided)
{
    struct buf *list = &get(transactions)->decided;
    decided_encode(list, decided);
    check_memory(list);
}

void transactions_forget(struct transactions **transactions, const struct transaction_name *name)
{
    struct decided decided;
    struct buf kept = {0};
    if (*transactions == NULL) {
        return;
    }
    struct bytes list = buf_bytes(&(*transactions)->decided);
    while (decided_decode(&list, &decided) == TORC_OK) {
        if (!transaction_name_equal(&decided.name, name)) {
            decided_encode(&kept, &decided);
        }
    }
    check_memory(&kept);
    buf_deinit(&(*transactions)->decided);
    (*transactions)->decided = kept;
    drop_empty(transactions);
}
