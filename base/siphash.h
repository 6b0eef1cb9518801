/*
 * SipHash-1-3, for hashes that a client must not be able to make collide. XXH3 has collisions that
 * hold for every seed. SipHash with a secret key has none that a client can find: Aumasson and
 * Bernstein, "SipHash: a fast short-input PRF", 2012. The input is a sequence of words. Pure.
 */
#ifndef TORC_BASE_SIPHASH_H
#define TORC_BASE_SIPHASH_H

#include "base/bytes.h"

#include <assert.h>
#include <stdint.h>
#include <string.h>

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "bytes are read as little-endian words");

struct siphash {
    uint64_t v0, v1, v2, v3;
    uint64_t size; /* bytes so far */
};

static inline struct siphash siphash_begin(const uint64_t key[2])
{
    return (struct siphash){.v0 = key[0] ^ UINT64_C(0x736f6d6570736575),
                            .v1 = key[1] ^ UINT64_C(0x646f72616e646f6d),
                            .v2 = key[0] ^ UINT64_C(0x6c7967656e657261),
                            .v3 = key[1] ^ UINT64_C(0x7465646279746573)};
}

static inline uint64_t siphash_rotate(uint64_t word, unsigned bits)
{
    return word << bits | word >> (64 - bits);
}

static inline void siphash_mix(struct siphash *state)
{
    state->v0 += state->v1;
    state->v2 += state->v3;
    state->v1 = siphash_rotate(state->v1, 13) ^ state->v0;
    state->v3 = siphash_rotate(state->v3, 16) ^ state->v2;
    state->v0 = siphash_rotate(state->v0, 32) + state->v3;
    state->v2 += state->v1;
    state->v1 = siphash_rotate(state->v1, 17) ^ state->v2;
    state->v3 = siphash_rotate(state->v3, 21) ^ state->v0;
    state->v2 = siphash_rotate(state->v2, 32);
}

static inline void siphash_add_word(struct siphash *state, uint64_t word)
{
    state->v3 ^= word;
    siphash_mix(state);
    state->v0 ^= word;
    state->size += sizeof(word);
}

/* Adds the size as a word, and then the bytes, padded with zeros to whole words. */
static inline __attribute__((always_inline)) void siphash_add_bytes(struct siphash *state,
                                                                    struct bytes bytes)
{
    uint64_t word;
    size_t at = 0;
    siphash_add_word(state, bytes.size);
    for (; bytes.size - at >= sizeof(word); at += sizeof(word)) {
        memcpy(&word, bytes.data + at, sizeof(word));
        siphash_add_word(state, word);
    }
    if (at < bytes.size) {
        word = 0;
        for (size_t end = bytes.size; end > at; end--) {
            word = word << 8 | (uint8_t)bytes.data[end - 1];
        }
        siphash_add_word(state, word);
    }
}

static inline uint64_t siphash_end(struct siphash state)
{
    siphash_add_word(&state, state.size << 56);
    state.v2 ^= 0xff;
    siphash_mix(&state);
    siphash_mix(&state);
    siphash_mix(&state);
    return state.v0 ^ state.v1 ^ state.v2 ^ state.v3;
}

#endif
