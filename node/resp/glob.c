#include "node/resp/glob.h"

#include "base/min_max.h"

#include <assert.h>
#include <stddef.h>
#include <string.h>

/* Work is counted in units: the time to compare one byte of the pattern. */
#define UNITS_PER_STEP 8
#define TRY_UNITS 4               /* to begin a comparison at a new place */
#define TABLE_UNITS 512           /* for a table without classes */
#define SKIPPED_BYTES_PER_UNIT 64 /* of the text, by memchr */
#define SCANNED_BYTES_PER_UNIT 2  /* of the text, with a table */
#define SKIP_SIZE 4096            /* the meter may stop a search after so many bytes */
#define SCAN_SIZE 256
#define TABLE_ELEMENTS 64 /* one for each bit of a word */

struct match {
    const char *pattern_end, *text_end;
    bool nocase;
    struct meter *meter;
    uint64_t units;  /* used so far */
    bool is_stopped; /* by the meter */
};

/* The elements between two stars, or behind the last one. Each takes one byte of the text. */
struct segment {
    const char *begin, *end;
    size_t count;
    uint64_t table_units;
};

static unsigned fold(unsigned char c, bool nocase)
{
    return nocase && c >= 'A' && c <= 'Z' ? (unsigned)(c - 'A' + 'a') : c;
}

/* `at` is just behind the '['. Moves it behind the class. Not inlined, so that match_one is small
 * enough to be. */
static __attribute__((noinline)) bool match_class(const char **at, const char *end, unsigned char c,
                                                  bool nocase)
{
    const char *p = *at;
    bool negated = p < end && *p == '^';
    if (negated) {
        p++;
    }
    bool matched = false;
    for (; p < end && *p != ']'; p++) {
        if (*p == '\\' && end - p >= 2) {
            p++;
            matched |= (unsigned char)*p == c;
        } else if (end - p >= 3 && p[1] == '-') {
            /* The end of a range is taken as it is, even when it is a ']' or a backslash. */
            unsigned char first = (unsigned char)p[0];
            unsigned char last = (unsigned char)p[2];
            unsigned low = fold(first < last ? first : last, nocase);
            unsigned high = fold(first < last ? last : first, nocase);
            unsigned folded = fold(c, nocase);
            matched |= folded >= low && folded <= high;
            p += 2;
        } else {
            matched |= fold((unsigned char)*p, nocase) == fold(c, nocase);
        }
    }
    *at = p < end ? p + 1 : end;
    return matched != negated;
}

/* Matches one byte against the pattern's next element, and moves behind it. */
static inline bool match_one(const char **at, const char *end, unsigned char c, bool nocase)
{
    const char *p = (*at)++;
    switch (*p) {
    case '?': return true;
    case '[': return match_class(at, end, c, nocase);
    case '\\':
        if (end - p >= 2) {
            p = (*at)++;
        }
        break;
    default: break;
    }
    return (unsigned char)*p == c || (nocase && fold((unsigned char)*p, true) == fold(c, true));
}

/* False: stop. */
static inline bool spend(struct match *match, uint64_t units)
{
    const uint64_t steps = (match->units % UNITS_PER_STEP + units) / UNITS_PER_STEP;
    match->units += units;
    match->is_stopped = match->is_stopped || (steps > 0 && !meter_spend(match->meter, steps));
    return !match->is_stopped;
}

/* True if the element at `p` matches only the byte `*p`. */
static bool is_literal(const struct match *match, const char *p)
{
    return !match->nocase && *p != '?' && *p != '[' && *p != '\\';
}

/* Reads the segment at `p`, but not more than `count_max` elements of it. */
static struct segment read_segment(const struct match *match, const char *p, size_t count_max)
{
    struct segment segment = {.begin = p, .table_units = TABLE_UNITS};
    for (; p < match->pattern_end && *p != '*' && segment.count < count_max; segment.count++) {
        const char *element = p;
        (void)match_one(&p, match->pattern_end, 0, false);
        if (segment.count < TABLE_ELEMENTS && *element != '?' && !is_literal(match, element)) {
            segment.table_units += 256 * (uint64_t)(p - element);
        }
    }
    segment.end = p;
    return segment;
}

/* The text must have room for the segment at `t`. */
static bool is_at(struct match *match, const struct segment *segment, const char *t)
{
    const char *p = segment->begin;
    bool matches = true;
    while (matches && p < segment->end) {
        matches = match_one(&p, match->pattern_end, (unsigned char)*t++, match->nocase);
    }
    return spend(match, TRY_UNITS + (uint64_t)(p - segment->begin)) && matches;
}

/* Sets bit i of table[c] if element i of the segment matches the byte c. */
static void fill_table(const struct match *match, const struct segment *segment, uint64_t *table)
{
    uint64_t any = 0;
    const char *p = segment->begin;
    for (size_t i = 0; i < min_u64(segment->count, TABLE_ELEMENTS); i++) {
        const char *element = p;
        if (*element == '?' || is_literal(match, element)) {
            *(*element == '?' ? &any : &table[(unsigned char)*element]) |= UINT64_C(1) << i;
            p++;
            continue;
        }
        for (unsigned c = 0; c < 256; c++) {
            p = element;
            const bool takes = match_one(&p, match->pattern_end, (unsigned char)c, match->nocase);
            table[c] |= (uint64_t)takes << i;
        }
    }
    for (unsigned c = 0; c < 256; c++) {
        table[c] |= any;
    }
}

/* As find, but reads each byte of the text once: Shift-And (Baeza-Yates and Gonnet, CACM 1992).
 * Bit i of `state` says that the first i + 1 elements end at this byte. A segment that is longer
 * than the table is compared wherever its beginning is found. */
static const char *find_by_table(struct match *match, const struct segment *segment, const char *t)
{
    const size_t count = min_u64(segment->count, TABLE_ELEMENTS);
    assert(count > 0);
    const char *end = match->text_end - (segment->count - count);
    const uint64_t found = UINT64_C(1) << (count - 1);
    uint64_t table[256] = {0};
    uint64_t state = 0;
    if (!spend(match, segment->table_units)) {
        return NULL;
    }
    fill_table(match, segment, table);
    while (t < end && spend(match, SCAN_SIZE / SCANNED_BYTES_PER_UNIT)) {
        for (const char *pause = t + min_u64((size_t)(end - t), SCAN_SIZE); t < pause;) {
            state = (state << 1 | 1) & table[(unsigned char)*t++];
            if ((state & found) != 0 && (is_at(match, segment, t - count) || match->is_stopped)) {
                return match->is_stopped ? NULL : t - count;
            }
        }
    }
    return NULL;
}

/* The first place of the segment in the text, from `t` on; NULL = none, or stopped. It tries one
 * place after the other, until that has cost more than a table would have. */
static const char *find(struct match *match, const struct segment *segment, const char *t)
{
    const char *first = t;
    const char *end = match->text_end - segment->count + 1;
    const uint64_t units_max = match->units + segment->table_units;
    while (t < end && !match->is_stopped) {
        if (match->units > units_max + (uint64_t)(t - first) / SCANNED_BYTES_PER_UNIT) {
            return find_by_table(match, segment, t);
        }
        const size_t size = min_u64((size_t)(end - t), SKIP_SIZE);
        const char *next = is_literal(match, segment->begin) ? memchr(t, *segment->begin, size) : t;
        const size_t skipped = next == NULL ? size : (size_t)(next - t);
        if (spend(match, skipped / SKIPPED_BYTES_PER_UNIT) && next != NULL &&
            is_at(match, segment, next)) {
            return next;
        }
        t += skipped + (next != NULL);
    }
    return NULL;
}

/* `p` is at a star. The last segment must end the text. Each other one takes its first place, which
 * leaves the most text for those behind it. */
static bool match_segments(struct match *match, const char *p, const char *t)
{
    for (;;) {
        const char *stars = p;
        while (p < match->pattern_end && *p == '*') {
            p++;
        }
        const size_t left = (size_t)(match->text_end - t);
        const struct segment segment = read_segment(match, p, left + 1);
        if (!spend(match, (uint64_t)(segment.end - stars)) || segment.count > left) {
            return false;
        }
        if (segment.end == match->pattern_end) {
            return is_at(match, &segment, match->text_end - segment.count);
        }
        t = find(match, &segment, t);
        if (t == NULL) {
            return false;
        }
        t += segment.count;
        p = segment.end;
    }
}

bool glob_match_metered(struct bytes pattern, struct bytes text, bool nocase, struct meter *meter)
{
    const char *begin = pattern.size == 0 ? "" : pattern.data;
    const char *p = begin;
    const char *t = text.size == 0 ? "" : text.data;
    struct match match = {.pattern_end = p + pattern.size,
                          .text_end = t + text.size,
                          .nocase = nocase,
                          .meter = meter};
    bool matches = true;
    while (matches && p < match.pattern_end && *p != '*') {
        matches =
            t < match.text_end && match_one(&p, match.pattern_end, (unsigned char)*t++, nocase);
    }
    if (!spend(&match, UNITS_PER_STEP + (uint64_t)(p - begin)) || !matches) {
        return false;
    }
    return p == match.pattern_end ? t == match.text_end : match_segments(&match, p, t);
}

bool glob_searches(struct bytes pattern)
{
    unsigned star_runs = 0;
    bool follows_star = false;
    for (const char *p = pattern.data; pattern.size > 0 && p < pattern.data + pattern.size;) {
        star_runs += *p == '*' && !follows_star;
        follows_star = *p == '*';
        (void)match_one(&p, pattern.data + pattern.size, 0, false);
    }
    return star_runs > 1;
}

bool glob_match(struct bytes pattern, struct bytes text, bool nocase)
{
    return glob_match_metered(pattern, text, nocase, &METER_UNLIMITED);
}
