#include "node/store/types/hash/field_times.h"

#define SOONEST_SIZE 6u

static_assert(FIELD_EXPIRY_MS_MAX >> (8 * SOONEST_SIZE) == 0, "every time fits");

struct layout {
    uint64_t soonest_ms;
    size_t width; /* of an offset; 0 = no field expires */
    const char *offsets;
};

static uint64_t load(const char *at, size_t width)
{
    uint64_t number = 0;
    while (width > 0) {
        number = number << 8 | (unsigned char)at[--width];
    }
    return number;
}

static char *save(char *at, size_t width, uint64_t number)
{
    for (size_t i = 0; i < width; i++) {
        *at++ = (char)(number >> (8 * i));
    }
    return at;
}

/* ---- reading ---- */

static struct layout layout_of_run(const struct packed *run)
{
    struct bytes times;
    if (!field_times_exist(run)) {
        return (struct layout){.offsets = run->data};
    }
    assert(run->count > 1);
    packed_read_back(run->data + run->end, &times);
    return (struct layout){.soonest_ms = load(times.data, SOONEST_SIZE),
                           .width = (times.size - SOONEST_SIZE) / (run->count / 2),
                           .offsets = times.data + SOONEST_SIZE};
}

static uint64_t time_at(const struct layout *layout, uint32_t index)
{
    const uint64_t offset = load(layout->offsets + index * layout->width, layout->width);
    return offset == 0 ? 0 : layout->soonest_ms + offset - 1;
}

uint64_t field_times_soonest(const struct packed *run)
{
    return layout_of_run(run).soonest_ms;
}

uint64_t field_times_at(const struct packed *run, uint32_t index)
{
    const struct layout layout = layout_of_run(run);
    return time_at(&layout, index);
}

void field_times_read(const struct packed *run, struct field_times *out)
{
    const struct layout layout = layout_of_run(run);
    out->count = run->count / 2;
    for (uint32_t i = 0; i < out->count; i++) {
        out->expire_at_ms[i] = time_at(&layout, i);
    }
}

/* ---- writing ---- */

static struct layout layout_for(const struct field_times *times)
{
    struct layout layout = {.soonest_ms = UINT64_MAX};
    uint64_t latest_ms = 0;
    for (uint32_t i = 0; i < times->count; i++) {
        const uint64_t at_ms = times->expire_at_ms[i];
        layout.soonest_ms = at_ms != 0 && at_ms < layout.soonest_ms ? at_ms : layout.soonest_ms;
        latest_ms = at_ms > latest_ms ? at_ms : latest_ms;
    }
    assert(latest_ms <= FIELD_EXPIRY_MS_MAX);
    for (uint64_t rest = latest_ms == 0 ? 0 : latest_ms - layout.soonest_ms + 1; rest != 0;
         rest >>= 8) {
        layout.width++;
    }
    return layout;
}

size_t field_times_size(const struct field_times *times)
{
    const size_t width = layout_for(times).width;
    return width == 0 ? 0 : packed_entry_size(SOONEST_SIZE + times->count * width);
}

void field_times_write(const struct field_times *times, struct packed *run, uint32_t offset)
{
    const struct layout layout = layout_for(times);
    run->end = offset;
    run->count = 2 * times->count;
    if (layout.width == 0) {
        return;
    }
    const size_t size = SOONEST_SIZE + times->count * layout.width;
    run->end += (uint32_t)packed_entry_size(size);
    run->count++;
    assert(run->end <= run->capacity);
    char *at = save(packed_frame(run->data + offset, size), SOONEST_SIZE, layout.soonest_ms);
    for (uint32_t i = 0; i < times->count; i++) {
        const uint64_t at_ms = times->expire_at_ms[i];
        at = save(at, layout.width, at_ms == 0 ? 0 : at_ms - layout.soonest_ms + 1);
    }
}
