/*
 * How to undo changes of consumer groups, for the journal of a transaction. If a copy of all groups
 * would be large, each change records the state that it overwrites instead. Internal to the store.
 *
 *      groups_note_undo(groups, &notes) ──► changes ──► groups_note_undo(groups, NULL)
 *                                                  └─► groups_undo: all is as before
 */
#ifndef TORC_NODE_STORE_TYPES_STREAM_STREAM_GROUPS_UNDO_H
#define TORC_NODE_STORE_TYPES_STREAM_STREAM_GROUPS_UNDO_H

#include "node/store/types/stream/stream_groups.h"

/* From now on whatever changes the groups first appends their old state to `undo`; NULL ends that.
 * If there is no memory, undo->failed is set. `groups` may be NULL: then nothing is noted. */
void groups_note_undo(struct groups *groups, struct buf *undo);
/* Undoes what was noted, the last change first. 0 or TORC_ENOMEM. */
int groups_undo(struct groups **groups, const struct buf *undo) TORC_MUST_USE;

/* For stream_groups.c, before it changes these. */
void undo_note_added(struct buf *undo, struct bytes group);
void undo_note_removed(struct buf *undo, const struct stream_group *group);
void undo_note_state(struct buf *undo, const struct stream_group *group);
void undo_note_consumer(struct buf *undo, const struct stream_group *group, struct bytes name);
void undo_note_pending(struct buf *undo, const struct stream_group *group, struct stream_id id);

/* For stream_groups_undo.c: one group as it is in a dump, and then its released entries. */
void group_dump(const struct stream_group *group, struct buf *out);
int group_restore(struct reader *dump, struct groups **groups) TORC_MUST_USE;

#endif
