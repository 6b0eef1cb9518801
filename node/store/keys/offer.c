#include "node/store/keys/offer.h"

#include "base/consume.h"
#include "base/error.h"
#include "node/store/allocate.h"
#include "node/store/keys/store_thread.h"
#include "node/store/table/adoption.h"

#include <assert.h>

#define WASTE_MAX 4096 /* less than the step between two of jemalloc's large size classes */

/* jemalloc's, there only if the program is linked with it. */
extern size_t nallocx(size_t size, int flags) __attribute__((weak));

int offer_reserve(struct buf *buffer, size_t size)
{
    if (buffer->failed) {
        return TORC_ENOMEM;
    }
    if (buf_room(buffer) >= size) {
        return TORC_OK;
    }
    const size_t capacity = OBJECT_ADOPTION_ROOM + buf_size(buffer) + size;
    struct buf moved = {.data = store_allocate(capacity),
                        .start = OBJECT_ADOPTION_ROOM,
                        .end = OBJECT_ADOPTION_ROOM,
                        .capacity = capacity};
    if (moved.data == NULL) {
        buffer->failed = true;
        return TORC_ENOMEM;
    }
    buf_append(&moved, buf_head(buffer), buf_size(buffer));
    buf_deinit(buffer);
    *buffer = moved;
    return TORC_OK;
}

void offer_begin(struct offer *offer, struct buf *buffer)
{
    *offer = (struct offer){0};
    /* Whoever copies from a larger message may destroy it: see base/consume.h. */
    if (buf_size(buffer) < OFFER_SIZE_MIN || buf_size(buffer) >= CONSUME_SIZE_MIN ||
        buffer->start < OBJECT_ADOPTION_ROOM) {
        return;
    }
    assert(store_thread()->offer == NULL);
    offer->buffer = buffer;
    store_thread()->offer = offer;
}

void offer_end(struct offer *offer)
{
    struct buf *buffer = offer->buffer;
    if (buffer == NULL) {
        return;
    }
    assert(store_thread()->offer == offer);
    store_thread()->offer = NULL;
    if (offer->adopter != NULL) {
        assert(buffer->data == (char *)offer->adopter);
        struct buf rest = {.failed = buffer->failed};
        buf_append(&rest, buf_head(buffer), buf_size(buffer));
        *buffer = rest;
        object_unshare(offer->adopter);
    }
    *offer = (struct offer){0};
}

void *offer_retain(struct bytes bytes)
{
    const struct offer *offer = store_thread()->offer;
    if (offer == NULL || offer->adopter == NULL || !buf_contains(offer->buffer, bytes.data)) {
        return NULL;
    }
    object_share(offer->adopter);
    return offer->adopter;
}

void offer_release(void *retained)
{
    object_unshare(retained);
}

/* True if a copy of the value would take less memory than the buffer does. */
static bool wastes_memory(const struct buf *buffer, const struct object_draft *draft)
{
    const size_t size = OBJECT_HEAD_SIZE + object_lengths_size(WIDTH_KEY8_VALUE32) +
                        draft->key.size + draft->value.size;
    const size_t of_copy = nallocx != NULL ? nallocx(size, 0) : size;
    return store_allocated_size(buffer->data) > of_copy + WASTE_MAX;
}

struct object *offer_take(const struct object_draft *draft)
{
    struct offer *offer = store_thread()->offer;
    if (offer == NULL || offer->adopter != NULL ||
        !buf_contains(offer->buffer, draft->value.data)) {
        return NULL;
    }
    if (draft->type != OBJECT_STRING || draft->encoding != ENCODING_TEXT ||
        draft->key.size > UINT8_MAX || wastes_memory(offer->buffer, draft)) {
        return NULL;
    }
    offer->adopter = object_adopt(offer->buffer->data, draft);
    return offer->adopter;
}
