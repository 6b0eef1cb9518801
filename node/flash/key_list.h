/*
 * The list of the keys whose values a stopped node has left in its flash file. Pure. The format is
 * in docs/internals/protocol.md, "Flash files".
 *
 *      batch: head │ batch: pages ... keys │ batch: keys │ ...
 *
 * Each batch has a checksum that covers all earlier batches too. A list has no end mark: any number
 * of intact batches from its beginning on is a valid list.
 */
#ifndef TORC_NODE_FLASH_KEY_LIST_H
#define TORC_NODE_FLASH_KEY_LIST_H

#include "base/codec.h"
#include "node/store/compression/stub.h"
#include "ring/node_id.h"

#define KEY_LIST_NAME "torc.keys"
/* Raise it with any change of this format, or of record.h. Other versions are discarded. */
#define KEY_LIST_VERSION 1
#define KEY_LIST_FRAME_SIZE 12           /* of the size and the checksum that begin a batch */
#define KEY_LIST_BATCH_FULL (64u * 1024) /* a batch with so many bytes takes no further item */
#define KEY_LIST_PAGE_SIZE 12
#define KEY_LIST_KEY_SIZE 36 /* without the name and the trailer */

struct key_list_head {
    uint64_t mark; /* random; the flash file ends with it */
    struct node_id cluster_id;
    uint32_t page_count;
    uint8_t page_shift;
};

struct listed_page {
    uint64_t seed;
    uint32_t end; /* of its records */
};

struct listed_key {
    struct bytes name;
    struct bytes trailer; /* of a memcached item; empty for a plain string */
    struct stub stub;     /* `state` and `file` are not listed */
    uint64_t expire_at_ms;
    uint16_t database;
};

/* ---- writing: append to a batch's payload, the head alone, then each page, then the keys ---- */

void key_list_write_head(struct buf *payload, const struct key_list_head *head);
void key_list_write_page(struct buf *payload, struct listed_page page);
void key_list_write_key(struct buf *payload, const struct listed_key *key);
/* Appends a batch. *checksum is that of the batch before, or 0, and becomes this one's. */
void key_list_write_batch(struct buf *out, struct bytes payload, uint64_t *checksum);

/* ---- reading ---- */

/* The size of the batch that begins with these KEY_LIST_FRAME_SIZE bytes; 0 = it is damaged. */
size_t key_list_batch_size(const char *frame);

/* Zeroed at first. */
struct key_list_reader {
    struct key_list_head head;
    uint64_t checksum;
    uint32_t pages_read;
};

struct key_list_visitor {
    void *context;
    void (*page)(void *context, uint32_t index, struct listed_page page);
    /* The key borrows from the batch. Its record lies within a page, and all pages have come. */
    void (*key)(void *context, const struct listed_key *key);
};

/* Reads the first batch into list->head. 0, TORC_ECORRUPT or TORC_EVERSION. */
int key_list_read_head(struct key_list_reader *list, struct bytes batch) TORC_MUST_USE;
/* Visits the items of the next batch. 0, or TORC_ECORRUPT: the list ends here. */
int key_list_read_batch(struct key_list_reader *list, struct bytes batch,
                        const struct key_list_visitor *visitor) TORC_MUST_USE;

#endif
