#include "node/observe/monitor_feed.h"

#include <assert.h>
#include <string.h>

#define POSITIONS_PER_US 256 /* more bytes than a feed can get in a microsecond */

void monitor_feed_start(struct monitor_feed *feed, uint64_t now_us)
{
    const uint64_t by_clock = now_us * POSITIONS_PER_US;
    feed->first = by_clock > feed->first ? by_clock : feed->first + 1;
}

void monitor_feed_stop(struct monitor_feed *feed)
{
    feed->first += buf_size(&feed->lines) + 1; /* beyond the position of every monitor */
    buf_reset(&feed->lines, 0);
}

/* The size of the shortest run of whole lines at the front with at least `size` bytes, or of all
 * lines. */
static size_t whole_lines(struct bytes lines, size_t size)
{
    if (size >= lines.size) {
        return lines.size;
    }
    const char *end = memchr(lines.data + size - 1, '\n', lines.size - size + 1);
    assert(end != NULL);
    return (size_t)(end + 1 - lines.data);
}

void monitor_feed_add(struct monitor_feed *feed, struct bytes lines)
{
    if (buf_size(&feed->lines) + lines.size > FEED_BYTES_MAX) {
        /* Drop many lines at once: the buffer moves the rest to its front. */
        const size_t dropped = whole_lines(buf_bytes(&feed->lines), FEED_BYTES_MAX / 2);
        buf_consume(&feed->lines, dropped);
        feed->first += dropped;
    }
    buf_append(&feed->lines, lines.data, lines.size);
    if (feed->lines.failed) {
        monitor_feed_stop(feed); /* every monitor learns of the loss */
    }
}

struct bytes monitor_feed_read(const struct monitor_feed *feed, uint64_t *position, bool *lost)
{
    const struct bytes all = buf_size(&feed->lines) > 0 ? buf_bytes(&feed->lines) : bytes_of("");
    uint64_t offset = *position == FEED_FROM_NOW ? all.size : *position - feed->first;
    *lost = offset > all.size || (offset > 0 && all.data[offset - 1] != '\n');
    offset = *lost ? 0 : offset;
    struct bytes lines = bytes_after(all, offset);
    lines.size = whole_lines(lines, FEED_READ_BYTES);
    *position = feed->first + offset + lines.size;
    return lines;
}
