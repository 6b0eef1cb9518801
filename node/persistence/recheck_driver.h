/*
 * A node reads its files once, at its start. So before TORC.RECOVER ACCEPT-LOSS gives anything up,
 * every node looks at its damaged files again: a disk may have been mounted since, or a file may
 * have been put back. Control thread.
 *
 *      the operator's node ── RECHECK ──► each node that is not down: the loader looks
 *                          ◄─ RECHECKED ─ whether one of its files is back
 */
#ifndef TORC_NODE_PERSISTENCE_RECHECK_DRIVER_H
#define TORC_NODE_PERSISTENCE_RECHECK_DRIVER_H

#include "replication/disk/cut_rounds.h"
#include "ring/view/naming.h"

struct persistence_driver;

struct recheck_driver {
    /* asking */
    struct cut_poll poll;
    uint64_t found_poll;        /* the last poll in which a file was back; 0 = none */
    struct node_label found_at; /* the node of that file */

    /* answering; one question at a time, since the others are repeated */
    bool is_looking; /* the loader is busy for the question below */
    size_t asker;    /* in view->nodes */
    uint64_t asked_epoch, asked_poll;
};

enum recheck_result {
    RECHECK_UNDER_WAY,
    RECHECK_UNCHANGED,
    RECHECK_FILES_ARE_BACK, /* at `found_at` */
};

/* Call it in each step until it has a result. *poll is 0 for the first call. Every node looks at
 * its files after that call. */
enum recheck_result recheck_driver_ask(struct persistence_driver *driver, uint64_t *poll,
                                       uint64_t now_ms);
/* `kind` is MESSAGE_RECHECK or MESSAGE_RECHECKED. */
void recheck_driver_receive(struct persistence_driver *driver, size_t sender, uint8_t kind,
                            struct bytes content);
/* Answers when the loader is done. */
void recheck_driver_step(struct persistence_driver *driver);

#endif
