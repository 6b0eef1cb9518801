/* What servers say of themselves: the first half of the input before a run, and the rest after it.
 */
#include "bench/torc_bench/costs.h"

#include <assert.h>
#include <math.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes text = {size > 0 ? (const char *)data : "", size};
    const struct address seed = {.host = "seed", .port = 1};
    struct costs costs = {0};
    costs_add(&costs, &seed);
    costs_add_nodes(&costs, text, seed, size % 2 == 0);
    costs_add_replicas(&costs, text);
    costs_add_memcached_nodes(&costs, 0, MOMENT_BEFORE, text);
    (void)costs_direct_port(text, size % 2 == 0);
    costs_read(&costs, 0, MOMENT_BEFORE, (struct bytes){text.data, size / 2});
    costs_read(&costs, 0, MOMENT_AFTER, (struct bytes){text.data + size / 2, size - size / 2});
    const struct cost cost = server_cost(&costs.servers[0]);
    assert((cost.why_no_cpu != NULL) == (bool)isnan(cost.cpu_seconds));
    assert(!(cost.cpu_seconds < 0));
    assert(!(cost.evicted_keys < 0));
    for (const char *at = cost.version; *at != '\0'; at++) {
        assert(*at >= ' ');
    }
    costs_deinit(&costs);
    return 0;
}
