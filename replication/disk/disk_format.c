#include "replication/disk/disk_format.h"

#include "base/codec.h"
#include "base/error.h"

#include <stdlib.h>
#include <xxhash.h>

#define MAGIC "TORCDATA"
#define MAGIC_SIZE 8
/* Every version begins with magic and version, and has their checksum after so many bytes. So a
 * later version can be told from damage. */
#define CHECKED_SIZE 128

static void put_u64(char *at, uint64_t value)
{
    const uint64_t wire = htole64(value);
    memcpy(at, &wire, sizeof(wire));
}

static uint64_t get_u64(const char *at)
{
    uint64_t wire;
    memcpy(&wire, at, sizeof(wire));
    return le64toh(wire);
}

/* ---- segments ---- */

uint64_t segment_seed(const struct segment_header *header)
{
    return XXH3_64bits_withSeed(header->node_id.bytes, NODE_ID_SIZE,
                                header->on_epoch << 24 ^ header->number);
}

uint64_t segment_sync_point_encode(uint64_t seed, uint64_t synced, unsigned turn,
                                   char out[SEGMENT_SYNC_POINT_SIZE])
{
    put_u64(out, synced);
    put_u64(out + 8, XXH3_64bits_withSeed(out, 8, seed));
    return (uint64_t)SEGMENT_SECTOR_SIZE * (1 + turn % 2);
}

void segment_header_encode(const struct segment_header *header, struct buf *out)
{
    if (buf_reserve(out, SEGMENT_BATCHES_AT) != TORC_OK) {
        return;
    }
    char *start = buf_tail(out);
    memset(start, 0, SEGMENT_BATCHES_AT);
    buf_append(out, MAGIC, MAGIC_SIZE);
    write_u32(out, header->version);
    write_u32(out, header->number);
    write_u64(out, header->on_epoch);
    buf_append(out, header->cluster_id.bytes, NODE_ID_SIZE);
    buf_append(out, header->node_id.bytes, NODE_ID_SIZE);
    put_u64(start + CHECKED_SIZE, XXH3_64bits(start, CHECKED_SIZE));
    for (unsigned turn = 0; turn < 2; turn++) {
        char sync_point[SEGMENT_SYNC_POINT_SIZE];
        const uint64_t at =
            segment_sync_point_encode(segment_seed(header), SEGMENT_BATCHES_AT, turn, sync_point);
        memcpy(start + at, sync_point, sizeof(sync_point));
    }
    buf_commit(out, SEGMENT_BATCHES_AT - (size_t)(buf_tail(out) - start));
}

int segment_header_decode(struct bytes input, struct segment_header *header, uint64_t *synced)
{
    if (input.size < CHECKED_SIZE + 8 || memcmp(input.data, MAGIC, MAGIC_SIZE) != 0 ||
        get_u64(input.data + CHECKED_SIZE) != XXH3_64bits(input.data, CHECKED_SIZE)) {
        return TORC_ECORRUPT;
    }
    struct reader reader;
    reader_init(&reader, (struct bytes){input.data + MAGIC_SIZE, CHECKED_SIZE - MAGIC_SIZE});
    header->version = read_u32(&reader);
    if (header->version < SEGMENT_PLAIN || header->version > SEGMENT_VERSION_LAST) {
        return TORC_EVERSION;
    }
    header->number = read_u32(&reader);
    header->on_epoch = read_u64(&reader);
    read_raw(&reader, header->cluster_id.bytes, NODE_ID_SIZE);
    read_raw(&reader, header->node_id.bytes, NODE_ID_SIZE);
    *synced = 0;
    for (size_t turn = 0; turn < 2 && input.size >= SEGMENT_BATCHES_AT; turn++) {
        const char *sync_point = input.data + SEGMENT_SECTOR_SIZE * (1 + turn);
        if (get_u64(sync_point + 8) == XXH3_64bits_withSeed(sync_point, 8, segment_seed(header)) &&
            get_u64(sync_point) > *synced) {
            *synced = get_u64(sync_point);
        }
    }
    return *synced >= SEGMENT_BATCHES_AT ? TORC_OK : TORC_ECORRUPT;
}

/* ---- batches: checksum u64 | kind u8 | size u56 | content ---- */

void batch_seal(char *batch, size_t size, enum batch_kind kind, uint64_t seed, uint64_t offset)
{
    put_u64(batch + 8, (uint64_t)size << 8 | (uint64_t)kind);
    put_u64(batch, XXH3_64bits_withSeed(batch + 8, size - 8, seed + offset));
}

uint64_t batch_size(const char *header)
{
    return get_u64(header + 8) >> 8;
}

uint8_t batch_check(struct bytes batch, uint64_t seed, uint64_t offset)
{
    const uint64_t sum = XXH3_64bits_withSeed(batch.data + 8, batch.size - 8, seed + offset);
    return get_u64(batch.data) == sum ? batch_kind_of(batch.data) : 0;
}

struct batch_sum {
    XXH3_state_t *state;
    char size_and_kind[8];
};

struct batch_sum *batch_sum_create(uint64_t size, uint8_t kind, uint64_t seed, uint64_t offset)
{
    struct batch_sum *sum = malloc(sizeof(*sum));
    if (sum == NULL || (sum->state = XXH3_createState()) == NULL) {
        free(sum);
        return NULL;
    }
    put_u64(sum->size_and_kind, size << 8 | kind);
    XXH3_64bits_reset_withSeed(sum->state, seed + offset);
    XXH3_64bits_update(sum->state, sum->size_and_kind, 8);
    return sum;
}

void batch_sum_add(struct batch_sum *sum, struct bytes piece)
{
    XXH3_64bits_update(sum->state, piece.data, piece.size);
}

void batch_sum_finish(struct batch_sum *sum, char header[BATCH_HEADER_SIZE])
{
    put_u64(header, XXH3_64bits_digest(sum->state));
    memcpy(header + 8, sum->size_and_kind, 8);
    XXH3_freeState(sum->state);
    free(sum);
}

/* ---- claims ---- */

void disk_claim_encode(const struct disk_claim *claim, bool same_sets, struct buf *out)
{
    write_u64(out, claim->cut);
    write_u64(out, claim->durable);
    write_u64(out, claim->wall_ms);
    if (!same_sets) {
        buf_append(out, &claim->slots, sizeof(claim->slots));
        buf_append(out, &claim->left_out, sizeof(claim->left_out));
    }
}

int disk_claim_decode(struct bytes input, struct disk_claim *claim)
{
    struct reader reader;
    reader_init(&reader, input);
    claim->cut = read_u64(&reader);
    claim->durable = read_u64(&reader);
    claim->wall_ms = read_u64(&reader);
    if (reader_left(&reader) > 0) {
        read_raw(&reader, &claim->slots, sizeof(claim->slots));
        read_raw(&reader, &claim->left_out, sizeof(claim->left_out));
    }
    return reader_finish(&reader);
}
