/*
 * PCRE2's own limit on matching starts again at each position of the text, and does not report how
 * much of the limit was used. So PCRE2 calls back before each item of the pattern, and the callback
 * counts the steps.
 */
#include "node/store/types/json/json_path_regex.h"

#include "base/error.h"

#include <stdlib.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#define PATTERN_SIZE_MAX 4096 /* keeps compiling short */
#define PATTERNS_CACHED 16    /* more than a filter is likely to have */
/* A group that repeats takes about 300 bytes each time. */
#define BACKTRACKING_KIB_MAX 16384
#define STEP_BYTES 16 /* of text that one item of the pattern scans */
/* To ignore case in a range of characters, PCRE2 looks at each of up to a million characters. */
#define CASELESS_RANGE_STEPS 65536
#define COMPILE_STEPS 512 /* even a short pattern, such as (a|b){900}, may compile to 64 KiB */

struct pattern {
    struct bytes text;
    bool whole;
    pcre2_code *code;    /* NULL: the pattern is invalid */
    uint64_t item_steps; /* for trying one item; named groups raise the cost */
};

struct regex_cache {
    pcre2_compile_context *compiling;
    pcre2_match_context *matching;
    pcre2_match_data *match;
    size_t compiled_count; /* ever; the oldest pattern makes room for a new pattern */
    struct pattern patterns[PATTERNS_CACHED];
};

struct matching {
    const struct pattern *pattern;
    struct json_budget *budget;
    size_t position; /* in the text, at the last callback */
    uint64_t weight; /* of the last item, for each character */
};

static bool contains(struct bytes text, const char *part)
{
    return memmem(text.data, text.size, part, strlen(part)) != NULL;
}

static uint64_t compile_steps(struct bytes text)
{
    bool beyond_ascii = contains(text, "\\x") || contains(text, "\\o") || contains(text, "\\N");
    uint64_t ranges = 0;
    for (size_t i = 0; i < text.size; i++) {
        beyond_ascii |= (unsigned char)text.data[i] >= 0x80;
        ranges += text.data[i] == '-';
    }
    const bool slow_ranges = beyond_ascii && contains(text, "(?");
    return COMPILE_STEPS + 4 * text.size + (slow_ranges ? ranges * CASELESS_RANGE_STEPS : 0);
}

/* True for `(?:`, for flags such as `(?i)` or `(?-s:`, and for the start of a named group. */
static bool is_plain_group(struct bytes item)
{
    size_t at = 2;
    at += at < item.size && item.data[at] == 'P';
    if (at + 1 < item.size && item.data[at] == '<') {
        return item.data[at + 1] != '=' && item.data[at + 1] != '!' && item.data[at + 1] != '*';
    }
    at = 2;
    while (at < item.size && memchr("imsxU-", item.data[at], 6) != NULL) {
        at++;
    }
    return at < item.size && (item.data[at] == ':' || item.data[at] == ')');
}

/* Returns 1 for an item that Redis does not know either. The matching could not see its work. */
static int refuse_extension(pcre2_callout_enumerate_block *block, void *context)
{
    const struct pattern *pattern = context;
    const struct bytes item = {pattern->text.data + block->pattern_position,
                               block->next_item_length};
    return bytes_begin_with(item, BYTES_LITERAL("(*")) ||
           bytes_begin_with(item, BYTES_LITERAL("\\X")) ||
           bytes_begin_with(item, BYTES_LITERAL("\\g")) ||
           (bytes_begin_with(item, BYTES_LITERAL("(?")) && !is_plain_group(item));
}

/* Leaves pattern->code NULL if the pattern is invalid. 0 or TORC_ENOMEM. */
static int compile(const struct regex_cache *cache, struct pattern *pattern)
{
    /* As in Redis: classes such as \w know Unicode, and `$` does not match before a last newline.
     * The search for possessive items is left out because its time is hard to bound. */
    const uint32_t options = PCRE2_UTF | PCRE2_UCP | PCRE2_DOLLAR_ENDONLY | PCRE2_AUTO_CALLOUT |
                             PCRE2_NEVER_BACKSLASH_C | PCRE2_NO_AUTO_CAPTURE |
                             PCRE2_NO_AUTO_POSSESS |
                             (pattern->whole ? PCRE2_ANCHORED | PCRE2_ENDANCHORED : 0);
    int error;
    PCRE2_SIZE error_offset;
    pattern->code = pcre2_compile((PCRE2_SPTR)pattern->text.data, pattern->text.size, options,
                                  &error, &error_offset, cache->compiling);
    if (pattern->code == NULL) {
        return error == PCRE2_ERROR_HEAP_FAILED ? TORC_ENOMEM : 0;
    }
    uint32_t highest_reference = 0;
    size_t frame_size = 0;
    pcre2_pattern_info(pattern->code, PCRE2_INFO_BACKREFMAX, &highest_reference);
    pcre2_pattern_info(pattern->code, PCRE2_INFO_FRAMESIZE, &frame_size);
    pattern->item_steps = 1 + frame_size / 512;
    if (highest_reference > 0 ||
        pcre2_callout_enumerate(pattern->code, refuse_extension, pattern) != 0) {
        pcre2_code_free(pattern->code);
        pattern->code = NULL;
    }
    return 0;
}

static int find_pattern(struct regex_cache *cache, const struct regex_search *search,
                        struct json_budget *budget, const struct pattern **out)
{
    for (size_t i = 0; i < PATTERNS_CACHED && i < cache->compiled_count; i++) {
        const struct pattern *pattern = &cache->patterns[i];
        if (pattern->whole == search->whole && bytes_equal(pattern->text, search->pattern)) {
            *out = pattern;
            return 0;
        }
    }
    if (!json_budget_spend(budget, compile_steps(search->pattern))) {
        return TORC_ETOOBIG;
    }
    struct pattern *pattern = &cache->patterns[cache->compiled_count++ % PATTERNS_CACHED];
    pcre2_code_free(pattern->code);
    *pattern = (struct pattern){.text = search->pattern, .whole = search->whole};
    *out = pattern;
    return compile(cache, pattern);
}

/* The n of an item such as `a{n,m}`, which may scan n characters and then fail where it began. */
static uint64_t least_repeats(struct bytes item)
{
    uint64_t most = 0;
    for (size_t i = 0; i < item.size; i++) {
        if (item.data[i] != '{') {
            continue;
        }
        uint64_t count = 0;
        while (i + 1 < item.size && item.data[i + 1] >= '0' && item.data[i + 1] <= '9' &&
               count <= UINT16_MAX) {
            count = 10 * count + (uint64_t)(item.data[++i] - '0');
        }
        most = count > most ? count : most;
    }
    return most;
}

/* Pays for the text that the last item has scanned, and for trying the next item. A long class of
 * characters costs more for each character. */
static int before_item(pcre2_callout_block *block, void *context)
{
    struct matching *matching = context;
    const struct bytes item = {matching->pattern->text.data + block->pattern_position,
                               block->next_item_length};
    const size_t position = block->current_position;
    const uint64_t scanned = position > matching->position ? position - matching->position : 0;
    const uint64_t weight = 1 + item.size / STEP_BYTES;
    const uint64_t steps = matching->pattern->item_steps * weight +
                           (scanned * matching->weight + least_repeats(item) * weight) / STEP_BYTES;
    matching->position = position;
    matching->weight = weight;
    return json_budget_spend(matching->budget, steps) ? 0 : PCRE2_ERROR_CALLOUT;
}

static struct regex_cache *cache_create(void)
{
    struct regex_cache *cache = calloc(1, sizeof(*cache));
    if (cache == NULL) {
        return NULL;
    }
    cache->compiling = pcre2_compile_context_create(NULL);
    cache->matching = pcre2_match_context_create(NULL);
    cache->match = pcre2_match_data_create(1, NULL);
    if (cache->compiling == NULL || cache->matching == NULL || cache->match == NULL) {
        regex_cache_destroy(cache);
        return NULL;
    }
    /* In RFC 9485, a dot matches neither CR nor LF. */
    pcre2_set_newline(cache->compiling, PCRE2_NEWLINE_ANYCRLF);
    pcre2_set_heap_limit(cache->matching, BACKTRACKING_KIB_MAX);
    pcre2_set_match_limit(cache->matching, UINT32_MAX);
    return cache;
}

void regex_cache_destroy(struct regex_cache *cache)
{
    for (size_t i = 0; i < PATTERNS_CACHED; i++) {
        pcre2_code_free(cache->patterns[i].code);
    }
    pcre2_match_data_free(cache->match);
    pcre2_match_context_free(cache->matching);
    pcre2_compile_context_free(cache->compiling);
    free(cache);
}

int regex_find(struct regex_cache **cache, const struct regex_search *search,
               struct json_budget *budget, bool *found)
{
    *found = false;
    /* PCRE2 checks the text's UTF-8, and searches for a first character, without calling back. */
    if (search->pattern.size > PATTERN_SIZE_MAX ||
        !json_budget_spend(budget, 1 + (search->text.size + search->pattern.size) / STEP_BYTES)) {
        return TORC_ETOOBIG;
    }
    if (*cache == NULL && (*cache = cache_create()) == NULL) {
        return TORC_ENOMEM;
    }
    struct matching matching = {.budget = budget, .weight = 1};
    const int status = find_pattern(*cache, search, budget, &matching.pattern);
    if (status != 0 || matching.pattern->code == NULL) {
        return status;
    }
    pcre2_set_callout((*cache)->matching, before_item, &matching);
    const int result = pcre2_match(matching.pattern->code, (PCRE2_SPTR)search->text.data,
                                   search->text.size, 0, 0, (*cache)->match, (*cache)->matching);
    *found = result >= 0;
    if (result >= 0 || result == PCRE2_ERROR_NOMATCH) {
        return 0;
    }
    return result == PCRE2_ERROR_NOMEMORY ? TORC_ENOMEM : TORC_ETOOBIG;
}
