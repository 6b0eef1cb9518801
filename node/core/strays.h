/*
 * The orders about strays (ring/view/key_groups_sweep.h) that the control thread gives to worker 0,
 * and their results. control/views/sweep_driver.h decides, and groups/ does the work. Any thread.
 */
#ifndef TORC_NODE_CORE_STRAYS_H
#define TORC_NODE_CORE_STRAYS_H

#include "base/limits.h"

#include <stdint.h>

enum stray_search {
    STRAYS_IDLE,
    STRAYS_TO_SEARCH, /* set by the control thread, after STRAYS_IDLE */
    STRAYS_SEARCHING, /* set by worker 0 */
    STRAYS_ABSENT,    /* set by the helper; the control thread returns to STRAYS_IDLE */
    STRAYS_FOUND,     /* likewise */
};

struct strays {
    _Atomic enum stray_search search;
    /* The version of the groups in which this node has yet to gather; 0 = none. */
    _Atomic uint64_t gather_version;
    _Atomic uint8_t salvaged[SLOT_COUNT / 8]; /* the slots for which it gathers, one bit each */
};

#endif
