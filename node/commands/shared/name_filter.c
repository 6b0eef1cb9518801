#include "node/commands/shared/name_filter.h"

#include "base/codec.h"
#include "node/resp/glob.h"

#define QUICK_STEPS 64 /* enough for an ordinary pattern and a name of 200 bytes */

static void reply_name(struct name_filter *filter, struct bytes name)
{
    reply_bulk(filter->writer, name);
    filter->count++;
}

void name_filter_add(struct name_filter *filter, struct bytes name)
{
    struct meter quick = {.steps_left = QUICK_STEPS};
    if (filter->pattern == NULL || glob_match_metered(*filter->pattern, name, false, &quick)) {
        reply_name(filter, name);
    } else if (quick.steps_left < 0) {
        write_bytes32(&filter->undecided, name);
    }
    filter->steps += (uint64_t)(QUICK_STEPS - quick.steps_left);
}

bool name_filter_settle(struct name_filter *filter, struct call *call)
{
    struct meter *meter = call_meter(call);
    struct buf *undecided = &filter->undecided;
    struct reader names;
    reader_init(&names, buf_bytes(undecided));
    filter->writer->out->failed = filter->writer->out->failed || undecided->failed;
    bool goes_on = meter_spend(meter, filter->steps);
    while (goes_on && !undecided->failed && reader_left(&names) > 0) {
        const struct bytes name = read_bytes32(&names, SIZE_MAX);
        if (glob_match_metered(*filter->pattern, name, false, meter)) {
            reply_name(filter, name);
        }
        goes_on = meter_spend(meter, 0);
    }
    filter->steps = 0;
    buf_deinit(undecided);
    return goes_on;
}
