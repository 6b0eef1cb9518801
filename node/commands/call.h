/*
 * One execution of one command, as its handler sees it. The dispatcher has checked the number of
 * arguments, found the slot and locked it, and made sure that this node may serve it. The handler
 * does the work, writes one reply, and records its effect, which is then sent to the replicas.
 *
 * Effects are commands that give the same result everywhere: with absolute expiry times, and with
 * the members that were chosen. A handler that changed nothing records no effect. Borrowed for the
 * call; one thread.
 */
#ifndef TORC_NODE_COMMANDS_CALL_H
#define TORC_NODE_COMMANDS_CALL_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "base/meter.h"
#include "node/commands/key_events.h"
#include "node/commands/key_log.h"
#include "node/resp/reply.h"
#include "node/store/store.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct answer;
struct call;
struct command;
struct copy;
struct lent_keys;
struct rewrite;
struct request;
struct session;
struct transaction_name;
struct worker;

/* How often the handler of a command without keys has been called for this request. Every attempt
 * but the last may end with CALL_WAITS. */
enum call_attempt { ATTEMPT_FIRST, ATTEMPT_AGAIN, ATTEMPT_LAST };

/* For which keys a node has the memory to add data, from most to none: see memory_admit. */
enum admission {
    ADMITS_ALL,
    ADMITS_EVICTABLE_IN_SLOT, /* as the next, but only because this slot's kept keys fill the share
                               */
    ADMITS_EVICTABLE,
    ADMITS_NONE,
};

/* How a handler has ended. With any outcome but CALL_REPLIED, what it has replied is dropped. */
enum call_outcome {
    CALL_REPLIED,
    CALL_BLOCKS,       /* the command waits for a value: see call_wait */
    CALL_TAKES_LONG,   /* a helper thread must run the command: see call_defer */
    CALL_NEEDS_SLOTS,  /* a script wants a key of another slot, and was undone */
    CALL_WAITS,        /* a transaction has locked a slot: the handler is called again */
    CALL_NEEDS_VALUES, /* values are on flash: the handler is called again when they are loaded */
    CALL_BACKLOGGED,   /* the handler was not called: see requests/execute/write_backlog.h */
    CALL_REWRITTEN, /* another command is executed in its place: see requests/execute/rewrite.h */
    CALL_REPLIES_LATER, /* see requests/replies/async_reply.h */
    CALL_REFUSED,       /* a script in an EXEC is refused: undo the EXEC. See `write_refusal` */
};

/* How a client's command without keys continues. The outcome says which field is set. */
union call_sequel {
    struct rewrite *rewrite; /* CALL_REWRITTEN */
    struct request *request; /* CALL_REPLIES_LATER */
};

/* What a blocking command waits for, with CALL_BLOCKS. */
struct call_wait {
    size_t count; /* of the keys */
    size_t first; /* index of the first key's argument */
    enum object_type type;
    bool if_gone; /* execute it also when a key holds another type, or nothing */
    /* Identifies the values that are reserved for this client; 0 = none. See
     * requests/machine/blocking.h. */
    uint16_t ticket;
};

/* Lets a call avoid copying a large value: one argument of its effects can be sent to the replicas
 * straight from the request, or from the store. */
struct large_value {
    struct bytes request; /* unchanged until the effects are sent; size 0 = none */
    struct bytes stays;   /* one value, likewise unchanged; for the next call_effect */
    struct bytes effect;  /* set by call_effect: bytes that call->effects lacks, ... */
    size_t effect_at;     /* ... and where they belong in it: see struct effects */
};

/*
 * The clock of a transaction over several slots, in microseconds of wall time. Its commands all see
 * the time `now_us`, wherever and whenever they are executed. Their results would have been the
 * same at any time before `same_until_us`, except that expiries which count from now would move.
 * transactions/commit/coordinator.h says what that is used for.
 */
struct transaction_clock {
    uint64_t now_us;
    uint64_t same_until_us;
    uint64_t shortest_ttl_ms; /* of the expiries that count from `now_us`; 0 = there is none */
};

/* Records an expiry that counts from `now_us`; 0 = none. */
static inline void transaction_clock_note_ttl(struct transaction_clock *clock, uint64_t ttl_ms)
{
    if (ttl_ms != 0 && (clock->shortest_ttl_ms == 0 || ttl_ms < clock->shortest_ttl_ms)) {
        clock->shortest_ttl_ms = ttl_ms;
    }
}

/* Fields that are usually zero stand together, so that few instructions clear them. */
struct call {
    const struct command *command; /* the subcommand, if there is one */
    const struct bytes *argv;      /* borrowed: copy what must last; argv[0] is the name as sent */
    size_t argc;
    uint64_t now_ms;            /* wall clock; replies and effects get it from call_time_ms */
    uint64_t now_us;            /* wall clock, for call_time_us */
    struct keyspace *keys;      /* of the slot in its database, locked; NULL if there is no slot */
    uint64_t hash;              /* key_hash of the first key */
    struct reply_writer *reply; /* takes exactly one reply */
    struct session *session;    /* who asks; NULL while a replica applies an effect */
    struct worker *worker;      /* for node-wide commands; NULL in unit tests */
    struct prng *prng;          /* for random choices; NULL while an effect is applied */
    struct buf *effects;        /* RESP commands for the replicas; NULL if there are no replicas */
    const struct key_events *events; /* NULL: nobody wants any */
    const struct copy *copy;         /* of the command's slot, locked; NULL if `keys` is */
    struct meter meter;              /* see call_defer; zeroed if nobody has set it up */
    int64_t overrun;                 /* steps beyond a worker's limit, where it could not stop */
    struct key_log log;              /* has no buffer if no listener needs the keys */
    uint64_t changes;                /* number of effects; if > 0, the slot's sequence grows */
    uint64_t hits, misses;           /* of keys that were looked up to be read */
    uint32_t expired;                /* keys that had expired and were deleted by this call */
    uint32_t expired_fields;         /* the same for fields of hashes */
    enum call_outcome outcome;
    uint16_t database;      /* the client's selected database; set only if `keys` is NULL */
    bool applying;          /* a replica applies an effect: only the primary expires keys */
    bool from_replica;      /* a replica is read: change nothing, not even expired keys */
    bool for_primary;       /* a replica answers for the primary: see replica_read.h */
    bool paused;            /* CLIENT PAUSE: a read changes nothing, as at a replica */
    bool no_touch;          /* CLIENT NO-TOUCH: reads do not count for eviction */
    bool may_defer;         /* see call_defer */
    bool under_pressure;    /* memory is short, or this is a helper: each copy is checked */
    bool copies_values;     /* on a helper: the reply only copies what call_defer_copy announced */
    bool is_sizing;         /* see call_defer_copy */
    bool inner;             /* part of another command: see requests/execute/inner_command.h */
    bool follows_write;     /* replicas may lack a write of the client: see count_for_script */
    bool may_cross;         /* the outer command is undone: CALL_NEEDS_SLOTS, CALL_REFUSED */
    bool changes_databases; /* keys of other databases may have changed too */
    uint8_t admission;      /* enum admission; for COMMAND_BATCH and TRAIT_SELDOM_GROWS */
    uint8_t write_refusal;  /* enum write_refusal; a script meets it only if it writes */
    bool may_consume;       /* the arguments are not needed again: see base/consume.h */
    uint8_t attempt;        /* enum call_attempt */
    bool is_uncharged;      /* it uses only second copies of keys: no tenant or sample counts it */
    bool has_met_expired;   /* it has taken a key for expired, and may not have deleted it */
    /* Set *must_wait if the read cannot be answered here and now. NULL except in the reads of
     * locked_read.h and replica_read.h. */
    bool *must_wait;
    /* With `for_primary`: collects the keys that were read, for eviction; else NULL. */
    struct buf *used_keys;
    struct call_wait *wait;       /* for blocking commands; otherwise NULL */
    struct answer *answer;        /* if `keys` is NULL: what the reply has to wait for */
    union call_sequel *sequel;    /* if `keys` is NULL and the client is this node's; else NULL */
    struct large_value *large;    /* on a worker: NULL unless it writes a large value */
    const struct lent_keys *lent; /* call_find also finds these; usually NULL */
    struct transaction_clock *clock; /* NULL outside of a transaction over several slots */
    /* The transaction that runs this command on all keys: see slot_visit.h. */
    const struct transaction_name *transaction;
    uint64_t writer; /* if `keys` is NULL: see struct execution */
};

/* True if the handler has changed nothing, and must be called again later or on another thread. */
static inline bool call_is_deferred(const struct call *call)
{
    return call->outcome == CALL_TAKES_LONG || call->outcome == CALL_NEEDS_SLOTS ||
           call->outcome == CALL_WAITS || call->outcome == CALL_NEEDS_VALUES;
}

/* The outcome of a script or a transaction that is undone, because its last command was deferred.
 */
static inline enum call_outcome call_outcome_of_undo(const struct call *call)
{
    return call->outcome == CALL_NEEDS_SLOTS || call->outcome == CALL_NEEDS_VALUES
               ? call->outcome
               : CALL_TAKES_LONG;
}

/* True if this read must not change the slot, not even to delete an expired key or to cache a
 * result. */
bool call_may_not_tidy(const struct call *call);

/* Makes the call use the clock of a transaction. */
static inline void call_set_clock(struct call *call, struct transaction_clock *clock)
{
    call->clock = clock;
    call->now_us = clock->now_us;
    call->now_ms = clock->now_us / 1000;
}
/* Records that the call's result might differ if it ran at `changes_at_us` or later. */
static inline void call_depends_on_time(const struct call *call, uint64_t changes_at_us)
{
    if (TORC_UNLIKELY(call->clock != NULL) && changes_at_us < call->clock->same_until_us) {
        call->clock->same_until_us = changes_at_us;
    }
}
/* Only the primary's clock counts, so a replica must not answer a read that needs the time. */
static inline void call_needs_clock(const struct call *call)
{
    if (TORC_UNLIKELY(call->for_primary)) {
        *call->must_wait = true;
    }
}
/* The time, for a handler whose reply or effect depends on it. The time stands still during a
 * script or a transaction. */
static inline uint64_t call_time_ms(const struct call *call)
{
    call_needs_clock(call);
    call_depends_on_time(call, (call->now_ms + 1) * 1000);
    return call->now_ms;
}
static inline uint64_t call_time_us(const struct call *call)
{
    call_needs_clock(call);
    call_depends_on_time(call, call->now_us + 1);
    return call->now_us;
}
/* The time from which an expiry of `ttl_ms` counts. A long expiry needs less exact clocks than
 * other uses of the time, and one that is not positive deletes by any clock. */
static inline uint64_t call_expiry_base_ms(const struct call *call, int64_t ttl_ms)
{
    call_needs_clock(call);
    if (TORC_UNLIKELY(call->clock != NULL) && ttl_ms > 0) {
        transaction_clock_note_ttl(call->clock, (uint64_t)ttl_ms);
    }
    return call->now_ms;
}
/* True if that expiry time has come; 0 = never. */
static inline bool call_has_expired(const struct call *call, uint64_t expire_at_ms)
{
    if (TORC_UNLIKELY(call->clock != NULL) && expire_at_ms > call->now_ms &&
        expire_at_ms < UINT64_MAX / 1000) {
        call_depends_on_time(call, expire_at_ms * 1000);
    }
    return object_expired_at(expire_at_ms, call->now_ms);
}

/* Counts a read of a key that does not exist. */
static inline void call_miss(struct call *call, struct bytes key)
{
    call->misses++;
    if (TORC_UNLIKELY(call->events != NULL)) {
        key_event_miss(call, key);
    }
}

/* Appends database u16 and key bytes32 to call->used_keys. */
void call_note_use(const struct call *call, struct bytes key);

/*
 * Finds a live key of call->keys. An expired key is first deleted, which is an effect.
 * So are expired fields of a hash, but some may remain: see expired_fields.h. call_count_read
 * counts a hit or miss, and notes the access for eviction. call_find_read does both.
 */
struct object *call_find(struct call *call, struct bytes key, uint64_t hash);
static inline struct object *call_count_read(struct call *call, struct bytes key,
                                             struct object *object)
{
    if (object == NULL) {
        call_miss(call, key);
        return NULL;
    }
    call->hits++;
    if (!call->no_touch) {
        keyspace_touch(call->keys, object);
        if (TORC_UNLIKELY(call->used_keys != NULL)) {
            call_note_use(call, key);
        }
    }
    return object;
}
static inline struct object *call_find_read(struct call *call, struct bytes key, uint64_t hash)
{
    return call_count_read(call, key, call_find(call, key, hash));
}
/* The same for a key that must have this type if it exists. Otherwise replies with WRONGTYPE and
 * sets *wrong. */
struct object *call_find_typed(struct call *call, struct bytes key, uint64_t hash,
                               enum object_type type, bool *wrong);
static inline struct object *call_find_string(struct call *call, struct bytes key, uint64_t hash,
                                              bool *wrong)
{
    return call_find_typed(call, key, hash, OBJECT_STRING, wrong);
}

/* For a handler that reads a string which `needs_values` does not cover, before it changes
 * anything. True: the value is on flash. The handler should ask for its other values too, and must
 * then return. */
bool call_lacks_value(struct call *call, const struct object *object);

/* Records the command as it was sent as the effect. */
void call_effect_verbatim(struct call *call);
/* Appends an effect to call->effects. Most handlers use call_effect instead. */
void call_write_effect(struct call *call, size_t argc, const struct bytes *argv);
/* Notes in call->log which keys an effect changes. Most handlers use call_effect instead. */
void call_log_effect(struct call *call, size_t argc, const struct bytes *argv);
/* Records this command as the effect. */
static inline void call_effect(struct call *call, size_t argc, const struct bytes *argv)
{
    call->changes++;
    if (TORC_UNLIKELY(call->log.buffer != NULL)) {
        call_log_effect(call, argc, argv);
    }
    if (TORC_UNLIKELY(call->events != NULL)) {
        key_event_effect(call, argc, argv);
    }
    if (call->effects != NULL) {
        call_write_effect(call, argc, argv);
    }
}
/* For an event that does not follow from an effect. */
static inline void call_event(const struct call *call, enum event_class class, const char *event,
                              struct bytes key)
{
    if (TORC_UNLIKELY(call->events != NULL)) {
        key_event_of(call, class, event, key);
    }
}
/* As call_effect, for a handler that names its events itself. */
void call_effect_without_event(struct call *call, size_t argc, const struct bytes *argv);
/* Counts a change of one key, for a handler that calls call_write_effect and call_event itself. */
void call_change(struct call *call, enum key_use use, struct bytes key);
/* Records an effect that deletes the expired key argv[1], or its expired fields. Sends no event. */
void call_effect_expiry(struct call *call, size_t argc, const struct bytes *argv);
/* Records DEL key as the effect. */
void call_effect_delete(struct call *call, struct bytes key);

/* For a blocking command that found nothing and has not replied. The command is executed again when
 * one of the `count` keys from argument `first` on holds a value of that type. */
void call_wait(struct call *call, size_t first, size_t count, enum object_type type);

/* ---- the meter ---- */

#ifndef CALL_STEPS_MAX      /* the simulator lowers the limit, so that helpers run more commands */
#define CALL_STEPS_MAX 8192 /* members that a worker looks at for one request: about 1 ms */
#endif
#define CALL_METER_STEPS ((int64_t)CALL_STEPS_MAX * METER_MEMBER_STEPS)
#define CALL_UNDEFERRED_US_MAX 5000 /* CALL_STEPS_MAX on a slow machine */
#define CALL_STEP_BYTES (METER_MEMBER_STEPS * METER_STEP_BYTES)

static inline struct call *call_of_meter(struct meter *meter)
{
    return (struct call *)(void *)((char *)meter - offsetof(struct call, meter));
}
/* The check of a meter on a worker. For helpers, see core/headroom.h. */
bool call_check(struct meter *meter, enum meter_need need, uint64_t bytes);
/* For code that spends steps as it goes. Its handler must not have changed anything, and must
 * return at once if the meter stops it. */
static inline struct meter *call_meter(struct call *call)
{
    if (TORC_UNLIKELY(call->meter.check == NULL)) {
        call->meter = (struct meter){CALL_METER_STEPS, call_check};
    }
    return &call->meter;
}
/* True for a client's single read. The meter may stop it anywhere, also as its reply grows. */
bool call_is_read(const struct call *call);
/* For the functions below, once they have subtracted the steps. */
bool call_must_stop(struct call *call, enum meter_need need, uint64_t bytes, bool is_long);

/*
 * Announces work, before the handler changes anything. Each of the `steps` is one member to look
 * at. True: the handler must return at once, and what it has replied is dropped. On a worker that
 * means that the request would keep others waiting, and a helper executes it again. On a helper the
 * request fails.
 *
 * The steps of a read add up, and so do those of all commands in a transaction or a script.
 */
static inline bool call_defer(struct call *call, uint64_t steps)
{
    const bool is_long = steps > CALL_STEPS_MAX;
    call->meter.steps_left -= is_long ? CALL_METER_STEPS + 1 : (int64_t)steps * METER_MEMBER_STEPS;
    return TORC_UNLIKELY(is_long || call->meter.steps_left < 0) &&
           call_must_stop(call, METER_STEPS, 0, is_long);
}
static inline bool call_defer_bytes(struct call *call, uint64_t bytes)
{
    return call_defer(call, bytes / CALL_STEP_BYTES);
}
/* As call_defer, for working memory: a result that the handler computes, or a table to compute it
 * in. Past its allowance the request fails. */
bool call_defer_memory(struct call *call, uint64_t bytes);
/* The usual case of call_defer_copy: true if the copy needs no check. */
static inline bool call_copies_freely(struct call *call, uint64_t bytes)
{
    call->meter.steps_left -= (int64_t)(bytes / METER_STEP_BYTES);
    return TORC_LIKELY(call->meter.steps_left >= 0 && !call->under_pressure);
}
/*
 * As call_defer, for stored data that the handler is about to copy into the reply or into another
 * key. Keys are evicted to make room for it. Only a helper can wait for that, so when memory is
 * short, even small replies go to a helper.
 *
 * If it sets call->is_sizing, a handler that has more to copy goes on to announce all of it. So a
 * reply that can never fit is refused before a key is evicted.
 */
static inline bool call_defer_copy(struct call *call, uint64_t bytes)
{
    return !call_copies_freely(call, bytes) &&
           call_must_stop(call, METER_COPY, bytes, bytes / CALL_STEP_BYTES > CALL_STEPS_MAX);
}

/* True if the next effect need not copy this argument. */
bool call_may_refer_to(const struct call *call, struct bytes argument);

/* Replies shared by many commands. */
void call_reply_syntax_error(struct call *call); /* ERR syntax error */
void call_reply_wrong_type(struct call *call);   /* WRONGTYPE ... */
void call_reply_not_integer(struct call *call);  /* ERR value is not an integer or out of range */
void call_reply_no_memory(struct call *call);    /* OOM ... */
/* Replies with a text for people, and frees it. */
void call_reply_text(struct call *call, struct buf *text);
#define NO_MEMORY_ERROR "OOM command not allowed when used memory > 'maxmemory'."
#define EXEC_ABORTED "EXECABORT Transaction discarded because of: " /* a prefix */
#define CALL_READONLY_ERROR "READONLY You can't write against a read only replica."
#define CALL_NOT_JOINED "CLUSTERDOWN the node has not joined a cluster yet"

/* True if argument `index` is this word, in any case. `word` is in lower case. */
bool call_argument_is(const struct call *call, size_t index, const char *word);
/* Parses argument `index`; on failure replies "ERR value is not an integer or out of range". */
bool call_argument_int64(struct call *call, size_t index, int64_t *out) TORC_MUST_USE;

#endif
