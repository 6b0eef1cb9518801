/*
 * One node's copy of one slot, and the state machine that replicates it: primary-backup, after
 * PacificA (Lin et al. 2008). A copy has a role and a replication *position*. A
 * follower has a *source*, the node whose effects it applies. A primary has *members*, the replicas
 * to which it sends effects. Pure: data and streams are reached through callbacks (struct
 * copy_host). The caller holds the slot's lock.
 *
 *   primary    ASKING ─► (FETCHING) ─► JOINING ─► SERVING ─► (acting)
 *                                                 HELD: transactions have locked the slot
 *              acting: the view has a new primary, which has not yet told this one to stop
 *     member   WANTED ─► REFILLING ─► FOLLOWING ─► ATTACHED        an owner, or a learner
 *                        CATCHING_UP instead, if its copy is only behind: see copy_catch_up.h
 *   follower   attached: it gets every effect from its source, in order
 *              confirmed: the source waits for its acknowledgements
 *
 * Invariant: every owner that is up in the view holds every acknowledged write. So a primary serves
 * only while all owners are attached, and a reply waits for every attached member. Replies do not
 * wait for a learner until it has caught up, because it may be unreachable. A learner reports
 * itself ready only after the primary has confirmed, under the present view, that replies wait for
 * it. Only then can a view make the learner an owner.
 *
 * The confirm also makes a syncing node's copy *current*: it has every acknowledged write. It stays
 * so while each following view has no owner of the slot up, and then counts in a takeover.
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
#include "replication/thinning.h"
#include "replication/transactions.h"
#include "replication/unfinished.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define COPY_PEER_NONE UINT16_MAX
#define COPY_MEMBERS_MAX (COPIES_MAX + VIEW_LEARNERS_MAX)

struct replica_stream; /* the ordered stream towards one node; defined by the caller */
struct comparison;
struct copy;
struct effect_history;

/* A copy's replication position. Copies of equal position have equal data. */
struct copy_position {
    bool complete;         /* the copy is whole */
    uint64_t effect_epoch; /* of the view under which the last effect was made; see thinning.h */
    uint64_t sequence;     /* of the last effect */
};
/* < 0 if `a` is behind `b`, 0 if they are equal, > 0 if `a` is ahead. A complete copy is ahead of
 * every incomplete copy. Of two copies with the same effects, the one that was thinned more is
 * ahead, because it fits into both nodes. */
int copy_position_compare(const struct copy_position *a, const struct copy_position *b);

enum copy_role {
    COPY_NONE, /* the slot is not on this node; old data stays until the new owners have it */
    COPY_PRIMARY,
    COPY_FOLLOWER, /* an owner or a learner; or the slot waits for a primary */
};

/* The stages of a primary. */
enum copy_stage {
    COPY_IDLE,
    COPY_ASKING,   /* asks the others for their positions, and tells the old primary to stop */
    COPY_FETCHING, /* another node's copy is ahead, and is being sent here */
    COPY_JOINING,  /* attaches the owners */
    COPY_SERVING,
    COPY_HELD, /* as COPY_SERVING, but transactions have locked it: see copy_lock.h */
};

enum member_stage {
    MEMBER_WANTED,      /* to be attached; nothing was sent yet */
    MEMBER_REFILLING,   /* is being sent the keys of the slot */
    MEMBER_CATCHING_UP, /* is being sent the effects that it has missed */
    MEMBER_FOLLOWING,   /* gets every effect; has not acknowledged the end of its refill */
    MEMBER_ATTACHED,    /* replies wait for its acknowledgements */
};

/* What a member has said of the keys that it has from earlier: see copy_compare.h. */
enum old_copy { OLD_COPY_UNKNOWN, OLD_COPY_ASKED, OLD_COPY_NONE, OLD_COPY_HAS_KEYS };

struct copy_member {
    struct replica_stream *stream; /* NULL = none yet */
    uint64_t position;             /* in the stream: end of the last operation sent */
    /* Keys with unacknowledged writes; valid from MEMBER_FOLLOWING on. */
    struct unfinished unfinished;
    uint16_t peer;
    uint8_t stage; /* enum member_stage */
    /* The slot is not served without this member: it is an owner in the view, or it was attached
     * and fell behind, and a view that relies on it may be on its way. */
    bool owner;
    bool target;      /* the slot is to move to this member */
    bool syncing;     /* its status in the view is NODE_SYNCING */
    bool equal;       /* its copy equals ours: it needs no refill */
    bool no_memory;   /* its refill must not begin or go on now; set by the caller of copy_step */
    bool asks;        /* we await its answer: can it catch up, or has it the memory for a refill? */
    bool refused;     /* it had no memory; asked again after a copy_step with budget 0 */
    bool scanned;     /* its refill has sent every key, except for some of the large ones */
    bool declined;    /* it has answered that it cannot catch up */
    uint8_t offers;   /* catch-ups offered since it last followed */
    bool was_allowed; /* was told that it may serve reads, since the last effect and view */

    /* A write touches only the fields above, which share no cache line with another slot's. */
    /* In the stream: end of the operation that attached it, or of a question that it must answer
     * before anything else is sent. */
    uint64_t attached_at;
    /* Refill: where the scan continues. Catch-up: the next sequence to send, 0 = unknown.
     * OLD_COPY_ASKED: the sequence that the offer has named. */
    uint64_t cursor;
    struct pieces *pieces;         /* the large keys of its refill; owned; NULL = none */
    struct comparison *comparison; /* of a compared refill; owned; NULL = none */
    uint8_t old_copy;              /* enum old_copy */
    bool recovers;                 /* it is the new primary, and fetches in a recovery */
    char padding[38];
};
_Static_assert(sizeof(struct copy_member) % 64 == 0, "the allocator aligns such sizes to lines");

/* On a primary, who may serve reads: see copy_reads.h. */
enum reads_stage {
    READS_HERE,     /* only the primary */
    READS_ANYWHERE, /* replicas too, because one of them has forwarded a read */
    READS_ENDING,   /* the replicas were told to stop, and have not all acknowledged */
};

/* A replica that was told to stop serving reads, and has not acknowledged: see copy_reads.h. */
struct former_owner {
    struct replica_stream *stream;
    uint64_t position; /* replies wait until this position is acknowledged */
};

struct copy {
    uint8_t role;   /* enum copy_role */
    uint8_t stage;  /* enum copy_stage */
    bool complete;  /* the data has every effect up to `sequence` */
    bool receiving; /* a refill is under way; the old data stays until it ends */
    bool attached;  /* follower: it gets every effect from its source */
    bool confirmed; /* follower: and the source waits for its acknowledgements */
    bool needed;    /* follower: the node is not ready for the view until this copy is confirmed */
    bool owner;     /* follower: the node is an owner by the view */
    bool may_serve; /* the node is up by the view */
    bool holds;     /* this node is among view_holders */
    bool counts;    /* a view may rely on this copy, now or soon: see is_relied_on */
    bool movable;   /* primary: the slot is to move, and its new owners can be reached; changes only
                       in copy_install */
    bool acting;    /* primary: the view has a new primary; we serve until it tells us to stop */
    bool stays;     /* acting: this node will be a follower afterwards, and keeps the copy */
    bool leaves;    /* the ring change under way will take the slot from this node */
    bool untouched; /* the last view changed nothing about this slot */
    uint8_t member_count;
    uint8_t former_count;
    bool has_history;   /* `history` is not NULL; kept beside member_count for the write path */
    bool is_logged;     /* persistence is on, so effects go to the disk too: see copy_disk.h */
    bool is_loading;    /* is being loaded from the data files */
    bool readable;      /* follower: may serve reads while the node has a lease: see copy_reads.h */
    bool lets_read;     /* primary: its replicas may be allowed to serve reads */
    bool owner_is_away; /* a node that is to have the slot is not up, and may have kept its copy */
    bool catching_up;   /* has accepted its source's offer, and is receiving the missed effects */
    uint8_t reads;      /* enum reads_stage */
    uint16_t primary;   /* the primary in the view; COPY_PEER_NONE = this node, or none */
    uint16_t source;    /* peer whose operations may change this copy */
    uint16_t index;     /* of the slot; constant */
    bool is_from_files; /* with `restored_epoch`: recovery could load this copy again */
    bool is_compared;   /* with `receiving`: the refill keeps old keys: see copy_compare.h */
    uint32_t disk_stage; /* for the host: where the last effect may still wait for the log */
    struct copy_member *members; /* owned; a follower has one member during copy_send_whole */
    uint64_t sequence;           /* of the last effect */
    uint64_t effect_epoch;       /* of the last effect */
    uint64_t epoch;              /* of the view that gave the role */
    /* The disk as a member that replies wait for; owned; NULL = they do not. */
    struct copy_member *disk;
    /* Receives the copy while a checkpoint is written; owned; or NULL. */
    struct copy_member *checkpoint;
    struct outcomes *outcomes; /* of idempotent writes; owned; NULL = none */

    /* The fields above are all that a write touches: see the layout of struct slot. */
    struct effect_history *history;    /* ends at `sequence`; owned; NULL = none */
    struct transactions *transactions; /* prepared and decided transactions; owned; NULL = none */
    struct hold *hold;   /* primary: the transaction with the exclusive lock; owned; NULL = none */
    uint64_t generation; /* of the stream that attached or refills this copy */
    uint64_t acted;      /* COPY_FETCHING: as in struct copy_answers */
    uint64_t none_since; /* COPY_NONE: the epoch since which the slot is not on this node */
    /* Refills sent under older views are ignored. This is the epoch of the last view that demoted
     * this node, or gave the slot a new primary. */
    uint64_t refills_from;
    struct former_owner *formers; /* primary; owned */
    struct outcomes *incoming;    /* the outcomes that the refill under way has brought */
    struct transactions *incoming_transactions;
    struct claims *claims; /* primary: shared locks and the lock queue; owned; NULL = none */
    uint64_t last_hold;    /* the number of the lock that was granted last */
    /* When loading from files began; 0 = never, or the slot was served since. A loaded copy counts
     * in a takeover, whatever the view says of its node. */
    uint64_t restored_epoch;
    bool is_current; /* of a node that is not up: it has every acknowledged write, see above */
    /* Persistence is on, and the slot's primary is not up yet. If it is behind, its fetch is a
     * compared refill: see copy_compare.h. */
    bool in_recovery;
};

/* What a replica has said about the operations in a range of positions. */
enum member_acks { MEMBER_ACKS_PENDING, MEMBER_ACKS_DONE, MEMBER_ACKS_SKIPPED };

/* One key of the slot, as a refill sends it. `dump.data` is NULL if the key does not exist, or if
 * it is to be sent later, by data_piece (`big`). */
struct copy_key {
    struct bytes key;
    uint16_t database;
    uint64_t expire_at_ms;
    struct bytes dump; /* the whole value, or a piece of it */
    bool big;
};
typedef void copy_key_visitor(void *context, const struct copy_key *key);

/* What a primary does with an effect on a large key of which a refill has sent only the
 * beginning. */
enum piece_verdict {
    PIECE_TELL,  /* send the effect: the receiver applies it to its part */
    PIECE_SKIP,  /* send nothing: what the effect changed is still to be sent */
    PIECE_BEGIN, /* send the key again from the beginning */
};

enum apply_result {
    APPLY_DONE,
    APPLY_REFUSED, /* the effect is malformed, or the host will submit it again later */
    APPLY_FAILED,  /* a command that succeeded at the sender has failed: the copies differ */
};

/* The callbacks through which a copy reaches its data and its streams. Each gets `context`. */
struct copy_host {
    void *context;
    struct outcome_pool *outcome_pool; /* of the node; it outlives the copies */
    /* Returns the stream towards that peer which carries this slot; NULL if there is none, or it is
     * about to end. */
    struct replica_stream *(*stream_to)(void *context, uint16_t peer, uint16_t slot);
    bool (*stream_ended)(void *context, struct replica_stream *stream);
    /* True if the stream has room for operations that no reply waits for. */
    bool (*stream_has_room)(void *context, struct replica_stream *stream);
    /* Appends an operation and sets *position to its end. For an effect, *position is the member's
     * position at the call. It cannot fail: without memory it stops the process, because the copies
     * would differ. */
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
    /* False: copying so many bytes would block this thread, and the host will submit the operation
     * again on another thread. The function may be NULL. */
    bool (*may_copy)(void *context, size_t size);
    /* Starts an undo journal, which lasts until data_journal_end. False: there is no memory. */
    bool (*data_journal_begin)(void *context, uint16_t slot);
    void (*data_journal_end)(void *context, uint16_t slot, bool undo);
    /* Visits a key with its present value. With DATABASE_ANY, visits the key in each database. */
    void (*data_key)(void *context, uint16_t slot, uint16_t database, struct bytes key,
                     copy_key_visitor *visit, void *visitor_context);
    /* False: the values that data_piece needs for `item`, or without one those for data_scan, are
     * not at hand yet. The function may be NULL. */
    bool (*data_fetch)(void *context, uint16_t slot, const struct piece_key *item, uint64_t cursor,
                       size_t budget);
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
    /* True if the effects touch only this key, and piece_effect can judge them as a whole. */
    bool (*effect_is_on)(void *context, struct bytes effects, struct bytes key);
    /* Decides what to do with effects for which effect_is_on is true. *cursor is where the key's
     * next piece begins; it is adjusted if the effects insert something before it. */
    enum piece_verdict (*piece_effect)(void *context, uint16_t slot, struct bytes effects,
                                       uint64_t *cursor);
    /* Returns where a range of about `budget` bytes ends that begins at `from`. */
    struct op_place (*data_range_end)(void *context, uint16_t slot, struct op_place from,
                                      size_t budget);
    /* Sets the key count and digest of the range, by which two copies are compared. False: its
     * values are not at hand yet. */
    bool (*data_digest)(void *context, uint16_t slot, struct op_range *range);

    /* Reports that this copy has caught up without a refill. The function may be NULL. */
    void (*caught_up)(void *context, uint16_t slot);
    /* The bytes that a receiver must reserve for a refill of the slot; 0 if the slot is too small
     * to need a reservation. The function may be NULL: then incoming_reserve is never called. */
    uint64_t (*refill_size)(void *context, uint16_t slot);
    /* True if the member, having acknowledged the start of a refill or an offer to catch up, has
     * answered COPY_NO_MEMORY or COPY_DECLINED. It may refuse a compared refill at any time. */
    bool (*refill_refused)(void *context, uint16_t slot, const struct copy_member *member);
    /* Reserves so many bytes until incoming_end or incoming_drop. False: they are not free. */
    bool (*incoming_reserve)(void *context, uint16_t slot, uint64_t size);

    /* Begins the second keyspace, which a refill fills and which replaces the first at
     * incoming_end. */
    void (*incoming_begin)(void *context, uint16_t slot);
    /* These store or delete one key, or store a piece of one. False: the data is malformed. */
    bool (*incoming_key)(void *context, uint16_t slot, const struct copy_key *key);
    bool (*incoming_piece)(void *context, uint16_t slot, const struct copy_key *key, bool first);
    enum apply_result (*incoming_apply)(void *context, uint16_t slot, struct bytes effects);
    void (*incoming_end)(void *context, uint16_t slot);
    void (*incoming_drop)(void *context, uint16_t slot);

    /* For compared refills. If can_compare is NULL at all nodes, none of these is called. */
    bool (*can_compare)(void *context);
    /* The number of the slot's keys. */
    uint64_t (*data_count)(void *context, uint16_t slot);
    /* Appends a struct key_fingerprint for each key from range.from on, for about `budget` bytes of
     * keys in one database. Returns the place at which to go on, at most range.to. A key has no
     * fingerprint if the refill under way has brought its name; nor in a logged copy, if
     * data_ranges would not have its dump at once. */
    uint64_t (*data_fingerprints)(void *context, uint16_t slot, struct place_range range,
                                  size_t budget, struct buf *out);
    /* Visits the keys of the ranges, each of which lies in one database. False: their values are
     * not at hand yet, and none was visited. */
    bool (*data_ranges)(void *context, uint16_t slot, const struct place_range *ranges,
                        size_t count, copy_key_visitor *visit, void *visitor_context);
    /* Answers the operation that is being received. */
    void (*answer)(void *context, const struct op_answer *answer);
    /* The old keys of the range stay at incoming_end, except for those that the refill brings or
     * deletes from now on. False: they do not. */
    bool (*incoming_keep)(void *context, uint16_t slot, struct place_range range,
                          uint64_t key_count);
    /* False: what the refill has brought does not fit beside the old keys. */
    bool (*incoming_fits)(void *context, uint16_t slot);
    /* Before incoming_end. APPLY_FAILED: the slot would not have so many keys. APPLY_REFUSED: the
     * host will submit the end again, on a thread that may take long. */
    enum apply_result (*incoming_check)(void *context, uint16_t slot, uint64_t key_count);

    /* The next four fields may be NULL if no view has persistence. */
    const struct cuts *cuts;
    struct replica_stream *disk_stream; /* the disk as a stream: a sync acknowledges */
    /* Appends an operation to the data files. Returns its end position in disk_stream. */
    uint64_t (*disk_add)(void *context, const struct op *op, bool is_checkpoint);
    /* Fills in the keys that effects->text may have changed. They are borrowed until the next
     * call. May be NULL if no copy is logged. */
    void (*find_keys)(void *context, struct effects *effects);

    bool replies_first; /* --acks primary, with which no replica may serve reads */

    /* Deliberate mistakes: the simulator proves that it finds each of them. */
    bool break_serve_before_joined; /* serves before the owners are attached */
    bool break_attach_early;        /* ends a refill one batch before it is done */
    bool break_wrong_cursor_side;   /* does not send again what changes during a refill */
    bool break_drop_counted;        /* makes room for a refill with a copy that counts */
    bool break_move_early;          /* moves a slot while its new owners are being refilled */
    bool break_old_epoch;           /* takes operations of deposed primaries */
    bool break_catch_up_diverged;   /* catches up although it has effects that the sender has not */
    bool break_catch_up_gap;        /* catches up although the history begins too late */
    bool break_read_uncommitted;    /* lets a replica read what another member may lack */
    bool break_forget_former;       /* does not wait for a former owner */
};

void copy_init(struct copy *copy, uint16_t index);
void copy_deinit(struct copy *copy);

/* ---- views ---- */

/* A view, as it is installed in each copy. */
struct copy_view {
    const struct view *view;
    int self;              /* this node in view->nodes; -1 = it is not there at this incarnation */
    const uint16_t *peers; /* the peer of each of view->nodes */
    /* The other nodes may have gone on without this node, so its copies must detach: it is not up
     * in this view, and was not syncing in both this view and the previous one. */
    bool demoted;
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
/* True if this node serves the slot, or would if no transaction had locked it. */
static inline bool copy_leads(const struct copy *copy)
{
    return copy->stage >= COPY_SERVING;
}
/* True if a transaction over several slots has a lock, a queue entry or a record in this copy. */
static inline bool copy_knows_transactions(const struct copy *copy)
{
    return copy->hold != NULL || copy->claims != NULL || copy->transactions != NULL;
}
static inline struct copy_position copy_position(const struct copy *copy)
{
    return (struct copy_position){copy->complete, copy->effect_epoch, copy->sequence};
}
/* True if this node leads the slot and sends its keys to that peer. */
bool copy_has_member(const struct copy *copy, uint16_t peer);
/* True if this copy has reached the state that the view requires of it. */
bool copy_is_ready(const struct copy *copy);
/* Makes an acting primary stop serving, and take the role that the view gives it. Called when the
 * new primary asks for the slot. True if the copy was acting. */
bool copy_yield(struct copy *copy);

/* ---- taking over: see takeover.h ---- */

/* What the other nodes have answered about a slot. */
struct copy_answers {
    struct copy_position best;  /* the highest position among the other copies that count */
    uint16_t best_peer;         /* the peer that has it */
    struct copy_position least; /* the lowest among the copies that count and are complete */
    struct copy_position
        source; /* of the peer that this copy follows; not `complete` = no answer */
    /* The highest sequence that the acting primary has reached under this view's epoch, at any
     * node; 0 = none. */
    uint64_t acted;
    bool may_wait; /* the copy may still wait for effects in flight from its source */
};
/* Call it when all nodes have answered. Decides whether the copy must fetch the slot, begin empty,
 * or attach its members. False: it waits for its source or for data files; call again later. */
bool copy_resolve(struct copy *copy, const struct copy_host *host,
                  const struct copy_answers *answers);
/* Notes that the member's copy equals ours as it is now, so that it needs no refill. */
void copy_note_equal(struct copy *copy, uint16_t peer);
/* Sends the slot's new primary what it has asked for: the missing effects, the keys that differ, or
 * the whole copy. Stops when the stream is full, or an answer is needed. True: everything is sent.
 * Otherwise the next call continues. */
bool copy_send_whole(struct copy *copy, const struct copy_host *host, uint16_t peer);
/* How many slices of keys an unfinished copy_send_whole has under way: those that it is comparing,
 * and at least one. 0 if it has not begun, or was refused. */
size_t copy_slices_under_way(const struct copy *copy);

/* ---- primary; its effects go through copy_sink.h ---- */

/* Forgets outcomes that are too old for any retry: see outcomes_age. */
void copy_age(struct copy *copy);
/* True if the slot's members should be attached soon. That is so if clients wait for the slot to be
 * served, if a refill is under way (each changed key is then sent whole), or if a member must catch
 * up before the history drops what it needs. */
bool copy_is_urgent(const struct copy *copy);
/* Goes on attaching members, and sends about `budget` bytes to each. With budget 0 it begins no
 * refill and sends no keys. True while there is more to do. */
bool copy_step(struct copy *copy, const struct copy_host *host, size_t budget);
/* After copy_step: true if the copy only waits for an acknowledgement or a stream, and need not
 * send keys to make progress. */
bool copy_awaits(const struct copy *copy);
/* The peer that still needs keys, if there is exactly one; otherwise COPY_PEER_NONE. */
uint16_t copy_lacking(const struct copy *copy);
/* True if the slot is to move and may move now: its new owners are attached and have acknowledged
 * that. */
bool copy_can_move(const struct copy *copy, const struct copy_host *host);

/* How far a primary has come in comparing a slot with its members: see copy_check. */
struct copy_check {
    uint64_t run;          /* the number of the comparison */
    struct op_place place; /* where the next range begins */
    uint64_t sent;         /* ranges sent, counted once for each member */
    uint64_t unsent;       /* ranges not sent, counted once for each member */
};
enum copy_check_result {
    COPY_CHECK_MORE, /* a range was sent, and there are more */
    COPY_CHECK_DONE, /* that was the last range of the slot */
    /* Nothing was sent: an attached member's stream is full, a transaction has uncommitted changes,
       or values are not at hand. */
    COPY_CHECK_LATER,
    COPY_CHECK_GONE, /* this node no longer leads the slot, or is still taking it over */
};
/* Sends the members the digest of the next range, of about `budget` bytes. Streams are ordered, so
 * each member must have the same digest when the operation arrives. No reply waits for it. */
enum copy_check_result copy_check(const struct copy *copy, const struct copy_host *host,
                                  struct copy_check *check, size_t budget);

/* After a new view: attaches again the members that may have detached or dropped their confirmation
 * when they installed it. These are the syncing members, or, if this node has `missed` a view, all
 * attached members. */
void copy_attach_again(struct copy *copy, const struct copy_host *host, bool missed);

/* ---- follower ---- */

enum copy_verdict {
    COPY_APPLIED,   /* applied, or nothing had to be done; for a check: the copies are equal */
    COPY_SKIPPED,   /* not applied: tell the sender, which must not count it as acknowledged */
    COPY_LATER,     /* retry later: its view is not installed here yet, or values are not at hand */
    COPY_BROKEN,    /* malformed: close the stream */
    COPY_NO_MEMORY, /* a refill does not fit into memory: tell the sender */
    COPY_DECLINED,  /* this copy cannot catch up as offered: tell the sender */
    COPY_DIFFERS,   /* a check: this copy differs from the primary's */
    COPY_PASSED,    /* a check: nothing to compare, as this copy does not follow the sender */
};
/* Handles one operation of a stream. `sender` and `generation` name the stream; `own_epoch` is the
 * epoch of the view that the node has installed. */
enum copy_verdict copy_receive(struct copy *copy, const struct copy_host *host, const struct op *op,
                               uint16_t sender, uint64_t generation, uint64_t own_epoch);

/* True if a refill that does not fit into memory must evict keys to make room. False for an owner
 * that is up, which refuses the refill instead: a view then takes the owner out, and it can drop
 * its old copy. */
static inline bool copy_needs_room(const struct copy *copy)
{
    return !(copy->holds && copy->may_serve) && (!copy->complete || copy->counts);
}
/* Ends a catch-up, or drops what a refill has brought so far. The sender will start over. */
void copy_stop_receiving(struct copy *copy, const struct copy_host *host);

/* True if the sender must be told that the operation was skipped. The middle of a refill or
 * catch-up needs no report: no reply waits for it, and the end is skipped and reported as well. */
static inline bool copy_reports_skip(const struct op *op)
{
    return (op->kind == OP_EFFECT && (op->flags & OP_FLAG_MISSED) == 0) ||
           op->kind == OP_REFILL_END || op->kind == OP_CONFIRM;
}

/* The commands of an ordinary effect, unchecked; empty for every other operation. */
struct bytes copy_peek_effects(const struct op *op);

#endif
