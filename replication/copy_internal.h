/*
 * Functions that the files of a copy share. Only replication/copy*.c may include this header.
 */
#ifndef TORC_REPLICATION_COPY_INTERNAL_H
#define TORC_REPLICATION_COPY_INTERNAL_H

#include "replication/copy.h"
#include "replication/copy_transaction.h"
#include "replication/key_index.h"

/* A transaction that executes in a slot. */
struct hold {
    struct transaction_name name;
    struct transaction_age age;
    uint64_t number;
    uint64_t clock;     /* see copy_set_hold_clock; 0 = none yet */
    bool fixed;         /* see copy_fix_hold */
    bool follows;       /* see struct lock_request */
    bool is_repeated;   /* the transaction has had another clock before */
    bool was_read;      /* a read has passed at this clock */
    bool was_overtaken; /* see copy_was_overtaken */
    bool bars_reads;    /* they could overtake it for ever */
    size_t key_count;
    struct buf keys;        /* that it may have changed; bytes32 each */
    struct key_index index; /* of those */
    struct buf effects;
};

static inline bool copy_has_hold(const struct copy *copy, const struct transaction_name *name)
{
    return copy->hold != NULL && transaction_name_equal(&copy->hold->name, name);
}
/* `number` 0 = any. */
bool copy_has_share(const struct copy *copy, const struct transaction_name *name, uint64_t number);
/* The copy is no longer a primary's, or must be as its members: undoes what the transaction that
 * executes here has done, and frees hold, shares and queue. The stage is the caller's to set. */
void copy_drop_locks(struct copy *copy, const struct copy_host *host);
/* The same in two parts, when the data is gone or stays as it is. */
void copy_free_hold(struct copy *copy);
void copy_free_claims(struct copy *copy);
/* The transactions that share the slot will find that they have lost it. */
void copy_drop_shares(struct copy *copy, const struct copy_host *host);
/* The transaction that holds its home slot is decided: those that wait there follow it. */
void copy_pass_age_on(struct copy *copy);
/* After a transaction has left the slot. */
void copy_open_again(struct copy *copy);
/* COPY_HELD if a transaction has the slot, else COPY_SERVING. */
uint8_t copy_serving_stage(const struct copy *copy);

/* Notes the outcome of a write; creates *outcomes if it is NULL. Without memory it stops the
 * process: a write that is asked for again would be made twice. */
void copy_note_outcome(struct outcomes **outcomes, const struct write_name *write_name,
                       struct bytes reply);

/* NULL = it is none. */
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

/* Primary: true if that member's copy may be made readable. */
static inline bool copy_may_let_read(const struct copy *copy, const struct copy_member *member)
{
    return copy->reads == READS_ANYWHERE && copy->lets_read && member->owner &&
           member->stage == MEMBER_ATTACHED;
}
/* Follower: true if the operation, which is from the source, makes the copy readable. What was said
 * under an older view does not count: another node may have led the slot since. */
static inline bool copy_is_allowed_by(const struct copy *copy, const struct op *op)
{
    const uint64_t said_under = op->kind == OP_EFFECT ? op->epoch : op->view_epoch;
    return (op->flags & (OP_FLAG_READABLE | OP_FLAG_MISSED)) == OP_FLAG_READABLE &&
           said_under >= copy->epoch && copy->source == copy->leader && copy->owner &&
           copy->confirmed;
}
/* Receives an OP_READS. */
void copy_receive_reads(struct copy *copy, const struct op *op, uint16_t sender,
                        uint64_t generation);
/* Before a view drops the member: makes it a former owner, if it may have been readable. */
void copy_end_reads(struct copy *copy, const struct copy_host *host, struct copy_member *member);
/* Forgets the former owners that have acknowledged. */
void copy_step_formers(struct copy *copy, const struct copy_host *host);
void copy_free_formers(struct copy *copy);

/* A new primary has all that it will get: it goes on to attach its members. */
void copy_begin_joining(struct copy *copy, const struct copy_host *host);

/* Adds the effect to the history, which the copy must have. */
void copy_record(const struct copy *copy, const struct op *op);
/* For a copy that has got its standing by other means than an effect. */
void copy_restart_history(const struct copy *copy);
void copy_end_history(struct copy *copy);
/* Asks a member whether it can catch up. False: it needs a refill, and nothing was sent. */
bool copy_offer_catch_up(const struct copy_host *host, const struct copy *copy,
                         struct copy_member *member);
/* Sends about `budget` bytes of the history. True: the member was sent all. It is MEMBER_WANTED
 * again if the history no longer has what it needs. */
bool copy_send_missed(const struct copy_host *host, const struct copy *copy,
                      struct copy_member *member, size_t budget);
/* Receives an OP_CATCH_UP from a sender that may refill this copy. */
enum copy_verdict copy_receive_offer(struct copy *copy, const struct copy_host *host,
                                     const struct op *op, uint16_t sender, uint64_t generation);

/* The node's counter (cut.h). While that is 0, the epoch: older releases expect it there. */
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
/* Takes the next effect, which the data has already: see copy_sink.h. `made_here` says what it has
 * changed; NULL: it was received. */
void copy_sink(struct copy *copy, const struct copy_host *host, const struct op *op,
               const struct effects *made_here);
/* The members' reader. One that is being refilled gets the changed keys, the others get `op`. */
void copy_feed_members(struct copy *copy, const struct copy_host *host, const struct op *op,
                       const struct effects *effects);
/* Notes the outcome of a named write here, and appends it to the payload for the readers. */
void copy_add_outcome(struct copy *copy, struct op *op, struct buf *payload,
                      const struct write_name *write_name, struct bytes reply);
/* Without memory it stops the process. */
void copy_encode_outcome(struct buf *out, const struct write_name *write_name, struct bytes reply);
/* Sends what the copy keeps about transactions, at the end of a refill. */
void copy_refill_steps(const struct copy *copy, const struct copy_host *host,
                       struct copy_member *member);
/* The same for all operations. */
void copy_append(const struct copy_host *host, const struct copy *copy, struct copy_member *member,
                 struct op op);
/* A step of a transaction, as a member receives it. */
struct copy_step {
    uint8_t kind; /* enum op_step; 0 = none */
    struct transaction_name name;
    struct prepared_effects prepared;
    struct decided decided;
};
/* Reads the step with which the payload of an effect begins. *payload becomes the rest, with the
 * effects that are to be applied now. Changes nothing. False: it is malformed. */
bool copy_read_step(const struct copy *copy, const struct copy_host *host, struct bytes *payload,
                    struct copy_step *step);
/* Notes what the step says, once its effects are applied. */
void copy_take_step(struct transactions **transactions, const struct copy_step *step);
/* Receives an OP_REFILL_STEP. */
enum copy_verdict copy_receive_refill_step(struct copy *copy, struct bytes payload);

/* The steps of a refill, for a member or a checkpoint. copy_refill ends it when all is sent. */
void copy_begin_refill(const struct copy_host *host, const struct copy *copy,
                       struct copy_member *member);
void copy_refill(const struct copy_host *host, const struct copy *copy, struct copy_member *member,
                 size_t budget);
void copy_send_changed(const struct copy_host *host, const struct copy *copy,
                       struct copy_member *member, const struct effects *effects);
/* Before an effect is appended for the member. `effects` NULL = it may change any key. */
void copy_note_unfinished(const struct copy_host *host, struct copy_member *member,
                          const struct effects *effects);

/* The steps of receiving, from a stream or from files. */
enum copy_verdict copy_receive_effect(struct copy *copy, const struct copy_host *host,
                                      const struct op *op);
/* What comes between the beginning and the end of a refill. */
enum copy_verdict copy_receive_contents(struct copy *copy, const struct copy_host *host,
                                        const struct op *op);
/* What a refill has brought replaces the data. `end` has its standing. */
void copy_take_incoming(struct copy *copy, const struct copy_host *host, const struct op *end);

/* The disk's reader. `made_here` as for copy_sink. */
void copy_log_effect(const struct copy *copy, const struct copy_host *host, const struct op *op,
                     const struct effects *made_here);
/* A follower has applied these effects; a checkpoint may need their keys again. */
void copy_log_applied(const struct copy *copy, const struct copy_host *host, struct bytes effects);
/* Any other operation. These do nothing unless the copy is logged. */
void copy_log(const struct copy *copy, const struct copy_host *host, struct op op,
              bool is_checkpoint);
/* An OP_REFILL_END with the copy's standing. */
void copy_log_standing(const struct copy *copy, const struct copy_host *host, uint8_t flags);
/* Before the copy is given up. */
void copy_log_gone(struct copy *copy, const struct copy_host *host);
/* The part of copy_install that concerns the disk. 0 or TORC_ENOMEM. */
int copy_install_disk(struct copy *copy, const struct copy_host *host,
                      const struct view *view) TORC_MUST_USE;

/* Does the part of copy_receive that handles an OP_CHECK. */
enum copy_verdict copy_receive_check(const struct copy *copy, const struct copy_host *host,
                                     const struct op *op, uint16_t sender, uint64_t generation);

#endif
