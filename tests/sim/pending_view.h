/* Lets the simulators see that a voter is about to change the view. */
#ifndef TORC_TESTS_SIM_PENDING_VIEW_H
#define TORC_TESTS_SIM_PENDING_VIEW_H

#include "ring/quorum/quorum_internal.h"

/* The next view, if this voter has accepted it or lets leases end for it; it may not be sealed.
 * NULL: none. Borrowed until the next call that changes the quorum. */
static inline const struct view *quorum_pending_view(const struct quorum *quorum)
{
    if (quorum->agreement.accepted_view != NULL) {
        return quorum->agreement.accepted_view;
    }
    return quorum->now_ms < quorum->withheld_until_ms ? quorum->withheld_for : NULL;
}

#endif
