/* The input is a string that a client calls a HyperLogLog. Adding to it is safe whatever it holds.
 * If it is valid it stays valid, and only the element's register changes. */
#include "node/store/algorithms/hyperloglog.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = {(const char *)data, size};
    struct hll_draft draft;
    if (hll_encoding_of(text) == HLL_INVALID || hll_draft_init(&draft, text) != 0) {
        return 0;
    }
    struct hll_registers expected = {{0}}, stored = {{0}};
    const bool valid = hll_merge(&expected, text) == 0;
    for (size_t i = 0; i < 4; i++) {
        const struct hll_register entry = hll_register_of((struct bytes){text.data, size - i});
        const int error = hll_draft_raise(&draft, entry);
        assert(error == 0 || !valid);
        if (expected.values[entry.index] < entry.value) {
            expected.values[entry.index] = (uint8_t)entry.value;
        }
    }
    const int error = hll_merge(&stored, hll_draft_bytes(&draft));
    assert(valid == (error == 0));
    assert(!valid || memcmp(&stored, &expected, sizeof(stored)) == 0);
    return 0;
}
