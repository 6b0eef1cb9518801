/*
 * document_digest. An index takes a field with the same digest for unchanged, so a client that
 * could make two values collide would make searches wrong. XXH3 has collisions that hold for every
 * seed. SipHash with a secret key has none that a client can find: Aumasson and Bernstein,
 * "SipHash: a fast short-input PRF", 2012. This is SipHash-1-3, of each value's size as a u64 and
 * its bytes, padded with zeros to a multiple of 8.
 */
#include "base/error.h"
#include "node/index/schema/document.h"
#include "node/index/schema/document_form.h"

#define HASHED_BYTES_PER_STEP 64

struct siphash {
    uint64_t v0, v1, v2, v3;
    uint64_t size; /* bytes so far */
};

static inline uint64_t rotate(uint64_t word, unsigned bits)
{
    return word << bits | word >> (64 - bits);
}

static inline void mix(struct siphash *state)
{
    state->v0 += state->v1;
    state->v2 += state->v3;
    state->v1 = rotate(state->v1, 13) ^ state->v0;
    state->v3 = rotate(state->v3, 16) ^ state->v2;
    state->v0 = rotate(state->v0, 32) + state->v3;
    state->v2 += state->v1;
    state->v1 = rotate(state->v1, 17) ^ state->v2;
    state->v3 = rotate(state->v3, 21) ^ state->v0;
    state->v2 = rotate(state->v2, 32);
}

static inline void add_word(struct siphash *state, uint64_t word)
{
    state->v3 ^= word;
    mix(state);
    state->v0 ^= word;
    state->size += sizeof(word);
}

/* document_allocate has rounded the value's memory up to whole words. */
static inline void add_value(struct siphash *state, struct bytes value)
{
    add_word(state, value.size);
    for (size_t at = 0; at < value.size; at += sizeof(uint64_t)) {
        const size_t left = value.size - at;
        uint64_t word;
        memcpy(&word, value.data + at, sizeof(word));
        add_word(state, left < sizeof(word) ? word & ((UINT64_C(1) << 8 * left) - 1) : word);
    }
}

static uint64_t digest_values(const struct digest_key *key, const struct document *document,
                              const struct document_field *field)
{
    struct siphash state = {.v0 = key->words[0] ^ UINT64_C(0x736f6d6570736575),
                            .v1 = key->words[1] ^ UINT64_C(0x646f72616e646f6d),
                            .v2 = key->words[0] ^ UINT64_C(0x6c7967656e657261),
                            .v3 = key->words[1] ^ UINT64_C(0x7465646279746573)};
    for (uint32_t i = 0; i < field->value_count; i++) {
        add_value(&state, document_values(document)[field->first_value + i]);
    }
    add_word(&state, state.size << 56);
    state.v2 ^= 0xff;
    mix(&state);
    mix(&state);
    mix(&state);
    return state.v0 ^ state.v1 ^ state.v2 ^ state.v3;
}

int document_digest(struct document *document, const struct digest_key *key, struct meter *meter)
{
    if (!meter_spend(meter, document->size / HASHED_BYTES_PER_STEP)) {
        return TORC_ETOOBIG;
    }
    for (uint32_t i = 0; i < document->schema->field_count; i++) {
        struct document_field *field = &document->fields[i];
        field->digest = field->is_present ? digest_values(key, document, field) : NO_DIGEST;
    }
    return 0;
}
