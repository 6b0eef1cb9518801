/*
 * Functions that the files of a copy share. Only replication/copy*.c may include this header.
 */
#ifndef TORC_REPLICATION_COPY_INTERNAL_H
#define TORC_REPLICATION_COPY_INTERNAL_H

#include "replication/copy.h"
#include "replication/copy_transaction.h"
#include "replication/key_index.h"

/* The exclusive lock on a slot, and what its transaction has done there. */
struct hold {
    struct transaction_name name;
    struct transaction_age age;
    uint64_t number;
    uint64_t clock;     /* see copy_set_hold_clock; 0 = none yet */
    bool fixed;         /* see copy_fix_hold */
    bool follows;       /* see struct lock_request */
    bool is_repeated;   /* the transaction has executed here before, at another clock */
    bool was_read;      /* another client has read the slot since `clock` was set */
    bool was_overtaken; /* see copy_was_overtaken */
    bool bars_reads;    /* block all reads, which could otherwise force repeats for ever */
    bool is_undone;     /* see copy_note_early_undo */
    size_t key_count;
    struct buf keys;        /* the keys that the transaction may have changed; bytes32 each */
    struct key_index index; /* of `keys` */
    struct buf effects;
    struct bytes value; /* borrowed, and missing from `effects`: see copy_note_effects */
    size_t value_at;    /* the offset in `effects` at which `value` belongs */
};

static inline bool copy_has_hold(const struct copy *copy, const struct transaction_name *name)
{
    return copy->hold != NULL && transaction_name_equal(&copy->hold->name, name);
}
/* True if the transaction has the shared lock with this number; `number` 0 matches any. */
bool copy_has_share(const struct copy *copy, const struct transaction_name *name, uint64_t number);
/* Undoes the uncommitted changes, and frees all transaction locks and the queue. For a copy that
 * stops being the primary, or must equal its members again. The caller sets the stage. */
void copy_drop_locks(struct copy *copy, const struct copy_host *host);
/* These free the exclusive lock, and the shared locks and queue, without undoing anything. */
void copy_free_hold(struct copy *copy);
void copy_free_claims(struct copy *copy);
/* Revokes the shared locks. Their transactions find out at their next request. */
void copy_drop_shares(struct copy *copy);
/* The bytes that the shared locks and the queue take. */
size_t copy_claims_memory(const struct copy *copy);
/* After a decision in the home slot: the queued transactions inherit the decided one's age. */
void copy_pass_age_on(struct copy *copy);
/* Updates the stage after a transaction has left the slot. */
void copy_open_again(struct copy *copy);
/* COPY_HELD if a transaction has locked the slot, else COPY_SERVING. */
uint8_t copy_serving_stage(const struct copy *copy);

/* Records the outcome of a write; creates *outcomes if it is NULL. Without memory it stops the
 * process, because a retried write would be applied twice. */
void copy_note_outcome(struct outcomes **outcomes, const struct copy_host *host,
                       const struct request_id *request_id, struct bytes reply);

/* NULL if the peer is not a member. */
struct copy_member *copy_find_member(const struct copy *copy, uint16_t peer);
void copy_free_members(struct copy *copy);
/* True while copy_send_whole has more to send. */
static inline bool copy_sends_whole(const struct copy *copy)
{
    return copy->member_count > 0 && copy->role != COPY_PRIMARY;
}
/* The copy takes no more effects from its source. */
static inline void copy_detach(struct copy *copy)
{
    copy->attached = false;
    copy->confirmed = false;
    copy->readable = false;
    copy->catching_up = false;
}
/* Leaves the copy empty, and not complete. */
void copy_forget_data(struct copy *copy, const struct copy_host *host);

/* Primary: true if the member may be allowed to serve reads. */
static inline bool copy_may_let_read(const struct copy *copy, const struct copy_member *member)
{
    return copy->reads == READS_ANYWHERE && copy->lets_read && member->owner &&
           member->stage == MEMBER_ATTACHED;
}
/* Follower: true if this operation from the source allows the copy to serve reads. A permission
 * from an older view does not count, because another node may have been the primary since. */
static inline bool copy_is_allowed_by(const struct copy *copy, const struct op *op)
{
    const uint64_t said_under = op->kind == OP_EFFECT ? op->epoch : op->view_epoch;
    return (op->flags & (OP_FLAG_READABLE | OP_FLAG_MISSED)) == OP_FLAG_READABLE &&
           said_under >= copy->epoch && copy->source == copy->primary && copy->owner &&
           copy->confirmed;
}
/* Receives an OP_READS. */
void copy_receive_reads(struct copy *copy, const struct op *op, uint16_t sender,
                        uint64_t generation);
/* Tells a member that may be serving reads to stop, and makes replies wait until it acknowledges.
 * Call it before a view drops the member. */
void copy_end_reads(struct copy *copy, const struct copy_host *host, struct copy_member *member);
/* Forgets the former owners that have acknowledged. */
void copy_step_formers(struct copy *copy, const struct copy_host *host);
void copy_free_formers(struct copy *copy);

/* A new primary has all the data that it will get, and goes on to attach its members. */
void copy_begin_joining(struct copy *copy, const struct copy_host *host);

/* Adds the effect to the history, which the copy must have. */
void copy_record(const struct copy *copy, const struct op *op);
/* Empties the history. For a copy whose position has changed by other means than an effect. */
void copy_restart_history(const struct copy *copy);
void copy_end_history(struct copy *copy);
/* Asks a member whether it can catch up. False: it needs a refill, and nothing was sent. */
bool copy_offer_catch_up(const struct copy_host *host, const struct copy *copy,
                         struct copy_member *member);
/* Sends about `budget` bytes of the history. True: the member was sent everything. The member
 * returns to MEMBER_WANTED if the history has dropped effects that it needs. */
bool copy_send_missed(const struct copy_host *host, const struct copy *copy,
                      struct copy_member *member, size_t budget);
/* Receives an OP_CATCH_UP from a sender that may refill this copy. */
enum copy_verdict copy_receive_offer(struct copy *copy, const struct copy_host *host,
                                     const struct op *op, uint16_t sender, uint64_t generation);

/* Asks a member in MEMBER_WANTED what keys it has, if that is due. True until it has answered. */
bool copy_ask_for_old_copy(const struct copy_host *host, const struct copy *copy,
                           struct copy_member *member);
/* True if an offer or a question of a compared refill has no answer yet. */
bool copy_awaits_answer(const struct copy_member *member);
/* In place of a refill's scan: sends, and asks about, some `budget` bytes of keys. */
void copy_compare_more(const struct copy_host *host, const struct copy *copy,
                       struct copy_member *member, size_t budget);
/* These receive an OP_REFILL_OFFER, and an OP_REFILL_COMPARE of the refill under way. */
enum copy_verdict copy_receive_refill_offer(const struct copy *copy, const struct copy_host *host,
                                            const struct op *op);
enum copy_verdict copy_receive_cells(const struct copy *copy, const struct copy_host *host,
                                     const struct op *op);

/* The node's cut counter (cut.h), but at least the epoch: an effect's `view_epoch` is never below
 * the epoch of its view. */
static inline uint64_t copy_count(const struct copy *copy, const struct copy_host *host)
{
    const uint64_t count = host->cuts == NULL ? 0 : cuts_now(host->cuts);
    return count > copy->epoch ? count : copy->epoch;
}

/* Makes *op the next effect of this primary. */
static inline void copy_number(const struct copy *copy, const struct copy_host *host, struct op *op)
{
    op->view_epoch = copy_count(copy, host);
    op->kind = OP_EFFECT;
    op->epoch = copy->epoch;
    op->sequence = copy->sequence + 1;
}
/* Passes on the next effect, which has been applied already: see copy_sink.h. `made_here` describes
 * the change; it is NULL for an effect that was received. */
void copy_sink(struct copy *copy, const struct copy_host *host, const struct op *op,
               const struct effects *made_here);
/* Sends an effect to the members. A member that is being refilled gets the changed keys instead. */
void copy_feed_members(struct copy *copy, const struct copy_host *host, const struct op *op,
                       const struct effects *effects);
/* Records the outcome of an idempotent write, and appends it to `payload` if the effect has
 * readers. */
void copy_add_outcome(struct copy *copy, const struct copy_host *host, struct op *op,
                      struct buf *payload, const struct request_id *request_id, struct bytes reply);
/* Without memory it stops the process. */
void copy_encode_outcome(struct buf *out, const struct request_id *request_id, struct bytes reply);
/* Sends the copy's prepared and decided transactions, at the end of a refill. */
void copy_refill_steps(const struct copy *copy, const struct copy_host *host,
                       struct copy_member *member);
/* Appends any operation to the member's stream, and updates the member's position. For `member`
 * NULL, see copy_send_ranges. */
void copy_append(const struct copy_host *host, const struct copy *copy, struct copy_member *member,
                 struct op op);
/* A step of a transaction, as a member receives it. */
struct copy_step {
    uint8_t kind; /* enum op_step; 0 = none */
    struct transaction_name name;
    struct prepared_effects prepared;
    struct decided decided;
};
/* Reads the transaction step at the front of an effect's payload, without changing the copy.
 * *payload becomes the rest, with the effects to apply now. False: the step is malformed. */
bool copy_read_step(const struct copy *copy, struct bytes *payload, struct copy_step *step);
/* Records the step in *transactions. Call it after the step's effects are applied. */
void copy_take_step(struct transactions **transactions, const struct copy_step *step);
/* Receives an OP_REFILL_STEP. */
enum copy_verdict copy_receive_refill_step(struct copy *copy, struct bytes payload);

/* The parts of a refill, for a member or a checkpoint. copy_refill also sends the end. */
void copy_begin_refill(const struct copy_host *host, const struct copy *copy,
                       struct copy_member *member);
void copy_refill(const struct copy_host *host, const struct copy *copy, struct copy_member *member,
                 size_t budget);
/* Sends the keys of the ranges. `member` NULL: logs them as a part of the refill that this copy
 * receives. False: their values are not at hand yet, and nothing was sent. */
bool copy_send_ranges(const struct copy_host *host, const struct copy *copy,
                      struct copy_member *member, const struct place_range *ranges, size_t count);
/* Frees what the member has for its refill. */
void copy_free_refill(struct copy_member *member);
void copy_send_changed(const struct copy_host *host, const struct copy *copy,
                       struct copy_member *member, const struct effects *effects);
/* Marks the effect's keys as unacknowledged, before the effect is appended for the member.
 * `effects` NULL = any key may have changed. */
void copy_note_unfinished(const struct copy_host *host, struct copy_member *member,
                          const struct effects *effects);

/* The parts of receiving, from a stream or from files. */
enum copy_verdict copy_receive_effect(struct copy *copy, const struct copy_host *host,
                                      const struct op *op);
/* Receives an operation between the beginning and the end of a refill. */
enum copy_verdict copy_receive_contents(struct copy *copy, const struct copy_host *host,
                                        const struct op *op);
/* Replaces the data with what the refill has brought. `end` carries the new position. */
void copy_take_incoming(struct copy *copy, const struct copy_host *host, const struct op *end);

/* Writes an effect to the disk's log. `made_here` is as for copy_sink. */
void copy_log_effect(const struct copy *copy, const struct copy_host *host, const struct op *op,
                     const struct effects *made_here);
/* A follower has applied these effects; a checkpoint may need their keys again. */
void copy_log_applied(const struct copy *copy, const struct copy_host *host, struct bytes effects);
/* Logs an operation that is not an effect. The copy_log functions do nothing unless `is_logged`. */
void copy_log(const struct copy *copy, const struct copy_host *host, struct op op,
              bool is_checkpoint);
/* Logs an OP_REFILL_END with the copy's position. */
void copy_log_position(const struct copy *copy, const struct copy_host *host, uint8_t flags);
/* Logs that the copy is about to be dropped. */
void copy_log_gone(struct copy *copy, const struct copy_host *host);
/* The part of copy_install that concerns the disk. 0 or TORC_ENOMEM. */
int copy_install_disk(struct copy *copy, const struct copy_host *host,
                      const struct view *view) TORC_MUST_USE;

/* Does the part of copy_receive that handles an OP_CHECK. */
enum copy_verdict copy_receive_check(const struct copy *copy, const struct copy_host *host,
                                     const struct op *op, uint16_t sender, uint64_t generation);

#endif
