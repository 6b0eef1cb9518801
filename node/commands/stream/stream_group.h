/*
 * What the commands of consumer groups share: finding a group, replies, and deliveries. A delivery
 * makes entries pending at a consumer. It is one effect, however many entries it has.
 */
#ifndef TORC_NODE_COMMANDS_STREAM_STREAM_GROUP_H
#define TORC_NODE_COMMANDS_STREAM_STREAM_GROUP_H

#include "node/commands/call.h"
#include "node/store/types/stream/stream.h"
#include "node/store/types/stream/stream_groups.h"

/* The group of the stream under a key. Borrowed until the key changes. */
struct group_place {
    struct bytes key;
    uint64_t hash;
    struct bytes name;
    struct stream *stream; /* NULL: the key is absent */
    struct stream_group *group;
};

/* Finds a group. `group` is NULL if it or the key is absent. False: the key holds another type,
 * which was replied. */
bool group_locate(struct call *call, size_t key_index, struct bytes group,
                  struct group_place *out) TORC_MUST_USE;
/* The same for a group that must exist. Otherwise replies NOGROUP; `where` ends that text. */
bool group_require(struct call *call, size_t key_index, struct bytes group, const char *where,
                   struct group_place *out) TORC_MUST_USE;
/* Replies "NOGROUP No such consumer group ... for key name ...". */
void group_reply_absent(struct call *call, struct bytes key, struct bytes group);

/* The name that replies give the entry's consumer; empty for a released entry. */
static inline struct bytes pending_owner(const struct group_pending *pending)
{
    return pending->consumer == NULL ? BYTES_LITERAL("") : consumer_name(pending->consumer);
}

/* A growing list of ids, which needs no allocation while it is short. */
struct id_list {
    struct stream_id *items;
    size_t count, room;
    struct stream_id few[32];
};
void id_list_init(struct id_list *list);
void id_list_deinit(struct id_list *list);
bool id_list_add(struct id_list *list, struct stream_id id) TORC_MUST_USE; /* false: no memory */
/* Reads arguments from `first` up to before `end`. False, after a reply, if one is no id. */
bool id_list_read(struct call *call, size_t first, size_t end, struct id_list *list) TORC_MUST_USE;
/* As call_write_effect, for the words of `head` followed by the ids. The list is not empty. */
void id_list_write_effect(struct call *call, size_t head_count, const struct bytes *head,
                          const struct id_list *ids);

/* Entries that a consumer gets. */
struct delivery {
    struct bytes consumer;
    const struct stream_id *ids;
    size_t count;             /* 0: the consumer was only seen */
    uint64_t delivered_ms;    /* the delivery time to record for each */
    uint32_t deliveries;      /* the delivery count to record for each */
    bool counts_on;           /* add `deliveries` to the old count; that is 1 for a new entry */
    bool is_new;              /* the ids are above the group's last_id, which advances */
    bool no_ack;              /* they do not become pending */
    bool again;               /* the consumer has had them, which does not count as activity */
    struct stream_id last_id; /* the group's last_id is raised to at least this */
};
/* Delivers entries, and records the effect. Creates the consumer if it is absent. False if there is
 * no memory for all of them. Then the reply from `savepoint` on is replaced by that error. */
bool group_deliver(struct call *call, const struct group_place *place, struct delivery *delivery,
                   size_t savepoint);
/* Sets the consumer's seen time at this copy alone, without an effect. False if that needs a real
 * change of the stream: `consumer` is NULL, or an export has yet to save the stream. */
bool consumer_note_seen(struct call *call, struct bytes key, struct stream_consumer *consumer);
/* Acknowledges entries that were deleted, which nobody can get any more, and records the effect. */
void group_forget(struct call *call, const struct group_place *place, const struct id_list *ids);
/* Records only the effect, for entries that the caller has acknowledged. `ids` must not be
 * empty. */
void group_effect_acknowledge(struct call *call, const struct group_place *place,
                              const struct id_list *ids);

#endif
