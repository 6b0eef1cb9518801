/*
 * Says whether the node refuses to serve although it has a cluster, and why: see
 * control/membership/second_cluster_driver.h. The control thread writes it, and any thread may read
 * it. It begins as all zero.
 */
#ifndef TORC_NODE_CORE_OUT_OF_SERVICE_H
#define TORC_NODE_CORE_OUT_OF_SERVICE_H

#include "node/os/spinlock.h"

#include <stdatomic.h>
#include <stdbool.h>

#define SERVICE_REASON_SIZE 512

/* These two are returned by value, so that their text can be an argument of printf. */
struct service_reason {
    char text[SERVICE_REASON_SIZE];
};

struct service_error {
    char text[sizeof("CLUSTERDOWN ") + SERVICE_REASON_SIZE];
};

struct out_of_service {
    _Atomic bool is_active;
    struct spinlock lock; /* guards the reason */
    struct service_reason reason;
};

static inline bool out_of_service_is_active(const struct out_of_service *out)
{
    return atomic_load_explicit(&out->is_active, memory_order_acquire);
}

/* Takes the node out of service, or replaces the reason. */
void out_of_service_begin(struct out_of_service *out, const struct service_reason *reason);
/* The last reason stays, for a thread that has just seen the node out of service. */
void out_of_service_end(struct out_of_service *out);
struct service_reason out_of_service_reason(struct out_of_service *out);
/* The reason with the code of an error reply before it. */
struct service_error out_of_service_error(struct out_of_service *out);

#endif
