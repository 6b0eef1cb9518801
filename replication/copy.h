/*
 * One node's copy of one slot: its role, how far its data goes, which node it listens to, and, on a
 * primary, the members it feeds. Primary-backup after PacificA (Lin et al. 2008). Pure: it reaches
 * the data and the streams through callbacks (struct copy_host). The caller holds the slot's lock.
 *
 *   primary    ASKING ─► (FETCHING) ─► JOINING ─► SERVING ─► (acting)
 *                                                 HELD: transactions have locked it
 *              acting: the view gives the slot to another node, which has not asked for it yet
 *     member   WANTED ─► REFILLING ─► FOLLOWING ─► ATTACHED        an owner, or a learner
 *                        CATCHING_UP instead, if its copy is only behind: see copy_catch_up.h
 *   follower   listens to its source
 *              attached: it gets every effect, in order
 *              confirmed: the source waits for its acknowledgements
 *
 * Invariant: every owner that the view has as up holds every acknowledged write. So a primary
 * serves only while all owners are attached, and a reply waits for every attached member. A learner
 * is not waited for until it has caught up, because it may be out of reach. It calls itself ready
 * only when the primary has confirmed, under the present view, that it is waited for. Only then can
 * a view make it an owner.
 */
#ifndef TORC_REPLICATION_COPY_H
#define TORC_REPLICATION_COPY_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"
#include "replication/cut.h"
#include "replication/op.h"
#include "replication/outcomes.h"
#include "replication/pieces.h"
#include "replication/transactions.h"
#include "replication/unfinished.h"
#include "ring/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COPY_PEER_NONE UINT16_MAX
#define COPY_MEMBERS_MAX (COPIES_MAX + VIEW_LEARNERS_MAX)

struct replica_stream; /* the ordered stream towards one node; defined by the caller */
struct copy;
struct effect_history;

/* How far a copy goes. Copies of equal standing have equal data. */
struct standing {
    bool complete;         /* the copy is whole */
    uint64_t effect_epoch; /* under which the last effect was made */
    uint64_t sequence;     /* of the last effect */
};
/* < 0 if `a` goes less far than `b`, 0 if equal, > 0 if further. A complete copy goes further than
 * any that is not. */
int standing_compare(const struct standing *a, const struct standing *b);

enum copy_role {
    COPY_NONE, /* the slot is not on this node. It keeps its data until the new owners have it */
    COPY_PRIMARY,
    COPY_FOLLOWER, /* an owner or a learner; or the slot waits for a primary */
};

enum copy_stage { /* of a primary */
                  COPY_IDLE,
                  COPY_ASKING,   /* asks the others how far their copies go, and to stop serving */
                  COPY_FETCHING, /* another copy goes further, and is being sent here */
                  COPY_JOINING,  /* attaches the owners */
                  COPY_SERVING,
                  COPY_HELD, /* as COPY_SERVING, but transactions have locked it: see copy_lock.h */
};

enum member_stage {
    MEMBER_WANTED,      /* to be attached; nothing was sent yet */
    MEMBER_REFILLING,   /* is being sent the keys of the slot */
    MEMBER_CATCHING_UP, /* is being sent the effects that it has missed */
    MEMBER_FOLLOWING,   /* gets every effect; has not acknowledged the end of its refill */
    MEMBER_ATTACHED,    /* replies wait for it */
};

struct copy_member {
    struct replica_stream *stream; /* NULL = none yet */
    uint64_t position;             /* in the stream: end of the last operation sent */
    struct unfinished unfinished;  /* from MEMBER_FOLLOWING on */
    uint64_t attached_at;          /* in the stream: end of what attached it, or of what `asks` */
    uint64_t cursor; /* where its refill continues; or the next sequence that it has missed, 0 = not
                        known */
    struct pieces *pieces; /* its refill's large keys; owned; NULL = none */
    uint16_t peer;
    uint8_t stage;    /* enum member_stage */
    bool owner;       /* the slot is not served without it. It is an owner by the view; or it was
                         attached and lost its place, and a view that relies on it may be under way */
    bool target;      /* the slot is to move to it */
    bool syncing;     /* by the view */
    bool equal;       /* its copy equals ours: it needs no refill */
    bool no_memory;   /* its refill must not begin now; the caller of copy_step says so */
    bool asks;        /* we wait to hear whether it can catch up, or has the memory for a refill */
    bool refused;     /* it had no memory; it is asked again after a copy_step without budget */
    bool scanned;     /* its refill has sent every key, except for some of the large ones */
    bool declined;    /* it cannot catch up */
    uint8_t offers;   /* to catch up, since it has last followed */
    bool was_allowed; /* to answer reads, since the last effect and the last view */
};

enum reads_stage {                 /* of a primary: see copy_reads.h */
                   READS_HERE,     /* no replica may answer any */
                   READS_ANYWHERE, /* a replica has asked for that */
                   READS_ENDING,   /* the replicas were told to stop, as former owners are */
};

/* A replica that was told to answer no more reads, and may not know yet: see copy_reads.h. */
struct former_owner {
    struct replica_stream *stream;
    uint64_t position; /* replies wait for it */
};

struct copy {
    uint8_t role;   /* enum copy_role */
    uint8_t stage;  /* enum copy_stage */
    bool complete;  /* the data has every effect up to `sequence` */
    bool receiving; /* a refill has begun and not ended; the data from before it stays until then */
    bool attached;  /* follower: it gets every effect from its source */
    bool confirmed; /* follower: and the source waits for its acknowledgements */
    bool needed;    /* follower: until it is confirmed, the node has not carried the view out */
    bool owner;     /* follower: the node is an owner by the view */
    bool may_serve; /* the node is up by the view */
    bool holds;     /* primary: ours is one of the copies that count; else our data is void */
    bool counts;    /* a view may rely on this copy, now or soon: see is_relied_on */
    bool movable;   /* primary: the slot is to move, and its new owners can be reached; changes only
                       in copy_install */
    bool acting;    /* primary: the view gives the slot to another node; served here until that one
                       asks */
    bool stays;     /* acting: the node follows the slot afterwards, and keeps the copy */
    bool leaves;    /* the ring change under way will take the slot from this node */
    bool untouched; /* the last view changed nothing about this slot */
    uint8_t member_count;
    uint8_t former_count;
    bool has_history; /* `history` is not NULL; a write reads it together with member_count */
    bool is_logged; /* the cluster has persistence, so the disk gets its effects: see copy_disk.h */
    bool is_loading;    /* from files */
    bool readable;      /* follower: it may answer reads, given a lease: see copy_reads.h */
    bool lets_read;     /* primary: its replicas may be made readable */
    bool owner_is_away; /* a node that is to have the slot is not up, and may have kept its copy */
    bool catching_up;   /* it has accepted its source's offer, and takes the missed effects */
    uint8_t reads;      /* enum reads_stage */
    uint16_t leader;    /* peer that leads by the view; COPY_PEER_NONE = this node, or none */
    uint16_t source;    /* peer whose operations may change this copy */
    uint16_t index;     /* of the slot; constant */
    uint16_t level;     /* of the view: what every member reads; see ring/feature_level.h */
    bool is_from_files; /* with `restored_epoch`: a recovery could load it again */
    struct copy_member *members;    /* owned; a follower has one in copy_send_whole */
    uint64_t sequence;              /* of the last effect */
    uint64_t effect_epoch;          /* of the last effect */
    uint64_t epoch;                 /* of the view that gave the role */
    struct copy_member *disk;       /* if replies wait for it; owned; NULL = they do not */
    struct copy_member *checkpoint; /* while the copy is being written; owned; or NULL */
    struct outcomes *outcomes;      /* of named writes; owned; NULL = none */

    /* What every write needs ends here: see struct slot. */
    struct effect_history *history;    /* ends at `sequence`; owned; NULL = none */
    struct transactions *transactions; /* over several slots; owned; NULL = none */
    struct hold *hold;     /* primary: the transaction that executes here; owned; NULL = none */
    uint64_t generation;   /* of the stream that attached or refills this copy */
    uint64_t acted;        /* COPY_FETCHING: as in struct copy_answers */
    uint64_t none_since;   /* COPY_NONE: the epoch since which the slot is not on this node */
    uint64_t refills_from; /* refills under older views are void: the epoch of the last view that
                              voided this node's attachments, or began the reign of the leader */
    struct former_owner *formers; /* primary; owned */
    struct outcomes *incoming;    /* the same, of the refill under way */
    struct transactions *incoming_transactions;
    struct claims *claims;   /* primary: those that share it or wait; owned; NULL = none */
    uint64_t last_hold;      /* the number of the last hold or share */
    uint64_t restored_epoch; /* in which it began to load; 0 = it has not, or the slot was served
                                since. Such a copy counts, whatever the view says of its node */
};

/* What a replica has said about the operations in a range of positions. */
enum member_acks { MEMBER_ACKS_PENDING, MEMBER_ACKS_DONE, MEMBER_ACKS_SKIPPED };

/* One key of the slot, as a refill sends it. `dump.data` is NULL if the key does not exist, or if
 * it is so large that it must be sent in pieces (`big`). */
struct copy_key {
    struct bytes key;
    uint16_t database;
    uint64_t expire_at_ms;
    struct bytes dump; /* the whole value, or a piece of it */
    bool big;
};
typedef void copy_key_visitor(void *context, const struct copy_key *key);

/* What a primary does with an effect on a key when the receiver has only the beginning of its
 * value. */
enum piece_verdict {
    PIECE_TELL,  /* send the effect: the receiver applies it to its part */
    PIECE_SKIP,  /* send nothing: what the effect changed is still to be sent */
    PIECE_BEGIN, /* send the key again from the beginning */
};

enum apply_result {
    APPLY_DONE,
    APPLY_REFUSED, /* the effect is malformed, or the host will hand it in again */
    APPLY_FAILED,  /* a command has failed that the sender could execute: the data differ */
};

/* The callbacks through which a copy reaches its data and its streams. Each gets `context`. */
struct copy_host {
    void *context;
    /* Returns the stream towards that peer which carries this slot; NULL if there is none, or it is
     * about to end. */
    struct replica_stream *(*stream_to)(void *context, uint16_t peer, uint16_t slot);
    bool (*stream_ended)(void *context, struct replica_stream *stream);
    /* True if the stream has room for operations that no reply waits for. */
    bool (*stream_has_room)(void *context, struct replica_stream *stream);
    /* Appends an operation and sets *position to its end. It cannot fail: without memory it stops
     * the process, because the copies would differ. */
    void (*stream_append)(void *context, struct replica_stream *stream, const struct op *op,
                          uint64_t *position);
    /* The position up to which the replica has acknowledged or skipped everything. */
    uint64_t (*stream_acked)(const struct replica_stream *stream);
    /* Says whether the operations that end in [first, last] were acknowledged. */
    enum member_acks (*stream_acks)(void *context, struct replica_stream *stream, uint64_t first,
                                    uint64_t last);

    /* Deletes all keys of the slot. */
    void (*data_clear)(void *context, uint16_t slot);
    /* Applies the commands of an effect. */
    enum apply_result (*data_apply)(void *context, uint16_t slot, struct bytes effects);
    /* False: the host will hand this operation in again, on a thread that has time to copy so many
     * bytes. The function may be NULL. */
    bool (*may_copy)(void *context, size_t size);
    /* From now on changes can be undone, until data_journal_end. False: there is no memory. */
    bool (*data_journal_begin)(void *context, uint16_t slot);
    void (*data_journal_end)(void *context, uint16_t slot, bool undo);
    /* Visits one key as it is now. With DATABASE_ANY: in each database. */
    void (*data_key)(void *context, uint16_t slot, uint16_t database, struct bytes key,
                     copy_key_visitor *visit, void *visitor_context);
    /* Visits keys of about `budget` bytes in all, from the cursor on. Returns the cursor for the
     * next call, 0 = the end. It visits every key that is there from the first call to the last. */
    uint64_t (*data_scan)(void *context, uint16_t slot, uint64_t cursor, size_t budget,
                          copy_key_visitor *visit, void *visitor_context);
    /* Visits the next piece of a key's value, of about `budget` bytes. Returns the cursor for the
     * next piece, 0 = that was the last. It does not visit a key that is gone, or is no longer
     * large. */
    uint64_t (*data_piece)(void *context, uint16_t slot, const struct piece_key *item,
                           uint64_t cursor, size_t budget, copy_key_visitor *visit,
                           void *visitor_context);
    /* True if the effects are on this key and no other, and can be judged together. */
    bool (*effect_is_on)(void *context, struct bytes effects, struct bytes key);
    /* Decides about such an effect. *cursor is where the next piece of the key begins; it changes
     * when the effect puts something before it. */
    enum piece_verdict (*piece_effect)(void *context, uint16_t slot, struct bytes effects,
                                       uint64_t *cursor);
    /* Returns where a range of about `budget` bytes ends that begins at `from`. */
    struct op_place (*data_range_end)(void *context, uint16_t slot, struct op_place from,
                                      size_t budget);
    /* Sets count and digest of the range. If they differ between two copies, the copies differ. */
    void (*data_digest)(void *context, uint16_t slot, struct op_range *range);

    /* This copy has caught up, and needed no refill. The function may be NULL. */
    void (*caught_up)(void *context, uint16_t slot);
    /* The bytes that a receiver must reserve for a refill of the slot; 0 if that is too little to
     * ask. The function may be NULL: then incoming_reserve is never called. */
    uint64_t (*refill_size)(void *context, uint16_t slot);
    /* True if the member has answered COPY_NO_MEMORY or COPY_DECLINED to the question that it has
     * acknowledged. */
    bool (*refill_refused)(void *context, uint16_t slot, const struct copy_member *member);
    /* Reserves so many bytes until incoming_end or incoming_drop. False: they are not free. */
    bool (*incoming_reserve)(void *context, uint16_t slot, uint64_t size);

    /* The second copy, which a refill fills, and which replaces the first at incoming_end. */
    void (*incoming_begin)(void *context, uint16_t slot);
    /* Puts or deletes one key. False: it is malformed. The next one likewise. */
    bool (*incoming_key)(void *context, uint16_t slot, const struct copy_key *key);
    bool (*incoming_piece)(void *context, uint16_t slot, const struct copy_key *key, bool first);
    enum apply_result (*incoming_apply)(void *context, uint16_t slot, struct bytes effects);
    void (*incoming_end)(void *context, uint16_t slot);
    void (*incoming_drop)(void *context, uint16_t slot);

    /* These four may be NULL if no view has persistence. */
    const struct cuts *cuts;
    struct replica_stream *disk_stream; /* a sync is its acknowledgement */
    /* Offers an operation to the files. Returns its end in disk_stream. */
    uint64_t (*disk_add)(void *context, const struct op *op, bool is_checkpoint);
    /* Finds out which keys effects->text may have changed. They are borrowed until the next call.
     */
    void (*find_keys)(void *context, struct effects *effects);

    bool replies_first; /* --acks primary: then no replica may answer reads */

    /* Deliberate mistakes: the simulator proves that it finds each of them. */
    bool break_serve_before_joined; /* serves before the owners are attached */
    bool break_attach_early;        /* ends a refill one batch before it is done */
    bool break_wrong_cursor_side;   /* does not send again what changes during a refill */
    bool break_drop_counted;        /* makes room for a refill with a copy that counts */
    bool break_move_early;          /* moves a slot while its new owners are being refilled */
    bool break_old_epoch;           /* takes operations of deposed primaries */
    bool break_catch_up_diverged;   /* catches up although it has effects that the sender has not */
    bool break_catch_up_gap;        /* catches up although the history begins too late */
    bool break_apply_prepared;      /* members apply effects before they are decided */
    bool break_decide_unheld;       /* decides although the home slot had another primary since */
    bool break_vote_unheld;         /* votes although the hold was lost */
    bool break_open_prepared;       /* serves a slot that has voted, before the decision */
    bool break_keep_executed;       /* a deposed primary keeps what a transaction has changed */
    bool break_read_held;           /* lets reads see what a transaction has written */
    bool break_read_prepared;       /* lets reads miss what a transaction has prepared */
    bool break_read_uncommitted;    /* lets a replica read what another member may lack */
    bool break_forget_former;       /* does not wait for a former owner */
    bool break_keep_shares;         /* keeps shares although a transaction writes */
    bool break_wait_after_vote;     /* lets a transaction wait that nobody can take a slot from */
};

void copy_init(struct copy *copy, uint16_t index);
void copy_deinit(struct copy *copy);

/* ---- views ---- */

/* A view, as it is installed in each copy. */
struct copy_view {
    const struct view *view;
    int self;              /* this node in view->nodes; -1 = it is not there at this incarnation */
    const uint16_t *peers; /* the peer of each of view->nodes */
    bool demoted;          /* this node is not up in this view, and was not syncing both in it and
                              in the view just before: the others may have gone on without it, so
                              its attachments are void */
    const struct view *like; /* the view installed before, if view_is_like(like, view); else NULL */
};
/* Installs a newer view: gives the copy its role. 0, or TORC_ENOMEM (nothing changed). */
int copy_install(struct copy *copy, const struct copy_host *host,
                 const struct copy_view *installed) TORC_MUST_USE;

/* True if this node serves the slot. */
static inline bool copy_serves(const struct copy *copy)
{
    return copy->stage == COPY_SERVING;
}
/* The same, but transactions may have locked the slot. */
static inline bool copy_leads(const struct copy *copy)
{
    return copy->stage >= COPY_SERVING;
}
/* True if the copy has anything of a transaction over several slots. */
static inline bool copy_knows_transactions(const struct copy *copy)
{
    return copy->hold != NULL || copy->claims != NULL || copy->transactions != NULL;
}
static inline struct standing copy_standing(const struct copy *copy)
{
    return (struct standing){copy->complete, copy->effect_epoch, copy->sequence};
}
/* True if this node leads the slot and sends its keys to that peer. */
bool copy_has_member(const struct copy *copy, uint16_t peer);
/* True if the node has carried out the view for this slot. */
bool copy_is_ready(const struct copy *copy);
/* The new primary asks for the slot: an acting primary stops serving it, and takes the role that
 * the view gives it. True if it was acting. */
bool copy_yield(struct copy *copy);

/* ---- taking over: see takeover.h ---- */

/* What the other nodes have answered about a slot. */
struct copy_answers {
    struct standing best;   /* the highest among the other copies that count */
    uint16_t best_peer;     /* the peer that has it */
    struct standing least;  /* the lowest among the copies that count and are complete */
    struct standing source; /* of the peer that this copy follows; incomplete = no answer */
    uint64_t acted; /* the highest sequence that any node has under this view's epoch, from the old
                       primary; 0 = none */
    bool may_wait;  /* the copy may still wait for what is on its way from its source */
};
/* All nodes have answered: decides whether the copy fetches the slot, begins empty, or joins.
 * False: it waits for its source, or for files; ask again. */
bool copy_resolve(struct copy *copy, const struct copy_host *host,
                  const struct copy_answers *answers);
/* Notes that the member's copy equals ours as it is now, so that it needs no refill. */
void copy_note_equal(struct copy *copy, uint16_t peer);
/* Sends the copy, or the effects that are missing, to the peer, which is the slot's new primary and
 * has asked for it, as far as the stream has room. True: all is sent. Otherwise the next call goes
 * on. */
bool copy_send_whole(struct copy *copy, const struct copy_host *host, uint16_t peer);

/* ---- primary; its effects go through copy_sink.h ---- */

/* Forgets outcomes that nobody asks for any more: see outcomes_age. */
void copy_age(struct copy *copy);
/* True if the slot's members should be attached soon: because clients wait until it is served, or
 * because a refill is under way, during which each changed key is sent whole, or because a member
 * has to catch up before the history moves on. */
bool copy_is_urgent(const struct copy *copy);
/* Goes on attaching members, and sends about `budget` bytes to each. With budget 0 it begins no
 * refill and sends no keys. True while there is more to do. */
bool copy_step(struct copy *copy, const struct copy_host *host, size_t budget);
/* After copy_step: true if it can go on without sending keys, as soon as an acknowledgement or a
 * stream is there. */
bool copy_awaits(const struct copy *copy);
/* Returns the one peer that keys have to be sent to; COPY_PEER_NONE = none, or several. */
uint16_t copy_lacking(const struct copy *copy);
/* True if the slot is to move and may move now: its new owners are attached and have acknowledged
 * that. */
bool copy_can_move(const struct copy *copy, const struct copy_host *host);

/* How far a primary has come in comparing a slot with its members: see copy_check. */
struct copy_check {
    uint64_t run;          /* the number of the comparison */
    struct op_place place; /* where the next range begins */
    uint64_t sent;         /* ranges, counted for each member that they were sent to */
    uint64_t unsent;       /* ranges, counted for each member that they were not sent to */
};
enum copy_check_result {
    COPY_CHECK_MORE,  /* a range was sent, and there are more */
    COPY_CHECK_DONE,  /* that was the last range of the slot */
    COPY_CHECK_LATER, /* nothing was sent: the stream towards an attached member has no room, or a
                         transaction is executed */
    COPY_CHECK_GONE,  /* this node no longer leads the slot, or is still taking it over */
};
/* Sends the members the digest of the next range, of about `budget` bytes. Streams are ordered, so
 * each member must have the same digest when the operation arrives. No reply waits for it. */
enum copy_check_result copy_check(const struct copy *copy, const struct copy_host *host,
                                  struct copy_check *check, size_t budget);

/* After a newer view: attaches members again whose own view may have detached them, or voided their
 * confirm. These are the members that are syncing; if this node has missed a view (`missed`), all
 * that were attached. */
void copy_attach_again(struct copy *copy, const struct copy_host *host, bool missed);

/* ---- follower ---- */

enum copy_verdict {
    COPY_APPLIED,   /* applied, or nothing had to be done; a check: the copies are equal */
    COPY_SKIPPED,   /* not taken: the sender must be told, and must not count it as acknowledged */
    COPY_LATER,     /* hold it: it belongs to a view that is not installed here yet */
    COPY_BROKEN,    /* malformed: close the stream */
    COPY_NO_MEMORY, /* the beginning of a refill: it does not fit, and the sender must be told */
    COPY_DECLINED,  /* an offer to catch up: this copy cannot, and the sender must be told */
    COPY_DIFFERS,   /* a check: this copy differs from the primary's */
    COPY_PASSED,    /* a check: nothing to compare, as this copy does not follow the sender */
};
/* Handles one operation of a stream. `sender` and `generation` name the stream; `own_epoch` is the
 * epoch of the view that the node has installed. */
enum copy_verdict copy_receive(struct copy *copy, const struct copy_host *host, const struct op *op,
                               uint16_t sender, uint64_t generation, uint64_t own_epoch);

/* True if room has to be made for a refill that does not fit. No key is evicted for the second copy
 * of an owner that is up: it is taken out, and can then give up the first. */
static inline bool copy_needs_room(const struct copy *copy)
{
    return !(copy->holds && copy->may_serve) && (!copy->complete || copy->counts);
}
/* Ends a catch-up, and drops what a refill has brought so far. Its sender will begin again. */
void copy_stop_receiving(struct copy *copy, const struct copy_host *host);

/* True if the sender must be told that the operation was skipped. No reply waits for the middle of
 * a refill or of a catch-up: its end is skipped as well. */
static inline bool copy_reports_skip(const struct op *op)
{
    return (op->kind == OP_EFFECT && (op->flags & OP_FLAG_MISSED) == 0) ||
           op->kind == OP_REFILL_END || op->kind == OP_CONFIRM;
}

/* The commands of an ordinary effect, unchecked; empty for every other operation. */
struct bytes copy_peek_effects(const struct op *op);

#endif
