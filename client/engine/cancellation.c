#include "client/engine/cancellation.h"

#include <assert.h>
#include <pthread.h>

static _Thread_local struct {
    unsigned depth;
    int program_state; /* while depth > 0 */
} deferral;

void cancellation_defer(void)
{
    if (deferral.depth++ == 0) {
        (void)pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &deferral.program_state);
    }
}

void cancellation_allow(void)
{
    assert(deferral.depth > 0);
    if (--deferral.depth == 0) {
        (void)pthread_setcancelstate(deferral.program_state, NULL);
    }
}
