/*
 * The input is a byte with options, and then a message between the nodes of a search. A part that
 * is accepted gives one whole reply, and a request that is accepted encodes to the same bytes.
 */
#include "base/error.h"
#include "node/index/results/part_messages.h"
#include "node/index/results/search_reply.h"
#include "node/resp/element.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_reply(int result, struct buf *out)
{
    assert((result == TORC_OK) == (buf_size(out) > 0));
    assert(result != TORC_OK || element_size(buf_bytes(out)) == buf_size(out));
    buf_deinit(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    const struct bytes input = {(const char *)data + 1, size - 1}, parts[] = {input, input};
    const struct search_options options = {.query = {.has_knn = (*data & 1) != 0, .knn.k = 3},
                                           .order.kind =
                                               (*data & 2) != 0 ? SEARCH_BY_FIELD : SEARCH_BY_SCORE,
                                           .offset = (*data & 4) != 0,
                                           .limit = 3,
                                           .no_content = (*data & 8) != 0,
                                           .with_scores = (*data & 16) != 0,
                                           .with_sort_keys = (*data & 32) != 0};
    struct buf out = {0};
    struct reply_writer reply = {.out = &out, .protocol = (*data & 64) != 0 ? 3 : 2};
    check_reply(search_reply(&options, parts, 2, &METER_UNLIMITED, &reply), &out);
    check_reply(tag_values_reply(parts, 2, &METER_UNLIMITED, &reply), &out);

    struct part_request request;
    if (part_request_decode(input, &request) == TORC_OK) {
        part_request_encode(&request, &out);
        assert(bytes_equal(buf_bytes(&out), input));
    }
    buf_deinit(&out);
    return 0;
}
