/* The JSON of a run: what is accepted can be compared and drawn. */
#include "base/error.h"
#include "bench/torc_bench/comparison.h"

#include <assert.h>
#include <stdint.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes other = BYTES_LITERAL("{\"torc_bench\":\"0\",\"options\":{\"load\":true}}");
    struct saved_run runs[2] = {0};
    char error[SAVED_RUN_ERROR_SIZE];
    if (saved_run_init(&runs[0], "a", (struct bytes){(const char *)data, size}, error) == TORC_OK) {
        const int result = saved_run_init(&runs[1], "b", other, error);
        assert(result == TORC_OK);
        FILE *out = fopen("/dev/null", "w");
        assert(out != NULL);
        const struct comparison comparison = {runs, 2, "0"};
        comparison_print(&comparison, out);
        comparison_html(&comparison, out);
        (void)fclose(out);
    }
    saved_run_deinit(&runs[0]);
    saved_run_deinit(&runs[1]);
    return 0;
}
