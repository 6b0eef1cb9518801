#include "node/store/algorithms/subsequence.h"

#include "base/error.h"
#include "node/store/allocate.h"

#define SYMBOLS 256

uint64_t subsequence_memory(size_t a_size, size_t b_size)
{
    const uint64_t masks = a_size < SYMBOLS ? a_size : SYMBOLS;
    return a_size == 0 ? 0 : (a_size + 1 + masks) * ((b_size + 63) / 64) * sizeof(uint64_t);
}

/* For each byte value of a, marks where it occurs in b. The masks lie after the rows. */
static void make_masks(const struct subsequence *subsequence, uint64_t *masks[SYMBOLS])
{
    uint64_t *unused = subsequence->rows + (subsequence->a.size + 1) * subsequence->row_words;
    for (size_t i = 0; i < subsequence->a.size; i++) {
        const uint8_t symbol = (uint8_t)subsequence->a.data[i];
        if (masks[symbol] == NULL) {
            masks[symbol] = memset(unused, 0, subsequence->row_words * sizeof(*unused));
            unused += subsequence->row_words;
        }
    }
    for (size_t j = 0; j < subsequence->b.size; j++) {
        uint64_t *mask = masks[(uint8_t)subsequence->b.data[j]];
        if (mask != NULL) {
            mask[j / 64] |= UINT64_C(1) << j % 64;
        }
    }
}

int subsequence_init(struct subsequence *subsequence, struct bytes a, struct bytes b)
{
    const size_t words = (b.size + 63) / 64;
    *subsequence = (struct subsequence){.a = a, .b = b, .row_words = words};
    if (a.size == 0 || b.size == 0) {
        return TORC_OK;
    }
    uint64_t *row = store_allocate(subsequence_memory(a.size, b.size));
    if (row == NULL) {
        return TORC_ENOMEM;
    }
    uint64_t *masks[SYMBOLS] = {NULL};
    subsequence->rows = memset(row, 0xff, words * sizeof(*row));
    make_masks(subsequence, masks);
    for (size_t i = 0; i < a.size; i++, row += words) {
        const uint64_t *mask = masks[(uint8_t)a.data[i]];
        bool carry = false;
        for (size_t j = 0; j < words; j++) {
            const uint64_t sum = row[j] + (row[j] & mask[j]) + carry;
            carry = carry ? sum <= row[j] : sum < row[j];
            row[words + j] = sum | (row[j] & ~mask[j]);
        }
        subsequence->length += carry;
    }
    return TORC_OK;
}

void subsequence_deinit(struct subsequence *subsequence)
{
    store_release(subsequence->rows);
}

bool subsequence_previous(struct subsequence *subsequence, struct subsequence_match *match)
{
    struct bytes *a = &subsequence->a, *b = &subsequence->b;
    size_t size = 0;
    while (a->size > 0 && b->size > 0) {
        const size_t j = b->size - 1;
        if (a->data[a->size - 1] == b->data[j]) {
            a->size--;
            b->size--;
            size++;
        } else if (size > 0) {
            break;
        } else if ((subsequence->rows[a->size * subsequence->row_words + j / 64] >> j % 64 & 1) ==
                   0) {
            a->size--;
        } else {
            b->size--;
        }
    }
    *match = (struct subsequence_match){a->size, b->size, size};
    return size > 0;
}
