#include "client/rules/lease_key.h"

#include "ring/slot.h"

#include <assert.h>

#define SUFFIX "#lease:000000"
#define DIGITS 6
#define DIGIT_BITS 3 /* they are octal */
#define BITS (DIGITS * DIGIT_BITS)

static_assert(sizeof(SUFFIX) - 1 == LEASE_SUFFIX_SIZE, "the header has its size");

static void flip(char digits[DIGITS], unsigned bit)
{
    char *digit = &digits[DIGITS - 1 - bit / DIGIT_BITS];
    *digit = (char)(*digit ^ 1 << bit % DIGIT_BITS);
}

struct bytes lease_key_write(char *out, struct bytes key)
{
    const struct bytes lease = {out, key.size + LEASE_SUFFIX_SIZE};
    if (key.size > 0) {
        memcpy(out, key.data, key.size);
    }
    memcpy(out + key.size, SUFFIX, sizeof(SUFFIX) - 1);

    /* A CRC is linear: to flip one bit of a key flips certain bits of its slot, whatever the rest
     * of the key is. So the search need not compute the CRC again. */
    uint16_t effects[BITS];
    for (unsigned bit = 0; bit < BITS; bit++) {
        char only_bit[DIGITS] = {0};
        flip(only_bit, bit);
        effects[bit] = crc16((struct bytes){only_bit, DIGITS}) % SLOT_COUNT;
    }
    /* Try all numbers in the order of the Gray code, which flips one bit in each step. */
    unsigned wrong_bits = slot_of_key(lease) ^ slot_of_key(key);
    for (unsigned step = 1; wrong_bits != 0; step++) {
        const unsigned bit = (unsigned)__builtin_ctz(step);
        assert(bit < BITS); /* the digits reach every slot */
        flip(out + lease.size - DIGITS, bit);
        wrong_bits ^= effects[bit];
    }
    return lease;
}
