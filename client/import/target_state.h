/* What the files that implement target.h share. No other file includes it. One thread. */
#ifndef TORC_CLIENT_IMPORT_TARGET_STATE_H
#define TORC_CLIENT_IMPORT_TARGET_STATE_H

#include "client/import/slot_batches.h"
#include "client/import/target.h"
#include "client/rules/topology.h"

#define KEEP_ALIVE_MS 1000 /* a connection that has been silent for longer is idle */

enum note_kind { NOTE_KEY, NOTE_LIBRARY, NOTE_OWN, NOTE_COMMAND, NOTE_ROOM };

/* What is needed to count or report the reply to a request. */
struct note {
    enum note_kind kind;
    enum rdb_kind value_kind;
    uint64_t database;
    const char *origin;
    uint64_t offset;
    bool is_evictable; /* it is a key that the cluster does not keep */
    uint8_t name_size;
    char name[QUOTED_BYTES_MAX + 1]; /* the beginning of the key, or of the command */
};

/* A pipelined connection to one node. */
struct lane {
    struct link link; /* closed if the node leads no slot; side lanes open on demand */
    struct buf notes; /* a struct note for each unanswered request, oldest first */
    size_t node;
    uint64_t database;
    uint64_t answered; /* the number of requests answered so far */
};

/* The last step that used a slot. The step is done once its lane has answered `until` requests. */
struct claim {
    size_t lane;
    uint64_t until;
};

struct target {
    struct target_options options;
    const struct view *newest; /* retained */
    struct topology *topology; /* the view for which the lanes were opened */
    struct lane *lanes;        /* by node, and then the side lanes */
    size_t lane_count;
    struct pollfd *events;
    size_t first;        /* the node that gets libraries and commands without keys */
    struct link queries; /* for requests whose reply is awaited at once */
    bool has_database[DATABASES_MAX];
    bool refused;        /* a reply or a lost node has failed the job */
    bool in_doubt;       /* the failure was a lost node, so a retry may work */
    uint64_t doubted_ms; /* when the target fell into doubt; 0 after a successful drain */
    struct slot_batches batches;
    const struct keep_rules *rules;

    uint64_t room_bytes;     /* that may be sent before the nodes are asked again */
    bool has_waited_in_vain; /* no room came, so nothing waits until there is some */

    struct footprint step; /* the current step; it has not claimed its slots yet */
    size_t step_lane;
    struct claim claims[SLOT_COUNT];
    struct claim claim_on_all;
};

static inline bool lane_is_open(const struct lane *lane)
{
    return lane->link.job != NULL;
}

/* The number of unanswered requests. */
static inline size_t lane_pending(const struct lane *lane)
{
    return buf_size(&lane->notes) / sizeof(struct note);
}

static inline size_t target_primary_of(const struct target *target, uint16_t slot)
{
    return topology_owners(target->topology, slot)->nodes[0];
}

/* ---- target.c ---- */

int target_open_lane(struct target *target, struct lane *lane, size_t node) TORC_MUST_USE;
/* Makes all later requests fail. The first refusal decides whether the target is in doubt. */
void target_note_refusal(struct target *target, bool is_doubt);
/* Puts the target in doubt if `result` says that a link broke. Returns `result`. */
int target_note_link_result(struct target *target, int result) TORC_MUST_USE;

/* ---- target_replies.c ---- */

/* Sends and receives as much as possible without waiting. */
int target_serve_lane(struct target *target, struct lane *lane) TORC_MUST_USE;
/* Waits for at most LINK_POLL_MS, and serves all lanes, so that a slow node leaves no other node
 * idle. */
int target_poll_lanes(struct target *target) TORC_MUST_USE;

/* ---- target_requests.c. The arguments are borrowed until return ---- */

/* Queues a RESTORE at the key's primary. The context is the target. */
key_receiver target_put_key;
/* Queues a command for the note's database. */
int target_put_command(struct target *target, struct lane *lane, const struct bytes *argv,
                       size_t argc, struct note *note) TORC_MUST_USE;

/* ---- target_pace.c ---- */

/* Unless the last answers leave room for `bytes`, asks again, and waits until the nodes can take
 * more. They may never offer enough for one large value. No transaction may be open. */
int target_await_room(struct target *target, uint64_t bytes) TORC_MUST_USE;
/* Counts the memory that a request will take. */
void target_use_room(struct target *target, uint64_t bytes);
/* Reads the reply to a request with NOTE_ROOM. */
void target_note_room(struct target *target, const redisReply *info);

#endif
