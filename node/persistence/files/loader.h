/*
 * Reads the files that earlier runs of the node have left. A *scan* learns what they hold, and a
 * *load* fills slots by a plan (replication/disk/recovery.h, load.h). A *recheck* looks whether
 * the damage that the scan has found is still there. A helper thread does all three, and the
 * control thread is woken at the end. The control thread owns the loader, and changes nothing in it
 * while loader_is_busy.
 */
#ifndef TORC_NODE_PERSISTENCE_FILES_LOADER_H
#define TORC_NODE_PERSISTENCE_FILES_LOADER_H

#include "node/core/helpers.h"
#include "node/persistence/files/folder.h"
#include "replication/disk/recovery.h"

struct loader {
    struct task task;
    struct node *node;
    struct manifest manifest; /* as it was when the node started */

    /* any thread */
    _Atomic bool is_busy;
    _Atomic uint64_t read_bytes; /* by the present scan, or the present pass of a load */
    _Atomic unsigned pass;       /* of the present load; 1 is the first */

    bool may_scan_again; /* a failed sync ends the scan with TORC_EAGAIN, and is no damage */

    /* for loader_begin_load */
    struct recovery_plan plan;
    struct recovery recovery;
    uint64_t epoch; /* of the plan's view */

    /* results */
    int result;                      /* TORC_ETOOBIG: the keys do not fit --memory */
    struct disk_index *index;        /* owned; NULL = the files were not read */
    int cause;                       /* the errno of the last file that the scan could not read */
    struct holdings files;           /* what the files can give */
    struct slot_set loaded, emptied; /* by the last load: from the files, or without any keys */
    uint64_t whole_cut;              /* see manifest_cut */
    struct slot_set unfit;           /* slots whose chains could not be applied */
    struct slot_set filled;          /* under `epoch`, their primaries have come before the files */
    /* Slots of which the last load has evicted keys. They need a checkpoint before any effect. */
    struct slot_set thinned;
    uint64_t evicted_keys;
    uint64_t needed_bytes;     /* with TORC_ETOOBIG: a --memory that is enough; 0 = not known */
    uint32_t returned_segment; /* of the last recheck: its damage is gone; 0 = none */
};

void loader_begin_scan(struct loader *loader);
void loader_begin_load(struct loader *loader);
void loader_begin_recheck(struct loader *loader);
static inline bool loader_is_busy(const struct loader *loader)
{
    return atomic_load(&loader->is_busy);
}
/* Frees the index, if there is one. */
void loader_drop_index(struct loader *loader);
/* On the helper, before it reads so many bytes. False: the node stops. */
bool loader_note_read(struct loader *loader, struct worker *helper, size_t size);
/* Reads the files in the caller's thread. True unless the files surely have no key. */
bool loader_finds_keys(const struct node *node, const struct manifest *manifest);

#endif
