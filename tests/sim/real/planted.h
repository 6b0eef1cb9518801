/*
 * Faults that are planted in the node on purpose, to prove that a scripted scenario notices them:
 * see docs/internals/proof.md. The linker puts each between two of the node's modules.
 */
#ifndef TORC_TESTS_SIM_REAL_PLANTED_H
#define TORC_TESTS_SIM_REAL_PLANTED_H

#include <stdbool.h>

/* Each with the rule that it breaks. */
enum {
    LOOK_SKIPS_LOCKED,  /* a look waits for a slot that is locked */
    WAIT_SKIPS_LOCKED,  /* a wait also begins in a slot that is locked */
    OUTDATED_IS_EMPTY,  /* a wait that was taken out of its queues begins again */
    STAY_AT_NODE,       /* a wait follows its slots to other nodes */
    LEAVE_UNCANCELLED,  /* a wait that moves is cancelled at the old node */
    TAKE_KEPT,          /* a pop from many keys leaves the values that are kept for others */
    KEEP_SPARE,         /* such a pop passes on the values that were kept for it in vain */
    NO_LAST_LOOK,       /* such a pop does not time out beside a value that is only kept */
    CLAIM_UNTIMED,      /* a waiting XREADGROUP CLAIM is served when an entry becomes idle */
    ERROR_DROPPED,      /* a script stops at a failed `redis.call`, also if it drops the reply */
    GUESS_TRUSTED,      /* a script is repeated if a guessed reply was wrong */
    LOOP_TRUSTED,       /* a transaction begins again if its script cannot be repeated */
    MISLED_COMMITS,     /* what a script has written on a wrong guess is undone */
    READ_FORGOTTEN,     /* a transaction's time is not before a read of a key that it then writes */
    NO_TURNS,           /* commands that wait get their turn between two transactions */
    LEASE_IGNORED,      /* a replica answers reads only with a lease */
    PREPARED_IGNORED,   /* a replica does not answer for a prepared key */
    VOTE_FREES,         /* a slot that a writer has only read stays locked until the decision */
    FORMER_FORGOTTEN,   /* replies wait until a former owner has stopped answering */
    WRITE_UNRECALLED,   /* a write that may use the time waits until no replica answers reads */
    HOLD_UNRECALLED,    /* a transaction that uses the time does so too */
    EXPIRY_UNACKED,     /* a read of a key that has expired waits for the key's last write */
    STEPS_FREE,         /* a vote heeds replicas that read in other slots of its request */
    SHARE_UNCOMMITTED,  /* shares end only when what they have read is acknowledged */
    COUNT_UNHEARD,      /* a node raises its counter for cuts to what other nodes send */
    CHANGE_UNSAVED,     /* during an export, a key's old value is saved before it changes */
    COMMIT_ACROSS_CUT,  /* a transaction that began before a cut is not decided after it */
    SETTLE_AFTER_CUT,   /* a slot passes a cut only when its prepared transaction has settled */
    SWITCH_EARLY,       /* keys get their new slots only when all have been copied */
    OLD_KEYS_STAY,      /* keys that have moved are deleted in their former slots */
    COPIES_UNSAVED,     /* keys switch to a key group before a cut has their copies */
    UNSAVED_UNMARKED,   /* the view does not say that the deletion of the old copies is unsaved */
    KEYS_UNCHECKED,     /* a slot refuses a key that is frozen or belongs elsewhere */
    PART_RENAMED,       /* a part of a bundle is sent again with the same request ID */
    OUTAGE_IGNORED,     /* no transaction is repeated whose outcome may have been lost */
    SHORT_IS_WHOLE,     /* files that may lack acknowledged writes do not count as whole */
    OLDER_COPY_TRUSTED, /* whole files that lack two cuts wait for the slot's other holder */
    REPLICA_TRUSTED,    /* with --acks primary, all whole files do so */
    CLAIM_EARLY,        /* a cut is claimed only when all members have the effects below it */
    FRAME_UNCOUNTED,    /* frames carry the counter, so that a cut on disk is one moment */
    DELETE_EARLY,       /* old files stay until a durable cut no longer needs them */
    DAMAGE_IS_END,      /* a bad batch in the synced part of a file is damage, not its end */
    REPLY_UNSYNCED,     /* with --persist always, a reply waits for the sync */
    VOID_RETURNS,       /* what a recovery has dropped stays void after another crash */
    LOAD_KEEPS_ALL,     /* a load evicts the keys that do not fit --memory */
    THINNING_UNNOTED,   /* a copy of which a load has evicted keys gets another position */
    THINNED_CHAINED,    /* such a copy is written anew, so that the evicted keys do not return */
    LAST_COPY_ACCUSED,  /* a node with the last copy of a slot stays up while its disk hangs */
    NO_RESERVE,         /* the log keeps a reserve for the writes under way when the disk fills */
    ROOM_UNKEPT,        /* the log leaves the room for a new generation */
    SHORTER_KEPT,       /* a new primary fetches a longer copy, even if its own files are whole */
    FETCH_UNPACED,      /* a fetch in a recovery waits for the disk of the new primary */
    DISK_IGNORED,       /* a refill waits for the receiver's disk */
    UNSAVED_TAKEN,      /* a cluster that can save nothing refuses writes that add data */
    SENDING_UNSEEN,     /* a stop goes on while the node sends its last copies */
    ROOM_IGNORED,       /* a share moves early only if no key is evicted for that */
    SILENCE_UNSEEN,     /* a transaction takes no lock while a node that it needs is silent */
    SHARE_UNCONFIRMED,  /* a step with a shared lock waits until the replicas have what it read */
    STOP_MARK_STAYS,    /* the mark of an orderly stop is removed before the node serves */
    MEMBERS_SWAPPED,    /* a client's transactions keep their order when they are merged */
    UNCERTAIN_RESENT,   /* the members of a merge that may have committed are not sent again */
    MERGE_UNREFUSED,    /* a merge does not wait long for one member's slot */
    DECIDE_EARLY,       /* a transaction is decided only when all its slots have voted */
    DECIDE_UNHELD,      /* a transaction that has lost its home slot is not decided */
    VOTE_UNHELD,        /* a slot that a transaction has lost votes no */
    OPEN_EARLY,         /* a slot that has voted serves no write until the decision */
    EARLY_VOTE_FREES,   /* a slot that was read stays locked until all others are locked */
    READ_HELD,          /* a read does not see what an undecided transaction has written */
    READ_PREPARED,      /* a primary does not answer for a prepared key */
    KEEP_SHARES,        /* readers lose their shares of a slot when a transaction writes there */
    APPLY_EARLY,        /* replicas apply prepared effects only after the decision */
    EXPIRY_IN_HOLD,     /* no key expires in a slot that a transaction has locked */
    WAIT_AFTER_VOTE,    /* a transaction that has prepared a slot waits for no other */
    KEEP_EXECUTED,      /* a deposed primary undoes what an undecided transaction has written */
    EARLY_UNDO_KEEPS,   /* a slot that undoes its changes early has them only in its effects */
    TOLD_EARLY,         /* slots hear of a decision only after the home slot's replicas */
    FORGET_UNHEARD,     /* a decision is kept until every slot has heard of it */
    ANYBODY_ANSWERS,    /* only the node that serves the home slot says what was decided */
    MOVED_WHILE_ACTING, /* an old primary answers MOVED only when it has stopped serving */
    MOVED_EARLY,        /* MOVED names a new primary only when that node knows that it leads */
    SWITCH_UNTOLD,      /* subscribers of a sentinel hear of each new master */
    CLIENTS_KEPT,       /* a node with a Sentinel port drops its clients when it is cut off */
    MADE_AGAIN,         /* a write that is sent again gets its first reply */
    SCRIPT_AGAIN,       /* so does a script that its client sends again */
    MOVES_UNCOUNTED,    /* a delayed write is refused if its key has moved twice since */
    FORMER_UNASKED,     /* a write that is sent again asks the former slot of its key first */
    UNSETTLED_DROPPED,  /* an ID is not forgotten before its sender has settled it */
    SENDER_DROPPED,     /* a slot that forgets settled IDs still refuses their duplicates */
    SETTLED_UNSENT,     /* so does a copy that it has filled */
    REPLY_FIRST,        /* a reply waits for the replicas that are in sync */
    OLDER_UNASKED,      /* a slot goes on from an older copy only with --last-copy-lost older */
    CONFIRM_IGNORED,    /* a slot that a refill has finished survives the loss of its source */
    CONFIRM_OUTLIVES,   /* a copy is no longer current once its node has missed a view */
    FORGET_IGNORED,     /* CLUSTER FORGET takes a node that is down out of the cluster */
    VOTERS_SHRINK,      /* with persistence, a node that lacks slots never becomes the only voter */
    LAST_STOPS_APART,   /* a node whose stop ends the majority says no goodbye */
    VOTES_WHILE_ALL_GO, /* no view takes a node down while all nodes stop together */
    EXPECTED_IS_HEARD,  /* a node that is only expected has not outlived those that restarted */
    OLDER_DROPPED,      /* after TORC.RECOVER KEEP-OLDER, the older copies count */
    MARKED_UNCOUNTED,   /* the copies of a node that lacks other slots count in a takeover */
    LACK_UNNOTICED,     /* a node that cannot load all its slots gives way */
    OLDER_UNSWEPT,      /* an older copy loses the keys that the key groups have moved since */
    STRAYS_UNSOUGHT,    /* a node that brings slots back has their strays deleted */
    STRAYS_UNGATHERED,  /* a salvaged slot gets the keys that lie in their former slots */
    LOSS_UNASKED,       /* slots with damaged files wait for the operator */
    FAREWELL_IGNORED,   /* voters do not wait for the lease of a process that has ended */
    FAREWELL_EARLY,     /* a watcher waits until all threads of the node have ended */
    FAREWELL_ANY_RUN,   /* a watcher's farewell counts only for the run that it names */
    FAREWELL_STALE,     /* a watcher's farewell names no epoch */
    DEATHS_APART,       /* with persistence, nodes that die together go down in one view */
    LOAD_UNTOLD,        /* a node tells the exporting node that it has clients */
    QUEUE_UNBOUNDED,    /* the log's queue stays within what the ledger allows */
    BYTES_UNCOUNTED,    /* the meter counts what a thread allocates, announced or not */
    BACKLOG_UNBOUNDED,  /* writes wait for a replica whose backlog has outgrown its bound */
    WIN_UNSENT,         /* replicas learn that a client has won an item */
    TOKEN_UNSENT,       /* replicas store the token that the primary has chosen */
    WIN_UNACKED,        /* a client hears of a win or a token only after the replicas */
    EVICTS_FIRST,       /* a node compresses what it can before it evicts */
    LOAD_STAYS_PLAIN,   /* a node that loads its files compresses the keys as they arrive */
    REFILL_STAYS_PLAIN, /* so does a node that is refilled */
    SLOT_UNCOVERED,     /* a search is asked again if no part has covered some slot */
    SLOT_DOUBLED,       /* a search is asked again if two parts have covered one slot */
    NO_CATCH_UP,        /* a search first indexes the keys that have changed */
    STALE_HIT,          /* a hit whose key has changed is judged by its new value */
    COMMIT_UNAWAITED,   /* a search waits for the transactions that have voted */
    SEARCH_UNACKED,     /* a search waits for the replicas to have what the index shows */
    PREEMPTION_COUNTS,  /* a script goes to a helper by its CPU time, not by the clock */
    READ_UNCANCELLED,   /* a long read that nobody waits for ends at other nodes too */
    WRITE_ENDED,        /* a write goes on although nobody waits for it */
    UNLISTED_STAY,      /* a refill deletes the old keys that its sender has not listed */
    EXPIRY_UNHASHED,    /* a fingerprint covers the key's expiry */
    SILENCE_IS_EQUAL,   /* a refill sends the keys about which it gets no answer */
    OLD_ANSWER_COUNTS,  /* an answer to an earlier refill does not count */
    CHANGE_SPARES_OLD,  /* a change or deletion during a refill removes the old key */
    DATABASE_IGNORED,   /* it does so in the key's own database */
    OLD_KEYS_UNLOGGED,  /* the data files get the old keys that a refill keeps */
    NEED_UNHEARD,       /* a node uses as many workers as its peers need */
    MOVE_AMID_PARTS,    /* a stream does not move between the parts of an operation */
    STAGE_OVERTAKES,    /* an effect stays behind those of its slot in other workers' stages */
    ALL_ADMITTED,       /* a worker that is behind admits few newcomers */
    COPY_UNFILLED,      /* a slot counts a further copy only when that is filled */
    PEER_UNAWAITED,     /* WAIT waits at the nodes that have taken the connection's writes */
    FAILOVER_FORGOTTEN, /* WAIT gives 0 if a failover may have lost one of those writes */
    OLD_VIEW_COUNTS,    /* WAIT does not count by a view that a peer has left behind */
    WRITE_PASSES_READ,  /* a request waits for an earlier zone read of its connection */
    READ_PASSES_WRITE,  /* a read behind another request in its slot is no zone read */
    STATE_UNSYNCED,     /* a file of the state directory is synced before it gets its name */
    FOLDER_UNSYNCED,    /* the state directory is synced after that */
    STATE_AWAITED,      /* the control thread goes on while the state file is written */
    HINT_LATE,          /* a write that lowers its table's hint of expiry lowers its slot's too */
    PROMOTION_UNHINTED, /* a slot that becomes primary gets a hint of expiry */
    COUNT_OUTDATED,     /* DBSIZE counts a slot again when its keys have changed */
    WAKE_UP_LOST,       /* a released slot wakes the workers that wait for it */
    ALL_WOKEN,          /* and no other worker */
    HURRIED_ALONE,      /* a due job runs also while another one is hurried */
    NO_WITNESSES,       /* an accuser whom witnesses contradict gives way */
    KEPT_EVICTED,       /* eviction and loads spare the keys of a tenant that never evicts */
    ACTING_COUNTED,     /* in a hand-over, a tenant's keys count only at the new primary */
    DOUBLES_COUNTED,    /* a key that a group moves counts once for its tenant */
    UNDONE_CHARGED,     /* an undo takes its charges to tenants back */
    COMMIT_UNCHARGED,   /* a commit is charged to its tenant */
    SCRIPT_UNCHECKED,   /* each tenant is asked at a script's first write to it */
    REPORTS_UNHEARD,    /* a tenant's limit holds for the sum of all nodes */
    CHECKSUM_IGNORED,   /* a record on flash counts only if its checksum is right */
    LIVE_PAGE_REUSED,   /* a page on flash is reused only when no stub points to it */
    STUBS_EVICTED,      /* keys on flash are not evicted for memory while other keys may go */
    SPARES_COMPLETE,    /* the keys of a kept flash file are no copy of their slot */
    LIST_LOADED_TWICE,  /* a start removes the list and the mark of a kept flash file */
    REFILL_UNPACED,     /* a refill waits for --flash-write-rate */
    NEVER_BORROWS,      /* primary slots borrow the memory that copies do not use */
    SLOTS_ALIKE,        /* eviction looks at a slot in proportion to its keys */
    OWN_SLOT_SEARCHED,  /* a write to a full node looks for its victim in all slots in question */
    OVERHEAD_UNBOUNDED, /* the memory of waiting requests does not become overhead */
    FLOOR_IGNORED,      /* the voters admit no node under a view below the floor */
    LAST_WRITE_PASSES,  /* the last write of a pipeline waits for all earlier writes */
    REMOVAL_PASSES,     /* a removal waits for earlier data, also if it is not the last write */
    SMALL_WRITE_SPLIT,  /* a small MSET, DEL or UNLINK over slots is a transaction */
    WRITE_UNSTAMPED,    /* every write gets a stamp, not only a transaction */
    STAMP_BEFORE_ACKS,  /* while replicas answer reads, a stamp counts from their acks */
    REPETITION_PASSED,  /* later requests in its slots wait for a read that may be repeated */
    NO_SCRIPT_PASSED,   /* a node that lacks a script also refuses the later requests of its slot */
    GIVEN_UP_IS_MADE,   /* a waiting write is withdrawn when its client gives up */
    DELETION_WITHDRAWN, /* deletions are executed also if their client gives up */
    FAULTS
};

struct planted_fault {
    const char *name;   /* NULL ends the list */
    const char *script; /* which must fail; NULL = the random runs */
};

extern const struct planted_fault planted_faults[];

/* For all runs from now on; NULL = none. */
void plant(const struct planted_fault *fault);
bool is_planted(unsigned fault);

#endif
