/*
 * SCAN over the whole cluster: builds the request that every node gets, and merges their answers.
 * Both formats are described in requests/commands/scan_commands.c.
 */
#ifndef TORC_NODE_REQUESTS_FANOUT_SCAN_MERGE_H
#define TORC_NODE_REQUESTS_FANOUT_SCAN_MERGE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/requests/execute/execute.h"
#include "node/resp/number.h"
#include "node/resp/reply.h"

#include <stdbool.h>
#include <stddef.h>

#define SCAN_REQUEST_ARGUMENTS_MAX 8
/* The most keys in a page for a transaction or script, unless COUNT asks for more. Scripts pass a
 * page to Lua's unpack, which takes 8000 values. */
#define SCAN_PAGE_SIZE 1000

struct scan_request {
    char slot[NUMBER_INT64_SIZE];
    char place[NUMBER_INT64_SIZE];
    char count[NUMBER_INT64_SIZE];
    struct bytes argv[SCAN_REQUEST_ARGUMENTS_MAX];
    size_t page_size; /* COUNT, until scan_request_grow raises it */
};

/* Builds the request between nodes from a client's SCAN. *out is `scan` with another command and
 * other arguments, which borrow from *request and from the client's arguments. False after it has
 * replied with an error. */
bool scan_request_build(struct scan_request *request, const struct command_table *commands,
                        const struct key_groups *groups, const struct execution *scan,
                        struct execution *out, struct reply_writer *writer) TORC_MUST_USE;

/* Raises the page size of a built request, for a transaction that has had `earlier_pages` of this
 * scan. A script may read the values of a whole page, so the first pages respect COUNT. Later ones
 * grow, so that a long loop needs few round trips. */
void scan_request_grow(struct scan_request *request, unsigned earlier_pages, size_t node_count);

/* One node's share of a page. One share is spare, because a table may visit a few keys more than it
 * is asked to. */
static inline size_t scan_page_share(size_t page_size, size_t node_count)
{
    return page_size / (node_count + 1);
}

/* Merges the nodes' answers. The new cursor is the lowest position that any node reached, or an
 * earlier one if `page_size` demands it (0 = no limit). A page never ends before its first slot
 * with keys. */
void scan_merge(const struct key_groups *groups, size_t page_size, const struct buf *parts,
                size_t part_count, struct reply_writer *writer);

#endif
