#include "node/store/compression/expansions.h"

#include "node/store/compression/dictionary.h"
#include "node/store/compression/stub.h"

#include <stdio.h>
#include <stdlib.h>

#define TIMED_EVERY 32 /* reading the clock twice costs a fifth of a short expansion */

struct expansion {
    struct expansion *below;
    size_t plain_size, stored_size;
    char room[];
};

void *expansions_must_have(void *block)
{
    if (block == NULL) {
        (void)fputs("out of memory to expand a compressed value: stopping\n", stderr);
        abort();
    }
    return block;
}

static void expand(struct expansions *expansions, struct bytes compressed, char *room)
{
    if (expansions->decoder == NULL) {
        expansions->decoder = expansions_must_have(decoder_create());
    }
    const bool is_timed = ++expansions->count % TIMED_EVERY == 0 && expansions->clock_ns != NULL;
    const uint64_t began_ns = is_timed ? expansions->clock_ns() : 0;
    compressed_expand(compressed, expansions->decoder, room);
    if (is_timed) {
        expansions->time_ns += (expansions->clock_ns() - began_ns) * TIMED_EVERY;
    }
}

static struct bytes loaded_value(struct bytes stored)
{
    if ((uint8_t)stored.data[0] != STUB_LOADED) {
        (void)fputs("a value that is on flash was read without being fetched: stopping\n", stderr);
        abort();
    }
    return bytes_after(stored, STUB_LOADED_SIZE);
}

struct bytes expansions_add(struct expansions *expansions, struct bytes compressed)
{
    if (compressed_is_stub(compressed)) {
        return loaded_value(compressed);
    }
    const size_t plain_size = compressed_plain_size(compressed);
    struct expansion *top = expansions->top;
    /* A command on a hash asks for the same value many times. */
    if (top == NULL || top->plain_size != plain_size || top->stored_size != compressed.size ||
        !compressed_is_in(compressed, top->room)) {
        top = expansions_must_have(malloc(sizeof(*top) + compressed_room(compressed)));
        *top = (struct expansion){expansions->top, plain_size, compressed.size};
        expand(expansions, compressed, top->room);
        expansions->top = top;
        expansions->depth++;
    }
    return (struct bytes){top->room, plain_size};
}

void expansions_release(struct expansions *expansions, size_t savepoint)
{
    for (; expansions->depth > savepoint; expansions->depth--) {
        struct expansion *top = expansions->top;
        expansions->top = top->below;
        free(top);
    }
}

void expansions_deinit(struct expansions *expansions)
{
    expansions_release(expansions, 0);
    decoder_destroy(expansions->decoder);
    expansions->decoder = NULL;
}
