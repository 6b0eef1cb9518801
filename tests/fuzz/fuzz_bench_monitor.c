/* The saved output of MONITOR, as a trace. */
#include "base/error.h"
#include "bench/torc_bench/trace_monitor.h"

#include <assert.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct trace trace = {0};
    buf_append(&trace.text, data, size);
    if (trace_monitor_is_likely(buf_bytes(&trace.text)) && trace_monitor_keys(&trace) == TORC_OK) {
        for (size_t i = 0; i < trace.count; i++) {
            assert(trace.sizes[i] <= TRACE_KEY_SIZE_MAX);
            assert(trace.starts[i] + trace.sizes[i] <= buf_size(&trace.text));
        }
    }
    trace_deinit(&trace);
    return 0;
}
