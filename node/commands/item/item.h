/*
 * What the handlers of the ITEM commands share: options, times, tokens, replies, and the one way
 * in which they change an item. item_format.h describes the commands.
 */
#ifndef TORC_NODE_COMMANDS_ITEM_ITEM_H
#define TORC_NODE_COMMANDS_ITEM_ITEM_H

#include "node/commands/call.h"
#include "node/commands/item/item_format.h"
#include "node/store/item/item.h"

/* Reads the options at argument `index`, which may be absent. False after an error reply, also if
 * a node of the cluster does not know items. */
bool item_read_options(struct call *call, size_t index, unsigned allowed,
                       struct item_options *out) TORC_MUST_USE;

/* Converts a time of struct item_options to Unix milliseconds; 0 = never. */
uint64_t item_expire_at_ms(const struct call *call, int64_t time);
/* Whole seconds until that expiry, rounded up; or ITEM_NO_TTL. */
int64_t item_ttl_s(const struct call *call, uint64_t expire_at_ms);

/* A token that no item has had. */
uint64_t item_random_token(const struct call *call);
/* Gives the item the token of the option E, or else a random token. */
void item_renew_token(const struct call *call, const struct item_options *options,
                      struct item *item);

/*
 * Applies the change to the key, and records the effect and the keyspace event, which may be NULL.
 * Here change->expire_at_ms is the key's expiry afterwards, whatever the edit is. If that time has
 * passed, the key is deleted instead. False without memory: nothing has changed.
 */
bool item_write(struct call *call, struct bytes key, uint64_t hash,
                const struct item_change *change, const char *event) TORC_MUST_USE;
/* The same for a read that gives the item a token or a winner. Unless the expiry changes too, WATCH
 * and tracking do not notice. */
bool item_write_for_read(struct call *call, struct bytes key, uint64_t hash,
                         const struct item_change *change) TORC_MUST_USE;

void item_reply(struct call *call, const struct item_reply *reply);
static inline void item_reply_status(struct call *call, enum item_status status)
{
    item_reply(call, &(struct item_reply){.status = status});
}

#endif
