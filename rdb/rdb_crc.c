#include "rdb/rdb_crc.h"

#include "base/error.h"

#include <endian.h>

#define SLICES 8

/* The checksum is linear: the checksum of a byte is the XOR of the checksums of its bits.
 * FROM_n_BITS lists all combinations of n bits, each XORed with x. The last argument is for the
 * highest bit. */
#define FROM_1_BIT(x, a) (x), (x) ^ UINT64_C(a)
#define FROM_2_BITS(x, a, b) FROM_1_BIT(x, a), FROM_1_BIT((x) ^ UINT64_C(b), a)
#define FROM_3_BITS(x, a, b, c) FROM_2_BITS(x, a, b), FROM_2_BITS((x) ^ UINT64_C(c), a, b)
#define FROM_4_BITS(x, a, b, c, d) FROM_3_BITS(x, a, b, c), FROM_3_BITS((x) ^ UINT64_C(d), a, b, c)
#define FROM_5_BITS(x, a, b, c, d, e)                                                              \
    FROM_4_BITS(x, a, b, c, d), FROM_4_BITS((x) ^ UINT64_C(e), a, b, c, d)
#define FROM_6_BITS(x, a, b, c, d, e, f)                                                           \
    FROM_5_BITS(x, a, b, c, d, e), FROM_5_BITS((x) ^ UINT64_C(f), a, b, c, d, e)
#define FROM_7_BITS(x, a, b, c, d, e, f, g)                                                        \
    FROM_6_BITS(x, a, b, c, d, e, f), FROM_6_BITS((x) ^ UINT64_C(g), a, b, c, d, e, f)
#define FROM_8_BITS(x, a, b, c, d, e, f, g, h)                                                     \
    FROM_7_BITS(x, a, b, c, d, e, f, g), FROM_7_BITS((x) ^ UINT64_C(h), a, b, c, d, e, f, g)

/* slices[n][b]: the checksum of byte b followed by n zero bytes ("slicing", as in ring/slot.c).
 * Made from the reflected polynomial 0x95ac9329ac4bc9b5; the unit test computes bit by bit. */
/* clang-format off */
static const uint64_t slices[SLICES][256] = {
    {FROM_8_BITS(0, 0x7ad870c830358979, 0xf5b0e190606b12f2, 0xc038e5739841b68f, 0xab28ecb46814fe75,
                    0x7d08ff3b88be6f81, 0xfa11fe77117cdf02, 0xdf7adabd7a6e2d6f, 0x95ac9329ac4bc9b5)},
    {FROM_8_BITS(0, 0x89e99ffd73bddf69, 0x388a19a9bfec2db9, 0x711433537fd85b72, 0xe22866a6ffb0b6e4,
                    0xef09eb1ea7f6fea3, 0xf54af06e177a6e2d, 0xc1ccc68f76634f31, 0xa8c0ab4db4510d09)},
    {FROM_8_BITS(0, 0xf4125129ce4038be, 0xc37d8400c417e217, 0xada22e52d0b85745, 0x701d7af6f9e73de1,
                    0xe03af5edf3ce7bc2, 0xeb2ccd88bf0b64ef, 0xfd00bd4226815ab5, 0xd1585cd715952601)},
    {FROM_8_BITS(0, 0x8ce168638c796306, 0x329bf69440655567, 0x6537ed2880caaace, 0xca6fda510195559c,
                    0xbf8692f15bbd3853, 0x545403b1efede3cd, 0xa8a80763dfdbc79a, 0x7a092894e7201c5f)},
    {FROM_8_BITS(0, 0x3504e58b9ba6dd1e, 0x6a09cb17374dba3c, 0xd413962e6e9b7478, 0x837e0a0f85a17b9b,
                    0x2da5324c53d5645d, 0x5b4a6498a7aac8ba, 0xb694c9314f559174, 0x4670b431c63cb183)},
    {FROM_8_BITS(0, 0xe39d1389931b9354, 0xec6301407ea0b5c3, 0xf39f24d3a5d6f8ed, 0xcc676ff4133a62b1,
                    0xb397f9bb7ee35609, 0x4c76d525a5513f79, 0x98edaa4b4aa27ef2, 0x1a8272c5cdd36e8f)},
    {FROM_8_BITS(0, 0x62a95de6e302eff2, 0xc552bbcdc605dfe4, 0xa1fc51c8d49c2ca3, 0x68a185c2f1afca2d,
                    0xd1430b85e35f945a, 0x89df31589e28bbdf, 0x38e744e264c6e4d5, 0x71ce89c4c98dc9aa)},
    {FROM_8_BITS(0, 0x381d0015c96f4444, 0x703a002b92de8888, 0xe074005725bd1110, 0xebb126fd13edb14b,
                    0xfc3b6ba97f4cf1fd, 0xd32ff101a60e7091, 0x8d06c450148b7249, 0x3154aef3718177f9)},
};
/* clang-format on */

uint64_t rdb_crc(struct bytes bytes)
{
    return rdb_crc_continue(0, bytes);
}

uint64_t rdb_crc_continue(uint64_t crc, struct bytes bytes)
{
    size_t i = 0;
    for (; i + SLICES <= bytes.size; i += SLICES) {
        uint64_t word;
        memcpy(&word, bytes.data + i, sizeof(word));
        word = le64toh(word) ^ crc;
        crc = slices[7][word & 0xff] ^ slices[6][word >> 8 & 0xff] ^ slices[5][word >> 16 & 0xff] ^
              slices[4][word >> 24 & 0xff] ^ slices[3][word >> 32 & 0xff] ^
              slices[2][word >> 40 & 0xff] ^ slices[1][word >> 48 & 0xff] ^ slices[0][word >> 56];
    }
    for (; i < bytes.size; i++) {
        crc = slices[0][(crc ^ (uint8_t)bytes.data[i]) & 0xff] ^ crc >> 8;
    }
    return crc;
}

int rdb_open(struct bytes dump, struct reader *in)
{
    struct reader end;
    if (dump.size < RDB_END_SIZE) {
        return TORC_ENOTFOUND;
    }
    const struct bytes checked = {dump.data, dump.size - sizeof(uint64_t)};
    reader_init(&end, (struct bytes){dump.data + checked.size, sizeof(uint64_t)});
    const uint64_t checksum = read_u64(&end);
    if (checksum != 0 && checksum != rdb_crc(checked)) {
        return TORC_ENOTFOUND;
    }
    reader_init(in, (struct bytes){dump.data, dump.size - RDB_END_SIZE});
    return TORC_OK;
}

uint16_t rdb_version(struct bytes dump)
{
    struct reader end;
    reader_init(&end, (struct bytes){dump.data + dump.size - RDB_END_SIZE, RDB_END_SIZE});
    return read_u16(&end);
}

void rdb_close(struct buf *out, size_t begin, uint16_t version)
{
    write_u16(out, version);
    if (!out->failed) {
        const size_t size = buf_size(out) - begin;
        write_u64(out, rdb_crc((struct bytes){buf_tail(out) - size, size}));
    }
}
