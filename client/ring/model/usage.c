#include "client/ring/model/usage.h"

#include "base/text.h"

#include <math.h>
#include <stdlib.h>

#define NUMBER_SIZE 32
#define NUMBER_MAX 1e20 /* above any true figure */

/* 0 for anything but a number. */
static double number_of(struct bytes text)
{
    char copy[NUMBER_SIZE] = "";
    if (text.size > 0 && text.size < sizeof(copy)) {
        memcpy(copy, text.data, text.size);
    }
    const double number = strtod(copy, NULL);
    return fabs(number) < NUMBER_MAX ? number : 0;
}

static double count_of(struct bytes list, const char *name)
{
    return fmax(number_of(text_item(list, name)), 0);
}

/* ---- prefixes ---- */

static struct prefix_name name_of(struct bytes list)
{
    const struct bytes hex = text_item(list, "name");
    struct prefix_name name = {0};
    for (; name.size < hex.size / 2 && name.size < PREFIX_TEXT_SIZE; name.size++) {
        name.text[name.size] = (char)(text_hex_value(hex.data[2 * name.size]) * 16 +
                                      text_hex_value(hex.data[2 * name.size + 1]));
    }
    return name;
}

void prefix_sums_add(struct prefix_sums *sums, const struct prefix_sums *more)
{
    sums->keys += more->keys;
    sums->bytes += more->bytes;
    sums->flash += more->flash;
    sums->lasting += more->lasting;
    sums->reads += more->reads;
    sums->hits += more->hits;
    sums->writes += more->writes;
    sums->evictions += more->evictions;
}

bool prefix_list_read(struct prefix_list *list, struct bytes text)
{
    bool is_reply = false;
    while (text.size > 0) {
        struct bytes value = text_trim(text_take_line(&text));
        const struct bytes field = text_take_until(&value, ':');
        if (bytes_equal(field, BYTES_LITERAL("prefixes"))) {
            is_reply = true;
            list->inside = name_of(value);
            list->period_ms = fmax(list->period_ms, count_of(value, "period_ms"));
            list->sampled_keys += count_of(value, "sampled_keys");
            list->busy_slots += count_of(value, "busy_slots");
        } else if (bytes_begin_with(field, BYTES_LITERAL("prefix"))) {
            const struct prefix_kind kind = {
                name_of(value),
                {count_of(value, "keys"), count_of(value, "bytes"), count_of(value, "lasting"),
                 count_of(value, "reads"), count_of(value, "hits"), count_of(value, "writes"),
                 count_of(value, "evictions"), count_of(value, "flash")}};
            buf_append(&list->kinds, &kind, sizeof(kind));
        }
    }
    return is_reply;
}

static int by_name(const void *left, const void *right)
{
    const struct prefix_kind *a = left;
    const struct prefix_kind *b = right;
    return bytes_compare(prefix_name_bytes(&a->name), prefix_name_bytes(&b->name));
}

static int larger_first(const void *left, const void *right)
{
    const struct prefix_sums *a = &((const struct prefix_kind *)left)->sums;
    const struct prefix_sums *b = &((const struct prefix_kind *)right)->sums;
    return a->bytes == b->bytes ? by_name(left, right) : a->bytes > b->bytes ? -1 : 1;
}

void prefix_list_finish(struct prefix_list *list)
{
    const size_t count = prefix_list_count(list);
    if (count == 0) {
        return;
    }
    struct prefix_kind *kinds = prefix_list_at(list, 0);
    size_t kept = 1;
    qsort(kinds, count, sizeof(*kinds), by_name);
    for (size_t i = 1; i < count; i++) {
        if (by_name(&kinds[kept - 1], &kinds[i]) == 0) {
            prefix_sums_add(&kinds[kept - 1].sums, &kinds[i].sums);
        } else {
            kinds[kept++] = kinds[i];
        }
    }
    list->kinds.end = list->kinds.start + kept * sizeof(*kinds);
    qsort(kinds, kept, sizeof(*kinds), larger_first);
}

/* ---- the curve ---- */

static void note_memory(struct curve *curve, double memory)
{
    if (memory > 0) {
        curve->memories_differ |= curve->limited_nodes > 0 && memory != curve->memory;
        curve->memory = curve->limited_nodes++ == 0 ? memory : curve->memory;
    }
}

bool curve_read(struct curve *curve, struct bytes text)
{
    bool is_reply = false;
    double memory = 0;
    size_t count = 0;
    while (text.size > 0) {
        struct bytes value = text_trim(text_take_line(&text));
        const struct bytes field = text_take_until(&value, ':');
        if (bytes_equal(field, BYTES_LITERAL("curve_memory"))) {
            is_reply = true;
            memory = number_of(value);
        } else if (bytes_equal(field, BYTES_LITERAL("curve_reads"))) {
            curve->reads += number_of(value);
        } else if (bytes_equal(field, BYTES_LITERAL("curve_misses"))) {
            curve->misses += number_of(value);
        } else if (bytes_equal(field, BYTES_LITERAL("curve_has_flash"))) {
            curve->has_flash = true;
        } else if (bytes_equal(field, BYTES_LITERAL("curve_has_enough_keys"))) {
            curve->lacks_keys |= memory > 0 && number_of(value) == 0;
        } else if (bytes_begin_with(field, BYTES_LITERAL("curve_point")) &&
                   count < CURVE_POINTS_MAX) {
            struct curve_point *point = &curve->points[count++];
            point->factor = count_of(value, "factor");
            point->memory += count_of(value, "memory");
            point->extra_misses += number_of(text_item(value, "extra_misses"));
            point->is_too_small |= bytes_equal(text_item(value, "fits"), BYTES_LITERAL("0"));
        }
    }
    note_memory(curve, memory);
    curve->point_count = count > curve->point_count ? count : curve->point_count;
    return is_reply;
}

bool curve_is_known(const struct curve *curve)
{
    return curve->limited_nodes > 0 && curve->reads >= CURVE_READS_MIN && !curve->lacks_keys;
}

double curve_hit_ratio(const struct curve *curve, const struct curve_point *point)
{
    return fmin(fmax(1 - (curve->misses + point->extra_misses) / curve->reads, 0), 1);
}

double curve_memory(const struct curve *curve, const struct curve_point *point)
{
    return floor(point->memory / (double)curve->limited_nodes);
}

static struct curve_point point_at(const struct curve *curve, double factor)
{
    for (size_t i = 0; i < curve->point_count; i++) {
        if (curve->points[i].factor == factor) {
            return curve->points[i];
        }
    }
    return (struct curve_point){0};
}

static double ratio_at(const struct curve *curve, double factor)
{
    const struct curve_point point = point_at(curve, factor);
    return curve_hit_ratio(curve, &point);
}

static void write_change(struct buf *out, double change)
{
    const double points = change < 0.0995 ? round(1000 * change) / 10 : round(100 * change);
    if (points > 0) {
        buf_append_format(out, "%g point%s", points, points == 1 ? "" : "s");
    } else {
        buf_append_text(out, "nothing");
    }
}

void curve_write_summary(struct buf *out, const struct curve *curve)
{
    if (curve->limited_nodes == 0) {
        buf_append_text(out, "No node has --memory, so no key is evicted and there is no curve.");
    } else if (curve->reads < CURVE_READS_MIN) {
        buf_append_format(out, "The nodes have not seen enough yet: %.0f of %d reads.",
                          curve->reads, CURVE_READS_MIN);
    } else if (curve->lacks_keys) {
        buf_append_text(out,
                        "The nodes have not seen enough yet: each needs about 1000 keys in use.");
    } else {
        if (point_at(curve, 0.5).is_too_small) {
            buf_append_text(out, "Half the memory would not hold the kept keys");
        } else {
            buf_append_text(out, "Half the memory would cost ");
            write_change(out, ratio_at(curve, 1) - ratio_at(curve, 0.5));
        }
        buf_append_text(out, ", and twice the memory would gain ");
        write_change(out, ratio_at(curve, 2) - ratio_at(curve, 1));
        buf_append_text(
            out, curve->has_flash ? ".\nEach size scales --flash-size as well as --memory." : ".");
    }
}
