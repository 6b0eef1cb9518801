/*
 * The input is a byte with a count, and then the table of a torc.txn.steps, or the reply to one. A
 * table that is accepted encodes to the same bytes. The replies of the steps lie within the input.
 */
#include "base/error.h"
#include "node/transactions/plan/rpc_messages.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_table(struct bytes input, size_t argc)
{
    struct step_table table;
    struct buf again = {0};
    if (step_table_decode(input, argc, &table) == TORC_OK) {
        step_table_encode(&again, &table);
        assert(bytes_equal(buf_bytes(&again), input));
    }
    buf_deinit(&again);
}

static void check_results(struct bytes input, size_t count)
{
    struct step_result results[REQUEST_SLOTS_MAX];
    struct bytes replies = input;
    if (step_results_take(&replies, results, count) != TORC_OK) {
        return;
    }
    size_t size = 0;
    for (size_t i = 0; i < count; i++) {
        size += results[i].reply_size;
    }
    assert(size == replies.size);
    assert((size_t)(replies.data - input.data) + size <= input.size);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > 0) {
        const struct bytes input = {(const char *)data + 1, size - 1};
        check_table(input, *data);
        check_results(input, *data % (REQUEST_SLOTS_MAX + 1));
    }
    return 0;
}
