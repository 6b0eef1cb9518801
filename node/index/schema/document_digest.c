/*
 * document_digest. An index takes a field with the same digest for unchanged, so a client that
 * could make two values collide would make searches wrong. So the digest is a SipHash.
 */
#include "base/error.h"
#include "base/siphash.h"
#include "node/index/schema/document.h"
#include "node/index/schema/document_form.h"

#define HASHED_BYTES_PER_STEP 64

static uint64_t digest_values(const struct digest_key *key, const struct document *document,
                              const struct document_field *field)
{
    struct siphash state = siphash_begin(key->words);
    for (uint32_t i = 0; i < field->value_count; i++) {
        siphash_add_bytes(&state, document_values(document)[field->first_value + i]);
    }
    return siphash_end(state);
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
