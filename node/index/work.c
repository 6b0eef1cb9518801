#include "node/index/work.h"

#include <stddef.h>

bool work_renew(struct work *work)
{
    const int64_t steps = work->renew == NULL ? 0 : work->renew(work->context);
    work->renew = steps > 0 ? work->renew : NULL;
    work->steps_left = steps > 0 ? steps : -1;
    return steps > 0;
}
