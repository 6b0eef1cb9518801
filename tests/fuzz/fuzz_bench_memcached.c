/* torc-bench's reader of memcached's replies must find the same ones, however the bytes arrive. */
#include "base/error.h"
#include "bench/torc_bench/reply.h"

#include <assert.h>
#include <stdint.h>

#define INPUT_SIZE_MAX                                                                             \
    2048 /* only an unfinished line is too long, and that depends on the pieces */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns a digest of the replies' kinds, and of whether the text was refused. */
static uint64_t read_in_pieces(struct bytes text, size_t piece)
{
    struct reply_reader reader;
    uint64_t digest = 0;
    int result = reply_reader_init(&reader);
    assert(result == TORC_OK);
    reader.is_memcached = true;
    for (size_t at = 0; at < text.size && result == TORC_OK; at += piece) {
        const struct reply *reply = NULL;
        result = reply_reader_feed(&reader, (struct bytes){text.data + at, piece});
        while (result == TORC_OK && (result = reply_reader_next(&reader, &reply)) == TORC_OK &&
               reply != NULL) {
            digest = digest * 31 + 1 + reply->kind;
        }
    }
    reply_reader_deinit(&reader);
    return digest * 2 + (result != TORC_OK);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = {(const char *)data, size < INPUT_SIZE_MAX ? size : INPUT_SIZE_MAX};
    assert(read_in_pieces(text, text.size) == read_in_pieces(text, 1));
    return 0;
}
