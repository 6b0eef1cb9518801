/* A trace in CSV: each key must get one size. */
#include "base/error.h"
#include "bench/torc_bench/trace_csv.h"

#include <assert.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct trace_columns columns[] = {{"key", "size"}, {"1", "2"}};
    for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++) {
        struct trace trace = {0};
        const char *reason = NULL;
        buf_append(&trace.text, data, size);
        if (trace_csv_keys(&trace, columns[i], &reason) == TORC_OK &&
            trace_index(&trace) == TORC_OK) {
            assert(buf_size(&trace.value_sizes) == trace.count * sizeof(uint32_t));
            const int result = trace_give_keys_one_size(&trace);
            assert(result == TORC_OK);
        }
        trace_deinit(&trace);
    }
    return 0;
}
