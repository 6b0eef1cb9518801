/*
 * The input is what a peer sends on a trunk. Read in one piece and byte by byte, it must be valid
 * or invalid alike, and give the channels the same bytes.
 */
#include "node/bus/trunk.h"

#include <assert.h>
#include <stdlib.h>

#define ENDS_MAX 256

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct reading {
    struct transports all;
    struct transport ends[ENDS_MAX];
    size_t count;
};

static void accept_channel(void *context, struct transport_codec *codec)
{
    static const struct transport_owner nobody = {0};
    struct reading *reading = context;
    if (reading->count == ENDS_MAX) {
        transport_discard(-1, codec);
    } else {
        transport_open_channel(&reading->ends[reading->count++], &reading->all, codec, &nobody,
                               NULL);
    }
}

/* Closes the channel, and mixes what it has got into the digest. */
static uint64_t drain(struct transport *end, uint64_t digest)
{
    char byte;
    while (end->codec->decode(end->codec, &byte, 1) == 1) {
        digest = (digest ^ (uint8_t)byte) * 0x100000001b3u;
    }
    transport_close(end);
    return digest * 31 + 1;
}

static uint64_t read_in_pieces(struct bytes input, size_t piece)
{
    struct reading *reading = calloc(1, sizeof(*reading));
    struct transport wire = {0};
    struct trunk trunk = {.accept = accept_channel, .context = reading, .wire = &wire};
    assert(reading != NULL);
    accept_channel(reading, trunk_open(&trunk));
    bool valid = true;
    for (size_t at = 0; at < input.size && valid; at += piece) {
        valid = trunk_receive(&trunk, (struct bytes){input.data + at, piece});
    }
    trunk_end(&trunk, (struct bytes){NULL, 0});
    uint64_t digest = valid;
    for (size_t i = 0; i < reading->count; i++) {
        digest = drain(&reading->ends[i], digest);
    }
    free(reading);
    return digest;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {(const char *)data, size};
    const uint64_t whole = read_in_pieces(input, size);
    assert(whole == read_in_pieces(input, 1));
    return 0;
}
