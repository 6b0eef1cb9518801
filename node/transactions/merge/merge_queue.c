#include "node/transactions/merge/merge_queue.h"

#include "base/linked_list.h"
#include "base/min_max.h"
#include "node/transactions/batch/merged_batch.h"

#include <assert.h>

#define REPLY_SIZE_GUESS 8 /* bytes for each command, before any reply was seen */
#define USUAL_TIMES 4      /* see MERGE_STALL_MS */

/* ---- limits ---- */

static uint64_t scale_limit_ms(const struct merge_queue *queue, uint64_t least_ms)
{
    return min_u64(least_ms + USUAL_TIMES * queue->usual_us / 1000, queue->timeout_ms / 2);
}

uint64_t merge_queue_patience_ms(const struct merge_queue *queue)
{
    return scale_limit_ms(queue, MERGE_PATIENCE_MS);
}

static uint64_t stalls_at_ms(const struct merge_queue *queue, const struct merge *merge)
{
    return merge->sent_ms + scale_limit_ms(queue, MERGE_STALL_MS);
}

uint64_t merge_queue_due_ms(const struct merge_queue *queue)
{
    const bool any_waits = queue->waiter_count > 0 || queue->door != NULL;
    const uint64_t stall_ms =
        any_waits && queue->under_way != NULL ? stalls_at_ms(queue, queue->under_way) : UINT64_MAX;
    return queue->aside == NULL ? stall_ms
                                : min_u64(stall_ms, queue->looked_ms + MERGE_ASIDE_LOOK_MS);
}

/* A moving average. One merge that was stuck for long raises it only a little. */
static void note_duration(struct merge_queue *queue, uint64_t duration_ms)
{
    const uint64_t most_ms = merge_queue_patience_ms(queue);
    const uint64_t sample_us = 1000 * (duration_ms < most_ms ? duration_ms : most_ms);
    queue->usual_us = (7 * queue->usual_us + sample_us) / 8;
}

/* The replies that a merge may expect. The rest of the limit is for replies that grow. */
static size_t reply_budget(bool writes)
{
    return merged_reply_size_max(writes) / 8 * 7;
}

/* True if two such replies do not fit into one merge. */
static bool is_large_reply(const struct member *member, size_t size)
{
    return size > reply_budget(member->writes) / 2;
}

static size_t expected_reply_size(const struct merge_queue *queue, const struct member *member)
{
    const size_t own = member->client->replies[member->writes].size;
    const size_t any = queue->reply_sizes[member->writes];
    return member->command_count * (own != 0 ? own : any != 0 ? any : REPLY_SIZE_GUESS);
}

/* The estimate rises at once and falls slowly, because one that is too low costs a refusal. */
static void note_reply(struct merge_queue *queue, const struct member *member, size_t size,
                       uint64_t now_ms)
{
    struct reply_history *history = &member->client->replies[member->writes];
    if (size == SIZE_MAX) {
        history->alone_until_ms = now_ms + MERGE_ALONE_MS;
        return;
    }
    if (is_large_reply(member, size)) {
        history->large_until_ms = now_ms + MERGE_ALONE_MS;
        return;
    }
    const size_t each = (size + member->command_count - 1) / member->command_count;
    history->size = each > history->size ? each : (7 * history->size + each) / 8;
    queue->reply_sizes[member->writes] = history->size;
}

static bool must_go_alone(const struct member *member, uint64_t now_ms)
{
    return member->goes_alone || member->is_single ||
           now_ms < member->client->replies[member->writes].alone_until_ms;
}

static bool may_have_company(const struct merge_queue *queue, const struct member *member,
                             uint64_t now_ms)
{
    return !must_go_alone(member, now_ms) &&
           now_ms >= member->client->replies[member->writes].large_until_ms &&
           !is_large_reply(member, expected_reply_size(queue, member));
}

/* ---- slots ---- */

/* The keys whose slots the member needs for itself. Reads share their slots. */
static size_t written_count(const struct member *member)
{
    return member->writes ? member->key_count : 0;
}

/* The lowest slot of the member that a merge other than `own` owns; or MERGE_NO_HOME. All nodes
 * choose the lowest, so that their merges have the same home, and queue there without a lock. */
static uint16_t find_owned_slot(const struct merge_queue *queue, const struct member *member,
                                const struct merge *own)
{
    uint16_t lowest = MERGE_NO_HOME;
    for (size_t i = 0; i < written_count(member); i++) {
        const struct merge *owner = queue->slots[member->slots[i]].owner;
        if (owner != NULL && owner != own && member->slots[i] < lowest) {
            lowest = member->slots[i];
        }
    }
    return lowest;
}

static void own_free_slots(struct merge_queue *queue, struct merge *merge,
                           const struct member *member)
{
    for (size_t i = 0; i < written_count(member); i++) {
        struct merge_slot *slot = &queue->slots[member->slots[i]];
        if (slot->owner == NULL) {
            slot->owner = merge;
            queue->owned_count++;
        }
    }
}

static bool must_stand_aside(const struct merge_queue *queue, const struct member *member)
{
    return queue->needs_silent_node != NULL && member->writes && queue->needs_silent_node(member);
}

static void stop_waiting(struct merge_queue *queue, struct merge_client *client, uint16_t slot)
{
    LIST_REMOVE(queue->slots[slot].waiters, client, next, previous);
    queue->waiter_count--;
}

/* ---- forming a merge ---- */

static struct merge *open_merge(struct merge_queue *queue, struct merge_client *client,
                                uint16_t home)
{
    struct merge *merge = &client->merge;
    *merge = (struct merge){.first = client->first, .home = home};
    LIST_APPEND(queue->opened, merge, next, previous);
    return merge;
}

/* Lets the oldest waiter of the slot begin a merge, if there is a waiter. */
static void open_for_waiters(struct merge_queue *queue, uint16_t slot, bool takes_all)
{
    struct merge_client *oldest = queue->slots[slot].waiters;
    if (oldest != NULL) {
        stop_waiting(queue, oldest, slot);
        struct merge *merge = open_merge(queue, oldest, slot);
        merge->takes_all = takes_all;
        own_free_slots(queue, merge, merge->first);
    }
}

static void admit(struct merge_queue *queue, struct merge_client *client, uint64_t now_ms)
{
    struct member *member = client->first;
    member->goes_alone = must_go_alone(member, now_ms);
    const uint16_t slot = member->goes_alone ? MERGE_NO_HOME : find_owned_slot(queue, member, NULL);
    if (slot == MERGE_NO_HOME) {
        own_free_slots(queue, open_merge(queue, client, MERGE_NO_HOME), member);
        return;
    }
    LIST_APPEND(queue->slots[slot].waiters, client, next, previous);
    queue->waiter_count++;
}

static bool is_same_kind(struct member_kind kind, struct member_kind other)
{
    return kind.groups_version == other.groups_version &&
           kind.missed_user_changes == other.missed_user_changes &&
           kind.database == other.database && kind.protocol == other.protocol;
}

/* A merge that begins with a read takes no write, so that the read waits for nothing new. */
static bool fits(const struct merge_queue *queue, const struct merge *merge,
                 const struct member *member, uint64_t now_ms)
{
    const struct member *first = merge->first;
    return is_same_kind(member->kind, first->kind) && (first->writes || !member->writes) &&
           may_have_company(queue, member, now_ms) &&
           merge->key_count + member->key_count <= MERGE_KEYS_MAX &&
           merge->size + member->size <= MERGE_SIZE_MAX &&
           merge->reply_size + expected_reply_size(queue, member) <= reply_budget(first->writes);
}

static void append(struct merge_queue *queue, struct merge *merge, struct member *member)
{
    if (merge->last != NULL) {
        merge->last->next_in_merge = member;
    }
    member->next_in_merge = NULL;
    merge->last = member;
    merge->member_count++;
    merge->key_count += member->key_count;
    merge->size += member->size;
    merge->reply_size += expected_reply_size(queue, member);
}

/* Appends the client's oldest member, and as many of its next members as may follow. */
static void join(struct merge_queue *queue, struct merge *merge, struct merge_client *client,
                 uint64_t now_ms)
{
    struct member *member = client->first;
    do {
        append(queue, merge, member);
        own_free_slots(queue, merge, member);
        member = member->next;
    } while (member != NULL && fits(queue, merge, member, now_ms) &&
             find_owned_slot(queue, member, merge) == MERGE_NO_HOME &&
             !must_stand_aside(queue, member));
}

static void join_waiters(struct merge_queue *queue, struct merge *merge, uint64_t now_ms)
{
    size_t skips = 0;
    struct merge_client *next;
    for (struct merge_client *client = queue->slots[merge->home].waiters;
         client != NULL && skips < MERGE_SKIPS_MAX; client = next) {
        next = client->next;
        if (fits(queue, merge, client->first, now_ms)) {
            stop_waiting(queue, client, merge->home);
            join(queue, merge, client, now_ms);
        } else {
            skips++;
        }
    }
}

bool member_names_slot(const struct member *member, uint16_t slot)
{
    for (size_t i = 0; i < member->key_count; i++) {
        if (member->slots[i] == slot) {
            return true;
        }
    }
    return false;
}

/* For a merge whose first member has not waited. Its home is the lowest slot of that member for
 * which others wait, or which the second member names too. */
static uint16_t choose_home(const struct merge_queue *queue, const struct merge *merge)
{
    const struct member *first = merge->first;
    const struct member *second = first->next_in_merge;
    uint16_t lowest = MERGE_NO_HOME;
    for (size_t i = 0; i < written_count(first); i++) {
        const uint16_t slot = first->slots[i];
        if (slot < lowest && (queue->slots[slot].waiters != NULL ||
                              (second != NULL && member_names_slot(second, slot)))) {
            lowest = slot;
        }
    }
    return lowest == MERGE_NO_HOME && second != NULL ? first->slots[0] : lowest;
}

static void fill(struct merge_queue *queue, struct merge *merge, uint64_t now_ms)
{
    if (!may_have_company(queue, merge->first, now_ms)) {
        append(queue, merge, merge->first);
        merge->home = merge->first->goes_alone ? MERGE_NO_HOME : merge->home;
        return;
    }
    join(queue, merge, merge->first->client, now_ms);
    if (merge->home == MERGE_NO_HOME) {
        merge->home = choose_home(queue, merge);
    }
    if (merge->home != MERGE_NO_HOME) {
        join_waiters(queue, merge, now_ms);
    }
}

/* ---- the door ---- */

static bool door_opens(const struct merge_queue *queue)
{
    return queue->door != NULL &&
           queue->owned_count * queue->door->first->key_count <= queue->owned_max;
}

/* Short silences, as of an overloaded node, count only for as long as they last. */
static void review_aside(struct merge_queue *queue, uint64_t now_ms)
{
    queue->aside_ms += queue->aside != NULL ? now_ms - queue->looked_ms : 0;
    queue->looked_ms = now_ms;
    while (queue->aside != NULL && queue->needs_silent_node == NULL) {
        struct merge_client *youngest = LIST_LAST(queue->aside, previous);
        LIST_REMOVE(queue->aside, youngest, next, previous);
        LIST_PREPEND(queue->door, youngest, next, previous);
    }
    while (queue->aside != NULL && queue->aside_ms >= queue->aside->first->expires_at_ms) {
        struct merge_client *oldest = queue->aside;
        LIST_REMOVE(queue->aside, oldest, next, previous);
        oldest->first->has_expired = oldest->first->goes_alone = true;
        (void)open_merge(queue, oldest, MERGE_NO_HOME);
    }
}

static void pass_door(struct merge_queue *queue, uint64_t now_ms)
{
    while (door_opens(queue)) {
        struct merge_client *client = queue->door;
        struct member *member = client->first;
        LIST_REMOVE(queue->door, client, next, previous);
        if (!must_stand_aside(queue, member)) {
            admit(queue, client, now_ms);
            continue;
        }
        if (member->expires_at_ms == 0) {
            member->expires_at_ms = queue->aside_ms + queue->timeout_ms;
        }
        LIST_APPEND(queue->aside, client, next, previous);
    }
}

bool merge_queue_is_due(const struct merge_queue *queue)
{
    return queue->ready != NULL || queue->opened != NULL || door_opens(queue);
}

/* ---- merges under way ---- */

/* Hands each of the merge's slots to its waiters. */
static void release_slots(struct merge_queue *queue, const struct merge *merge)
{
    for (const struct member *member = merge->first; member != NULL;
         member = member->next_in_merge) {
        for (size_t i = 0; i < written_count(member); i++) {
            if (queue->slots[member->slots[i]].owner == merge) {
                queue->slots[member->slots[i]].owner = NULL;
                queue->owned_count--;
                open_for_waiters(queue, member->slots[i], merge->has_stalled);
            }
        }
    }
}

static void release_stalled(struct merge_queue *queue, uint64_t now_ms)
{
    while (queue->under_way != NULL && now_ms >= stalls_at_ms(queue, queue->under_way)) {
        struct merge *merge = queue->under_way;
        LIST_REMOVE(queue->under_way, merge, next, previous);
        LIST_APPEND(queue->stalled, merge, next, previous);
        merge->has_stalled = true;
        release_slots(queue, merge);
    }
}

static void set_ready(struct merge_queue *queue, struct merge_client *client, bool is_ready)
{
    if (is_ready && !client->is_ready) {
        LIST_APPEND(queue->ready, client, next, previous);
    } else if (!is_ready && client->is_ready) {
        LIST_REMOVE(queue->ready, client, next, previous);
    }
    client->is_ready = is_ready;
}

void merge_queue_add(struct merge_queue *queue, struct member *member)
{
    struct merge_client *client = member->client;
    assert(member->key_count > 0);
    assert(member->command_count > 0);
    if (client->first == NULL) {
        set_ready(queue, client, true);
    }
    LIST_APPEND(client->first, member, next, previous);
    client->size += member->size;
}

struct merge *merge_queue_take(struct merge_queue *queue, uint64_t now_ms)
{
    release_stalled(queue, now_ms);
    /* All clients look at the slots before a merge is filled, so that they can join it. */
    while (queue->ready != NULL) {
        struct merge_client *client = queue->ready;
        set_ready(queue, client, false);
        if (client->first->writes && !client->first->goes_alone) {
            LIST_APPEND(queue->door, client, next, previous);
        } else {
            admit(queue, client, now_ms);
        }
    }
    review_aside(queue, now_ms);
    pass_door(queue, now_ms);
    struct merge *merge = queue->opened;
    if (merge == NULL) {
        return NULL;
    }
    LIST_REMOVE(queue->opened, merge, next, previous);
    const uint16_t awaited_slot = merge->home;
    fill(queue, merge, now_ms);
    if (merge->takes_all) {
        open_for_waiters(queue, awaited_slot, true);
    }
    merge->sent_ms = now_ms;
    LIST_APPEND(queue->under_way, merge, next, previous);
    return merge;
}

void merge_queue_end(struct merge_queue *queue, struct merge *merge, bool has_committed,
                     uint64_t now_ms)
{
    if (merge->has_stalled) {
        LIST_REMOVE(queue->stalled, merge, next, previous);
    } else {
        LIST_REMOVE(queue->under_way, merge, next, previous);
        release_slots(queue, merge);
    }
    if (has_committed && merge->first->writes) {
        note_duration(queue, now_ms - merge->sent_ms);
    }
    for (struct member *member = merge->first; member != NULL; member = member->next_in_merge) {
        set_ready(queue, member->client, true);
    }
}

void merge_queue_remove(struct merge_queue *queue, struct member *member, size_t reply_size,
                        uint64_t now_ms)
{
    struct merge_client *client = member->client;
    assert(client->is_ready);
    note_reply(queue, member, reply_size, now_ms);
    LIST_REMOVE(client->first, member, next, previous);
    client->size -= member->size;
    set_ready(queue, client, client->first != NULL);
}

struct merge *merge_queue_any_under_way(const struct merge_queue *queue)
{
    return queue->under_way != NULL ? queue->under_way : queue->stalled;
}
