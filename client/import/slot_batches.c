#include "client/import/slot_batches.h"

#include "base/codec.h"
#include "base/error.h"

#define KEY_SIZE_MAX 1024 /* of name plus value; batching gains little for larger keys */
#define SLOTS_PER_BATCH (SLOT_COUNT / SLOT_BATCHES)

/* A batch stores for each key: this head, struct dumped_key from expire_at_ms on, the name, and the
 * value. */
struct head {
    uint32_t next; /* during emit: offset of the slot's next key; 0 = none */
    uint16_t name_size, value_size;
};
#define REST_AT offsetof(struct dumped_key, expire_at_ms)
#define REST_SIZE (sizeof(struct dumped_key) - REST_AT)
#define FIXED_SIZE (sizeof(struct head) + REST_SIZE)

void slot_batches_deinit(struct slot_batches *batches)
{
    for (size_t i = 0; i < SLOT_BATCHES; i++) {
        buf_deinit(&batches->batches[i]);
        batches->was_emitted[i] = false;
    }
}

/* Returns the offset of the next key in the same slot. */
static uint32_t read_key(const char *at, struct dumped_key *out)
{
    struct head head;
    memcpy(&head, at, sizeof(head));
    memcpy((char *)out + REST_AT, at + sizeof(head), REST_SIZE);
    out->name = (struct bytes){at + FIXED_SIZE, head.name_size};
    out->value = (struct bytes){at + FIXED_SIZE + head.name_size, head.value_size};
    return head.next;
}

static int emit(struct slot_batches *batches, size_t index)
{
    struct buf *batch = &batches->batches[index];
    char *data = buf_head(batch);
    char *first[SLOTS_PER_BATCH] = {0};
    char *last[SLOTS_PER_BATCH];
    struct dumped_key key;
    int result = TORC_OK;
    for (uint32_t at = 0; at < buf_size(batch);
         at += (uint32_t)(FIXED_SIZE + key.name.size + key.value.size)) {
        (void)read_key(data + at, &key);
        const size_t slot = key.slot % SLOTS_PER_BATCH;
        if (first[slot] == NULL) {
            first[slot] = data + at;
        } else {
            memcpy(last[slot] + offsetof(struct head, next), &at, sizeof(at));
        }
        last[slot] = data + at;
    }
    for (size_t slot = 0; slot < SLOTS_PER_BATCH; slot++) {
        for (const char *at = first[slot]; at != NULL && result == TORC_OK;) {
            const uint32_t next = read_key(at, &key);
            result = batches->receive(batches->context, &key);
            at = next == 0 ? NULL : data + next;
        }
    }
    buf_consume(batch, buf_size(batch));
    batches->was_emitted[index] = true;
    return result;
}

int slot_batches_add(struct slot_batches *batches, const struct dumped_key *key)
{
    const size_t index = key->slot / SLOTS_PER_BATCH;
    struct buf *batch = &batches->batches[index];
    if (key->name.size + key->value.size > KEY_SIZE_MAX ||
        (batch->capacity == 0 && buf_reserve(batch, SLOT_BATCH_SIZE) != TORC_OK)) {
        return batches->receive(batches->context, key);
    }
    const struct head head = {0, (uint16_t)key->name.size, (uint16_t)key->value.size};
    write_fixed(batch, &head, sizeof(head));
    write_fixed(batch, (const char *)key + REST_AT, REST_SIZE);
    buf_append(batch, key->name.data, key->name.size);
    buf_append(batch, key->value.data, key->value.size);
    /* Each batch is first emitted at a different size. Otherwise all batches would fill up at the
     * same time, and the nodes would be idle in between. */
    const size_t full = SLOT_BATCH_SIZE - FIXED_SIZE - KEY_SIZE_MAX;
    const size_t due = batches->was_emitted[index] ? full : full / SLOT_BATCHES * (index + 1);
    return buf_size(batch) >= due ? emit(batches, index) : TORC_OK;
}

int slot_batches_flush(struct slot_batches *batches)
{
    int result = TORC_OK;
    for (size_t i = 0; i < SLOT_BATCHES && result == TORC_OK; i++) {
        result = emit(batches, i);
    }
    slot_batches_deinit(batches);
    return result;
}
