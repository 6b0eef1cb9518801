#include "node/store/compression/kinds.h"

#include <assert.h>
#include <string.h>

#define PREFIX_SIZE_MAX 32 /* of a key, up to its first colon or digit */
#define OPENING_SIZE 8     /* of a value */

/* Of so many bytes from all over a value, random ones have 16 high ones, and 25 that differ in
 * their six low bits. */
#define PROBES 32u
#define NOISE_DIFFERENT_MIN 20u
#define NOISE_HIGH_MIN 8u
#define EACH_BYTE UINT64_C(0x0101010101010101)

/* A kind is judged after so many bytes, so that a dictionary saves more than it takes. The number
 * doubles with each failure, up to 32 MiB. */
#define WATCH_BYTES ((uint64_t)8 * DICTIONARY_SIZE)
#define DOUBLINGS_MAX 6u

/* ---- guessing the kind ---- */

static bool is_digit(char byte)
{
    return byte >= '0' && byte <= '9';
}

static bool is_never_in_text(unsigned char byte)
{
    return (byte < ' ' && byte != '\n' && byte != '\r' && byte != '\t') || byte >= 0xf5;
}

static bool is_noise(struct bytes value)
{
    uint64_t words[PROBES / sizeof(uint64_t)];
    const size_t count = sizeof(words) / sizeof(words[0]);
    if (value.size < PROBES) {
        return false;
    }
    uint64_t high = 0; /* a counter in each byte */
    for (size_t i = 0; i < count; i++) {
        memcpy(&words[i], value.data + value.size / count * i, sizeof(words[i]));
        high += words[i] >> 7 & EACH_BYTE;
    }
    if (high * EACH_BYTE >> 56 < NOISE_HIGH_MIN) {
        return false;
    }
    const unsigned char *probes = (const unsigned char *)words;
    uint64_t seen = 0;
    for (size_t i = 0; i < PROBES; i++) {
        seen |= UINT64_C(1) << probes[i] % 64;
    }
    size_t text_size = 0;
    while (text_size < PROBES && !is_never_in_text(probes[text_size])) {
        text_size++;
    }
    return text_size < PROBES && (unsigned)__builtin_popcountll(seen) >= NOISE_DIFFERENT_MIN;
}

/* FNV-1a */
static uint32_t mix(uint32_t hash, unsigned byte)
{
    return (hash ^ (byte & 0xff)) * 16777619u;
}

/* "user:17" has the prefix "user", and ":1:page:..." has "page". A key without a colon has none. */
static uint32_t mix_prefix(uint32_t hash, struct bytes key)
{
    uint32_t with_prefix = hash;
    for (size_t i = 0; i < key.size && i < PREFIX_SIZE_MAX; i++) {
        if (key.data[i] == ':' && with_prefix != hash) {
            return with_prefix;
        }
        if (key.data[i] != ':' && !is_digit(key.data[i])) {
            with_prefix = mix(with_prefix, (unsigned char)key.data[i]);
        }
    }
    return hash;
}

/* JSON and markup begin with a name that tells what they are. */
static uint32_t mix_opening(uint32_t hash, struct bytes value)
{
    const char first = value.data[0];
    if (first != '{' && first != '[' && first != '<') {
        return hash;
    }
    for (size_t i = 0; i < value.size && i < OPENING_SIZE; i++) {
        if (is_digit(value.data[i]) || value.data[i] == ':' || value.data[i] == '>') {
            break;
        }
        hash = mix(hash, (unsigned char)value.data[i]);
    }
    return hash;
}

unsigned kind_of(unsigned type, struct bytes key, struct bytes value)
{
    assert(value.size > 0);
    if (is_noise(value)) {
        return KIND_NOISE;
    }
    const uint32_t hash = mix_opening(mix_prefix(mix(2166136261u, type), key), value);
    return (hash ^ hash >> 16) % KINDS;
}

/* ---- dictionaries ---- */

static void set_stage(struct kinds *kinds, struct kind *kind, enum kind_stage stage)
{
    kind->stage = stage;
    kind->watched = (struct kind_tally){0};
    kinds->version++;
}

/* `dictionary` is moved; it may be NULL. */
static void set_dictionary(struct kinds *kinds, struct kind *kind, struct dictionary *dictionary)
{
    if (kind->dictionary != NULL) {
        dictionary_release(kind->dictionary);
    }
    if (dictionary != NULL) {
        assert(kinds->count < DICTIONARIES_MAX);
        kinds->all[kinds->count++] = dictionary;
        dictionary_retain(dictionary);
    }
    kind->dictionary = dictionary;
    kind->peak_bytes = 0;
    kinds->version++;
}

void kinds_preset(struct kinds *kinds, unsigned kind, struct dictionary *dictionary)
{
    if (kinds->kinds[kind].dictionary == NULL && kinds->count < DICTIONARIES_MAX) {
        set_dictionary(kinds, &kinds->kinds[kind], dictionary);
    } else {
        dictionary_destroy(dictionary);
    }
}

void kinds_forget(struct kinds *kinds)
{
    for (unsigned i = 0; i < KINDS; i++) {
        set_dictionary(kinds, &kinds->kinds[i], NULL);
        samples_deinit(&kinds->kinds[i].samples);
        kinds->kinds[i] = (struct kind){0};
    }
    kinds->lifetime++;
}

void kinds_deinit(struct kinds *kinds)
{
    kinds_forget(kinds);
    (void)kinds_tidy(kinds);
    assert(kinds->count == 0);
}

/* True if the dictionary's values save less than it takes. */
static bool is_too_few(const struct dictionary *dictionary, uint64_t stored_bytes)
{
    return stored_bytes < dictionary_memory(dictionary) / 8;
}

void kinds_retire_unused(struct kinds *kinds)
{
    for (struct kind *kind = kinds->kinds; kind < kinds->kinds + KINDS; kind++) {
        if (kind->dictionary == NULL) {
            continue;
        }
        const uint64_t bytes = dictionary_values(kind->dictionary).stored_bytes;
        kind->peak_bytes = bytes > kind->peak_bytes ? bytes : kind->peak_bytes;
        if (is_too_few(kind->dictionary, bytes) &&
            !is_too_few(kind->dictionary, kind->peak_bytes / 4)) {
            set_dictionary(kinds, kind, NULL);
            kind->watched = (struct kind_tally){0};
        }
    }
}

static bool is_retired(const struct kinds *kinds, const struct dictionary *dictionary)
{
    for (unsigned i = 0; i < KINDS; i++) {
        if (kinds->kinds[i].dictionary == dictionary) {
            return false;
        }
    }
    return true;
}

/* Of the retired dictionaries, the one with the fewest bytes of values; NULL if there is none. */
static struct dictionary *least_used(const struct kinds *kinds, uint64_t *stored_bytes)
{
    struct dictionary *least = NULL;
    *stored_bytes = UINT64_MAX;
    for (unsigned i = 0; i < kinds->count; i++) {
        const uint64_t bytes = dictionary_values(kinds->all[i]).stored_bytes;
        if (bytes < *stored_bytes && is_retired(kinds, kinds->all[i])) {
            least = kinds->all[i];
            *stored_bytes = bytes;
        }
    }
    return least;
}

bool kinds_tidy(struct kinds *kinds)
{
    for (unsigned i = kinds->count; i > 0; i--) {
        if (!dictionary_is_used(kinds->all[i - 1])) {
            dictionary_destroy(kinds->all[i - 1]);
            kinds->all[i - 1] = kinds->all[--kinds->count];
        }
    }
    /* Most values go by eviction. The last few must not keep new dictionaries out for ever. */
    uint64_t bytes;
    struct dictionary *least = least_used(kinds, &bytes);
    return least != NULL && bytes > 0 &&
           (is_too_few(least, bytes) || kinds->count == DICTIONARIES_MAX) &&
           dictionary_condemn(least);
}

struct compressed_sizes kinds_values(const struct kinds *kinds)
{
    struct compressed_sizes sum = {0};
    for (unsigned i = 0; i < kinds->count; i++) {
        const struct compressed_sizes sizes = dictionary_values(kinds->all[i]);
        sum.count += sizes.count;
        sum.plain_bytes += sizes.plain_bytes;
        sum.stored_bytes += sizes.stored_bytes;
    }
    return sum;
}

size_t kinds_memory(const struct kinds *kinds)
{
    size_t memory = 0;
    for (unsigned i = 0; i < kinds->count; i++) {
        memory += dictionary_memory(kinds->all[i]);
    }
    return memory;
}

/* ---- training ---- */

void kinds_watch(struct kinds *kinds, unsigned kind, struct kind_tally tally)
{
    struct kind *watched = &kinds->kinds[kind];
    struct kind_tally *sum = &watched->watched;
    sum->plain_bytes += tally.plain_bytes;
    sum->stored_bytes += tally.stored_bytes;
    if (watched->stage != KIND_WATCHING || sum->plain_bytes < WATCH_BYTES << watched->failures) {
        return;
    }
    const uint64_t permille = sum->stored_bytes * 1000 / sum->plain_bytes;
    *sum = (struct kind_tally){0};
    if (watched->dictionary == NULL || !compression_pays(1000, permille) ||
        permille > watched->expected_permille + watched->expected_permille / 4 + 10) {
        set_stage(kinds, watched, KIND_SAMPLING);
    }
}

void kinds_recount(struct kinds *kinds)
{
    for (struct kind *kind = kinds->kinds; kind < kinds->kinds + KINDS; kind++) {
        if (kind->dictionary == NULL && kind->failures == 0) {
            kind->watched = (struct kind_tally){0};
        }
    }
}

void kinds_sample(struct kinds *kinds, unsigned kind, struct bytes value)
{
    struct kind *sampled = &kinds->kinds[kind];
    if (sampled->stage == KIND_SAMPLING && samples_add(&sampled->samples, value)) {
        set_stage(kinds, sampled, KIND_SAMPLED);
    }
}

bool kinds_begin_training(struct kinds *kinds, struct kind_training *out)
{
    for (unsigned i = 0; i < KINDS; i++) {
        struct kind *kind = &kinds->kinds[i];
        if (kind->stage == KIND_SAMPLED) {
            *out = (struct kind_training){.kind = i,
                                          .lifetime = kinds->lifetime,
                                          .samples = kind->samples,
                                          .former = kind->dictionary,
                                          .result.permille = 1000};
            if (out->former != NULL) {
                dictionary_retain(out->former);
            }
            kind->samples = (struct samples){0};
            set_stage(kinds, kind, KIND_TRAINING);
            return true;
        }
    }
    return false;
}

void kind_training_run(struct kind_training *training)
{
    training->result = dictionary_train(&training->samples, training->former);
}

/* Takes the result's dictionary if it is clearly better than the former one. */
static void judge(struct kinds *kinds, struct kind *kind, struct trained *result)
{
    if (result->dictionary != NULL && kinds->count < DICTIONARIES_MAX &&
        compression_pays(result->former_permille, result->permille) &&
        result->permille < result->former_permille) {
        set_dictionary(kinds, kind, result->dictionary);
        result->dictionary = NULL;
        kind->expected_permille = result->permille;
        kind->failures = 0;
        return;
    }
    if (!compression_pays(1000, result->former_permille)) {
        set_dictionary(kinds, kind, NULL);
    }
    kind->expected_permille = result->former_permille;
    kind->failures += kind->failures < DOUBLINGS_MAX;
}

bool kinds_end_training(struct kinds *kinds, struct kind_training *training)
{
    struct kind *kind = &kinds->kinds[training->kind];
    const bool is_wanted = training->lifetime == kinds->lifetime;
    if (is_wanted) {
        assert(kind->stage == KIND_TRAINING);
        judge(kinds, kind, &training->result);
        set_stage(kinds, kind, KIND_WATCHING);
    }
    dictionary_destroy(training->result.dictionary);
    samples_deinit(&training->samples);
    if (training->former != NULL) {
        dictionary_release(training->former);
    }
    return is_wanted && kind->dictionary != NULL && kind->dictionary != training->former;
}
