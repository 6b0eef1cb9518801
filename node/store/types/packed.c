#include "node/store/types/packed.h"

#include <assert.h>

static char *frame_long(char *at, size_t size)
{
    assert(size <= UINT32_MAX);
    const uint32_t size32 = (uint32_t)size;
    char *data = at + 1 + sizeof(size32);
    *at = (char)PACKED_LONG;
    memcpy(at + 1, &size32, sizeof(size32));
    memcpy(data + size, &size32, sizeof(size32));
    data[size + sizeof(size32)] = (char)PACKED_LONG;
    return data;
}

char *packed_frame(char *at, size_t size)
{
    if (size > PACKED_SHORT_MAX) {
        return frame_long(at, size);
    }
    at[0] = at[1 + size] = (char)size;
    return at + 1;
}

/* Puts the value into its frame, which begins at `at`. */
static char *fill_frame(const char *at, char *data, struct bytes value)
{
    if (value.size > 0) {
        memcpy(data, value.data, value.size);
    }
    return data + value.size + (data - at);
}

char *packed_write(char *at, struct bytes value)
{
    return fill_frame(at, packed_frame(at, value.size), value);
}

char *packed_write_long(char *at, struct bytes value)
{
    return fill_frame(at, frame_long(at, value.size), value);
}

size_t packed_check(struct bytes run, size_t at, struct bytes *value)
{
    size_t left = run.size - at;
    if (left < 2 ||
        ((unsigned char)run.data[at] >= PACKED_LONG && left < 2 * (1 + sizeof(uint32_t)))) {
        return 0;
    }
    (void)packed_read(run.data + at, value);
    size_t taken = packed_entry_size(value->size);
    size_t length_size = (size_t)(value->data - (run.data + at));
    if (taken > left || length_size != packed_length_size(value->size)) {
        return 0;
    }
    struct bytes back;
    const char *end = run.data + at + taken;
    if (end[-1] != run.data[at] || packed_read_back(end, &back) != run.data + at) {
        return 0;
    }
    return taken;
}

uint32_t packed_seek(const struct packed *run, uint32_t index)
{
    assert(index <= run->count);
    struct bytes value;
    const char *at;
    if (index <= run->count / 2) {
        at = run->data + run->start;
        for (uint32_t i = 0; i < index; i++) {
            at = packed_read(at, &value);
        }
    } else {
        at = run->data + run->end;
        for (uint32_t i = run->count; i > index; i--) {
            at = packed_read_back(at, &value);
        }
    }
    return (uint32_t)(at - run->data);
}

/* The part of the run before `offset` goes to `start`, and the rest to `rest`. */
static void spread(struct packed *run, uint32_t offset, uint32_t start, uint32_t rest)
{
    uint32_t before = offset - run->start;
    uint32_t behind = run->end - offset;
    /* Both may move the same way: the one that is ahead goes first. */
    if (start > run->start) {
        memmove(run->data + rest, run->data + offset, behind);
        memmove(run->data + start, run->data + run->start, before);
    } else {
        memmove(run->data + start, run->data + run->start, before);
        memmove(run->data + rest, run->data + offset, behind);
    }
    run->start = start;
    run->end = rest + behind;
}

char *packed_open(struct packed *run, uint32_t offset, uint32_t size)
{
    assert(packed_room(run) >= size);
    uint32_t before = offset - run->start;
    uint32_t behind = run->end - offset;
    uint32_t start = run->start;
    bool near_start = before <= behind;
    if (near_start && start >= size) {
        start -= size;
    } else if (near_start || run->capacity - run->end < size) {
        /* No room at the end that is near. What is left goes to both, so that a run which is added
         * to at one end and taken from at the other is moved as a whole only once in a while. */
        start = (packed_room(run) - size) / 2;
    }
    spread(run, offset, start, start + before + size);
    return run->data + start + before;
}

void packed_insert(struct packed *run, uint32_t offset, struct bytes value)
{
    packed_write(packed_open(run, offset, (uint32_t)packed_entry_size(value.size)), value);
    run->count++;
}

void packed_remove(struct packed *run, uint32_t from, uint32_t to, uint32_t count)
{
    assert(count <= run->count);
    uint32_t before = from - run->start;
    uint32_t behind = run->end - to;
    if (before < behind) {
        memmove(run->data + to - before, run->data + run->start, before);
        run->start += to - from;
    } else {
        memmove(run->data + from, run->data + to, behind);
        run->end -= to - from;
    }
    run->count -= count;
}
