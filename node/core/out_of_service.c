#include "node/core/out_of_service.h"

#include <stdio.h>

void out_of_service_begin(struct out_of_service *out, const struct service_reason *reason)
{
    spin_lock(&out->lock);
    out->reason = *reason;
    spin_unlock(&out->lock);
    atomic_store(&out->is_active, true);
}

void out_of_service_end(struct out_of_service *out)
{
    atomic_store(&out->is_active, false);
}

struct service_reason out_of_service_reason(struct out_of_service *out)
{
    spin_lock(&out->lock);
    const struct service_reason reason = out->reason;
    spin_unlock(&out->lock);
    return reason;
}

struct service_error out_of_service_error(struct out_of_service *out)
{
    struct service_error error;
    snprintf(error.text, sizeof(error.text), "CLUSTERDOWN %s", out_of_service_reason(out).text);
    return error;
}
