#include "client/engine/thread.h"

#include "base/error.h"

#include <signal.h>

/* The application's callbacks run on these threads, so a larger default stack size is kept. */
#define STACK_SIZE_MIN ((size_t)8 * 1024 * 1024)

int thread_start(pthread_t *out, void *(*run)(void *), void *context, bool detached)
{
    pthread_attr_t attributes;
    size_t stack_size = 0;
    if (pthread_getattr_default_np(&attributes) != 0) {
        return TORC_ENOMEM;
    }
    if (pthread_attr_getstacksize(&attributes, &stack_size) != 0 || stack_size < STACK_SIZE_MIN) {
        (void)pthread_attr_setstacksize(&attributes, STACK_SIZE_MIN);
    }
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int failed = pthread_create(out, &attributes, run, context);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)pthread_attr_destroy(&attributes);
    if (failed == 0 && detached) {
        (void)pthread_detach(*out);
    }
    return failed == 0 ? TORC_OK : TORC_ENOMEM;
}
