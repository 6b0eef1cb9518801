#include "node/store/compression/dictionary.h"

#include "node/store/compression/stub.h"

#include <assert.h>
#include <stdalign.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <zstd.h>

#define LEVEL 1 /* level 3 saves another 3 %, for a third more time and five times the tables */
#define NUMBERS STUB_LOADED /* the others are the first bytes of stubs */
#define STRIPES 32 /* of counters; by default, a node has no more threads that store values */

/* RFC 8878, 3.1.1. Our frames have a single segment, a size of 4 bytes, and no dictionary ID. */
#define MAGIC_SIZE 4
#define DESCRIPTOR 0xa0u
#define FRAME_HEADER_SIZE (MAGIC_SIZE + 1 + 4)
#define BLOCK_HEADER_SIZE 3
#define BLOCK_LAST 1u
enum block_type { BLOCK_RAW = 0, BLOCK_COMPRESSED = 2 };

#define HEAD_SIZE_MAX 4  /* of a compressed value */
#define OUTPUT_SLACK 32u /* with room behind its output, the decoder copies whole words */

struct dictionary {
    ZSTD_CDict *for_encoding;
    ZSTD_DDict *for_decoding;
    uint8_t number;
    _Atomic bool is_condemned;
    /* Readers of the fields above should not share a cache line with these counters. */
    alignas(64) _Atomic uint64_t holders;
    /* Each thread counts values in one stripe. Only the sums mean anything. */
    struct stripe {
        alignas(64) struct tally {
            _Atomic uint64_t count, plain_bytes, stored_bytes;
        } added;
        struct tally removed;
    } stripes[STRIPES];
};

struct encoder {
    ZSTD_CCtx *context;
    char frame[ZSTD_COMPRESSBOUND(COMPRESS_SIZE_MAX)];
};

static _Atomic(struct dictionary *) dictionaries[NUMBERS];

/* ---- dictionaries ---- */

static void free_dictionary(struct dictionary *dictionary)
{
    ZSTD_freeCDict(dictionary->for_encoding);
    ZSTD_freeDDict(dictionary->for_decoding);
    free(dictionary);
}

static bool take_number(struct dictionary *dictionary)
{
    for (unsigned number = 0; number < NUMBERS; number++) {
        struct dictionary *none = NULL;
        dictionary->number = (uint8_t)number;
        if (atomic_compare_exchange_strong(&dictionaries[number], &none, dictionary)) {
            return true;
        }
    }
    return false;
}

struct dictionary *dictionary_create(struct bytes content)
{
    struct dictionary *dictionary = aligned_alloc(alignof(struct dictionary), sizeof(*dictionary));
    if (dictionary == NULL) {
        return NULL;
    }
    *dictionary = (struct dictionary){
        .for_encoding = ZSTD_createCDict(content.data, content.size, LEVEL),
        .for_decoding = ZSTD_createDDict(content.data, content.size),
    };
    if (dictionary->for_encoding == NULL || dictionary->for_decoding == NULL ||
        !take_number(dictionary)) {
        free_dictionary(dictionary);
        return NULL;
    }
    return dictionary;
}

void dictionary_destroy(struct dictionary *dictionary)
{
    if (dictionary != NULL) {
        assert(!dictionary_is_used(dictionary));
        atomic_store(&dictionaries[dictionary->number], NULL);
        free_dictionary(dictionary);
    }
}

void dictionary_retain(struct dictionary *dictionary)
{
    atomic_fetch_add(&dictionary->holders, 1);
}

void dictionary_release(struct dictionary *dictionary)
{
    const uint64_t before = atomic_fetch_sub(&dictionary->holders, 1);
    assert(before > 0);
}

bool dictionary_is_used(const struct dictionary *dictionary)
{
    /* In this order: a holder may add a value and then release the dictionary. */
    return atomic_load(&dictionary->holders) > 0 || dictionary_values(dictionary).count > 0;
}

static void add_tally(struct compressed_sizes *sum, const struct tally *tally)
{
    sum->count += atomic_load(&tally->count);
    sum->plain_bytes += atomic_load(&tally->plain_bytes);
    sum->stored_bytes += atomic_load(&tally->stored_bytes);
}

/* Removals are read first. So the result may be too high while values change, but never too low. */
struct compressed_sizes dictionary_values(const struct dictionary *dictionary)
{
    struct compressed_sizes removed = {0}, added = {0};
    for (size_t i = 0; i < STRIPES; i++) {
        add_tally(&removed, &dictionary->stripes[i].removed);
    }
    for (size_t i = 0; i < STRIPES; i++) {
        add_tally(&added, &dictionary->stripes[i].added);
    }
    assert(added.count >= removed.count);
    return (struct compressed_sizes){added.count - removed.count,
                                     added.plain_bytes - removed.plain_bytes,
                                     added.stored_bytes - removed.stored_bytes};
}

size_t dictionary_memory(const struct dictionary *dictionary)
{
    return sizeof(*dictionary) + ZSTD_sizeof_CDict(dictionary->for_encoding) +
           ZSTD_sizeof_DDict(dictionary->for_decoding);
}

bool dictionary_condemn(struct dictionary *dictionary)
{
    return !atomic_exchange(&dictionary->is_condemned, true);
}

/* ---- the head of a compressed value ---- */

/* The size has seven bits in each byte, the lowest first. Returns the head's size. */
static size_t write_head(uint8_t out[HEAD_SIZE_MAX], uint8_t number, size_t plain_size)
{
    size_t size = 0;
    out[size++] = number;
    for (; plain_size >= 0x80; plain_size >>= 7) {
        out[size++] = (uint8_t)(plain_size | 0x80);
    }
    out[size++] = (uint8_t)plain_size;
    return size;
}

/* Returns the block. */
static struct bytes read_head(struct bytes compressed, size_t *plain_size)
{
    const uint8_t *head = (const uint8_t *)compressed.data;
    size_t size = 1;
    *plain_size = 0;
    do {
        *plain_size |= (size_t)(head[size] & 0x7f) << (7 * (size - 1));
    } while ((head[size++] & 0x80) != 0);
    return bytes_after(compressed, size);
}

static struct dictionary *dictionary_of(struct bytes compressed)
{
    return atomic_load_explicit(&dictionaries[(uint8_t)compressed.data[0]], memory_order_acquire);
}

size_t compressed_plain_size(struct bytes compressed)
{
    if (compressed_is_stub(compressed)) {
        return stub_decode(compressed.data).value_size;
    }
    size_t plain_size;
    (void)read_head(compressed, &plain_size);
    return plain_size;
}

bool compressed_is_outdated(struct bytes compressed)
{
    return !compressed_is_stub(compressed) &&
           atomic_load_explicit(&dictionary_of(compressed)->is_condemned, memory_order_relaxed);
}

static struct stripe *own_stripe(struct bytes compressed)
{
    static _Atomic unsigned threads;
    static _Thread_local unsigned number; /* 0 = none yet */
    if (number == 0) {
        number = atomic_fetch_add(&threads, 1) + 1;
    }
    return &dictionary_of(compressed)->stripes[number % STRIPES];
}

static void count_value(struct bytes compressed, int change)
{
    if (compressed_is_stub(compressed)) {
        const struct stub stub = stub_decode(compressed.data);
        stub_count(&stub, change);
        return;
    }
    struct stripe *stripe = own_stripe(compressed);
    struct tally *tally = change > 0 ? &stripe->added : &stripe->removed;
    atomic_fetch_add(&tally->plain_bytes, compressed_plain_size(compressed));
    atomic_fetch_add(&tally->stored_bytes, compressed.size);
    atomic_fetch_add(&tally->count, 1); /* last: after a removal, the dictionary may be destroyed */
}

void compressed_retain(struct bytes compressed)
{
    count_value(compressed, 1);
}

void compressed_release(struct bytes compressed)
{
    count_value(compressed, -1);
}

/* ---- compressing ---- */

struct encoder *encoder_create(void)
{
    struct encoder *encoder = malloc(sizeof(*encoder));
    if (encoder != NULL && (encoder->context = ZSTD_createCCtx()) == NULL) {
        free(encoder);
        return NULL;
    }
    return encoder;
}

void encoder_destroy(struct encoder *encoder)
{
    if (encoder != NULL) {
        ZSTD_freeCCtx(encoder->context);
        free(encoder);
    }
}

static uint32_t block_header(enum block_type type, size_t size)
{
    return BLOCK_LAST | (uint32_t)type << 1 | (uint32_t)size << 3;
}

/* Where the block of a frame begins. 0 if the frame is anything but one compressed block. */
static size_t find_block(const uint8_t *frame, size_t frame_size)
{
    static const uint8_t id_sizes[] = {0, 1, 2, 4};
    static const uint8_t content_size_sizes[] = {0, 2, 4, 8};
    const unsigned descriptor = frame[MAGIC_SIZE];
    const bool is_single_segment = (descriptor & 0x20) != 0;
    /* One byte more: the window's size, or else the shortest form of the content's size. */
    const size_t at = MAGIC_SIZE + 1u + (!is_single_segment || descriptor >> 6 == 0) +
                      id_sizes[descriptor & 3] + content_size_sizes[descriptor >> 6];
    const uint32_t header =
        frame[at] | (uint32_t)frame[at + 1] << 8 | (uint32_t)frame[at + 2] << 16;
    const size_t begin = at + BLOCK_HEADER_SIZE;
    return header == block_header(BLOCK_COMPRESSED, frame_size - begin) ? begin : 0;
}

struct bytes dictionary_compress(const struct dictionary *dictionary, struct encoder *encoder,
                                 struct bytes plain)
{
    assert(plain.size > 0);
    assert(plain.size <= COMPRESS_SIZE_MAX);
    size_t end = ZSTD_compress_usingCDict(encoder->context, encoder->frame, sizeof(encoder->frame),
                                          plain.data, plain.size, dictionary->for_encoding);
    size_t begin = ZSTD_isError(end) ? 0 : find_block((const uint8_t *)encoder->frame, end);
    if (begin == 0 || end - begin >= plain.size) { /* a block of the plain size is a raw one */
        begin = HEAD_SIZE_MAX;
        end = begin + plain.size;
        memcpy(encoder->frame + begin, plain.data, plain.size);
    }
    uint8_t head[HEAD_SIZE_MAX];
    const size_t head_size = write_head(head, dictionary->number, plain.size);
    begin -= head_size;
    memcpy(encoder->frame + begin, head, head_size);
    return (struct bytes){encoder->frame + begin, end - begin};
}

/* ---- expanding ---- */

struct decoder *decoder_create(void)
{
    return (struct decoder *)ZSTD_createDCtx();
}

void decoder_destroy(struct decoder *decoder)
{
    ZSTD_freeDCtx((ZSTD_DCtx *)decoder);
}

/* The room has the plain value, some slack, the dictionary's number, and the whole frame. */
static size_t offset_of_number(size_t plain_size)
{
    return plain_size + OUTPUT_SLACK;
}

#define OFFSET_OF_BLOCK (1 + FRAME_HEADER_SIZE + BLOCK_HEADER_SIZE) /* from the number */

size_t compressed_room(struct bytes compressed)
{
    size_t plain_size;
    const struct bytes block = read_head(compressed, &plain_size);
    return offset_of_number(plain_size) + OFFSET_OF_BLOCK + block.size;
}

static char *put_little_endian(char *out, uint32_t number, unsigned size)
{
    for (unsigned i = 0; i < size; i++) {
        out[i] = (char)(number >> (8 * i));
    }
    return out + size;
}

void compressed_expand(struct bytes compressed, struct decoder *decoder, char *room)
{
    size_t plain_size;
    const struct bytes block = read_head(compressed, &plain_size);
    const enum block_type type = block.size == plain_size ? BLOCK_RAW : BLOCK_COMPRESSED;
    char *number = room + offset_of_number(plain_size);
    *number = compressed.data[0];
    char *at = put_little_endian(number + 1, ZSTD_MAGICNUMBER, MAGIC_SIZE);
    at = put_little_endian(at, DESCRIPTOR, 1);
    at = put_little_endian(at, (uint32_t)plain_size, 4);
    at = put_little_endian(at, block_header(type, block.size), BLOCK_HEADER_SIZE);
    memcpy(at, block.data, block.size);
    const size_t size = ZSTD_decompress_usingDDict(
        (ZSTD_DCtx *)decoder, room, offset_of_number(plain_size), number + 1,
        OFFSET_OF_BLOCK - 1 + block.size, dictionary_of(compressed)->for_decoding);
    assert(size == plain_size);
}

bool compressed_is_in(struct bytes compressed, const char *room)
{
    size_t plain_size;
    const struct bytes block = read_head(compressed, &plain_size);
    const char *number = room + offset_of_number(plain_size);
    return *number == compressed.data[0] &&
           memcmp(number + OFFSET_OF_BLOCK, block.data, block.size) == 0;
}
