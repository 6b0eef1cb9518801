/*
 * Keeps the indexes within --memory, and says for which of them keys may be evicted.
 *
 * A small key can have large entries: many fields may name one value, and many indexes may cover
 * one key. So each key gives a *credit*, some times its own size, which its indexes share. Keys are
 * evicted for an index as far as its credit goes. What it takes beyond that is its *excess*. The
 * excess of all indexes must fit into a sixteenth of --memory, or else into the free memory.
 *
 * An index without room is incomplete, and answers no query. It never leaves out a key.
 */
#ifndef TORC_NODE_SEARCH_INDEX_ROOM_H
#define TORC_NODE_SEARCH_INDEX_ROOM_H

#include "node/search/search_index.h"

struct node;
struct reservation;
struct worker;

enum index_room {
    INDEX_ROOM_FREE,
    INDEX_ROOM_LATER, /* after keys have been evicted */
    INDEX_ROOM_NONE,
};

/* What an index is about to allocate for one key. */
struct index_need {
    size_t growth;  /* bytes of the entry */
    size_t working; /* bytes of the document, for a moment */
    size_t credit;  /* that the key brings */
};

/* The credit that a key of this size gives to one of its indexes. Any thread. */
uint32_t index_room_credit(struct search_index *index, struct bytes key, size_t size);
/* False if the definitions take so much memory that no more should be made. Any thread. */
bool index_room_for_definitions(const struct node *node);

struct key_to_read {
    size_t size;
    bool is_found; /* by the rebuild, which waits for this key */
};

/* The rest is for the thread that may change the entries. */

/* False if the key must not be read yet. index_room_judge trusts the counters, so a large key also
 * heeds the brake of core/budget_brake.h. The keys of an index share one `wait`, or a lag that
 * lasts would hold up queries once for each key. `now_ms` is by the monotonic clock. */
bool index_room_may_read(struct node *node, struct read_wait *wait, struct key_to_read key,
                         uint64_t now_ms);
enum index_room index_room_judge(const struct search_index *index, struct index_need need);
/* The bytes of the need that must fit below WATERMARK_CEILING. */
size_t index_room_bytes(const struct search_index *index, struct index_need need);
/* Call it before an entry that has room is built. For a large one, a helper sleeps until evicted
 * keys have given back their pages. Release `pages` once the entry is built. */
void index_room_await_pages(struct search_index *index, struct worker *thread, size_t growth,
                            struct reservation *pages);
/* Enters the index's size in the node's memory, and with it `rebuild.awaited`. Without `entries`,
 * takes them out. */
void index_room_account(struct search_index *index);

#endif
