#include "node/scripts/lua_pattern.h"

#include "node/scripts/engine_state.h"

#include <assert.h>
#include <ctype.h>
#include <string.h>

#define ESCAPE '%'
#define WORK_OF_CHARACTER 4u
#define DEPTH_MAX 1000

void matcher_init(struct matcher *matcher, lua_State *lua, struct bytes text, struct bytes pattern)
{
    matcher->lua = lua;
    matcher->text = text.data;
    matcher->text_end = text.data + text.size;
    matcher->pattern_end = pattern.data + pattern.size;
    matcher->engine = engine_of(lua);
    matcher->depth = 0;
    matcher->count = 0;
}

/* Like engine_work, for `count` characters. */
static inline void count_characters(const struct matcher *matcher, ptrdiff_t count)
{
    if (engine_add_work(matcher->engine, WORK_OF_CHARACTER * (size_t)count)) {
        engine_check(matcher->lua);
    }
}

/* ---- single characters ---- */

/* The position behind one item: a character, %x or [set]. */
static const char *item_end(const struct matcher *matcher, const char *at)
{
    const char *end = matcher->pattern_end;
    const char first = *at++;
    if (first == ESCAPE) {
        if (at == end) {
            luaL_error(matcher->lua, "malformed pattern (ends with '%%')");
        }
        return at + 1;
    }
    if (first != '[') {
        return at;
    }
    at += at < end && *at == '^';
    do { /* a ']' in front belongs to the set */
        if (at == end) {
            luaL_error(matcher->lua, "malformed pattern (missing ']')");
        }
        at += *at == ESCAPE && at + 1 < end ? 2 : 1;
    } while (at == end || *at != ']');
    return at + 1;
}

static bool in_class(unsigned char c, unsigned char class)
{
    int is;
    switch (tolower(class)) {
    case 'a': is = isalpha(c); break;
    case 'c': is = iscntrl(c); break;
    case 'd': is = isdigit(c); break;
    case 'l': is = islower(c); break;
    case 'p': is = ispunct(c); break;
    case 's': is = isspace(c); break;
    case 'u': is = isupper(c); break;
    case 'w': is = isalnum(c); break;
    case 'x': is = isxdigit(c); break;
    case 'z': is = c == 0; break;
    default: return class == c;
    }
    return (is != 0) != (isupper(class) != 0);
}

/* `at` is the '[', `end` the position behind the ']'. */
static bool in_set(unsigned char c, const char *at, const char *end)
{
    const char *last = end - 1;
    at++;
    const bool wanted = *at != '^';
    at += !wanted;
    while (at < last) {
        if (*at == ESCAPE && at + 1 < last) {
            if (in_class(c, (unsigned char)at[1])) {
                return wanted;
            }
            at += 2;
        } else if (at + 2 < last && at[1] == '-') {
            if ((unsigned char)at[0] <= c && c <= (unsigned char)at[2]) {
                return wanted;
            }
            at += 3;
        } else if ((unsigned char)*at++ == c) {
            return wanted;
        }
    }
    return !wanted;
}

static bool is_one(struct matcher *matcher, const char *at, const char *item, const char *end)
{
    count_characters(matcher, end - item);
    if (at >= matcher->text_end) {
        return false;
    }
    const unsigned char c = (unsigned char)*at;
    switch (*item) {
    case '.': return true;
    case ESCAPE: return in_class(c, (unsigned char)item[1]);
    case '[': return in_set(c, item, end);
    default: return (unsigned char)*item == c;
    }
}

/* ---- sequences ---- */

static const char *match(struct matcher *matcher, const char *at, const char *pattern);

static const char *match_most(struct matcher *matcher, const char *at, const char *item,
                              const char *end)
{
    ptrdiff_t count = 0;
    while (is_one(matcher, at + count, item, end)) {
        count++;
    }
    for (; count >= 0; count--) {
        const char *found = match(matcher, at + count, end + 1);
        if (found != NULL) {
            return found;
        }
    }
    return NULL;
}

static const char *match_least(struct matcher *matcher, const char *at, const char *item,
                               const char *end)
{
    for (;; at++) {
        const char *found = match(matcher, at, end + 1);
        if (found != NULL || !is_one(matcher, at, item, end)) {
            return found;
        }
    }
}

static const char *open_capture(struct matcher *matcher, const char *at, const char *pattern,
                                ptrdiff_t size)
{
    if (matcher->count == PATTERN_CAPTURES_MAX) {
        luaL_error(matcher->lua, "too many captures");
    }
    matcher->captures[matcher->count++] = (struct capture){at, size};
    const char *found = match(matcher, at, pattern);
    matcher->count -= found == NULL;
    return found;
}

static const char *close_capture(struct matcher *matcher, const char *at, const char *pattern)
{
    int index = matcher->count - 1;
    while (index >= 0 && matcher->captures[index].size != CAPTURE_OPEN) {
        index--;
    }
    if (index < 0) {
        luaL_error(matcher->lua, "invalid pattern capture");
    }
    matcher->captures[index].size = at - matcher->captures[index].start;
    const char *found = match(matcher, at, pattern);
    if (found == NULL) {
        matcher->captures[index].size = CAPTURE_OPEN;
    }
    return found;
}

/* %bxy: from an x to the y that belongs to it. */
static const char *match_balanced(struct matcher *matcher, const char *at, const char *pair)
{
    if (pair + 1 >= matcher->pattern_end) {
        luaL_error(matcher->lua, "unbalanced pattern");
    }
    if (at >= matcher->text_end || *at != pair[0]) {
        return NULL;
    }
    size_t open = 1;
    while (++at < matcher->text_end) {
        count_characters(matcher, 1);
        if (*at == pair[1]) {
            if (--open == 0) {
                return at + 1;
            }
        } else if (*at == pair[0]) {
            open++;
        }
    }
    return NULL;
}

/* %1: the same text as a capture. */
static const char *match_capture(struct matcher *matcher, const char *at, char digit)
{
    const int index = digit - '1';
    if (index < 0 || index >= matcher->count || matcher->captures[index].size == CAPTURE_OPEN) {
        luaL_error(matcher->lua, "invalid capture index");
    }
    const struct capture *capture = &matcher->captures[index];
    const size_t size = (size_t)capture->size;
    count_characters(matcher, 1 + (capture->size > 0 ? capture->size / 8 : 0));
    return (size_t)(matcher->text_end - at) >= size && memcmp(at, capture->start, size) == 0
               ? at + size
               : NULL;
}

/* %f[set]: the border between characters that are not in the set and those that are. */
static bool is_frontier(const struct matcher *matcher, const char *at, const char *set,
                        const char *end)
{
    const char before = (char)(at == matcher->text ? '\0' : at[-1]);
    const char after = (char)(at == matcher->text_end ? '\0' : *at);
    count_characters(matcher, end - set);
    return !in_set((unsigned char)before, set, end) && in_set((unsigned char)after, set, end);
}

/* Matches %b, %f or a back reference, and sets *handled if the item is one of these. Returns where
 * the text continues, or NULL, and moves *pattern past the item. */
static const char *match_special(struct matcher *matcher, const char *at, const char **pattern,
                                 bool *handled)
{
    const char *item = *pattern;
    const char kind = (char)(item + 1 < matcher->pattern_end ? item[1] : '\0');
    *handled = true;
    if (kind == 'b') {
        *pattern = item + 4;
        return match_balanced(matcher, at, item + 2);
    }
    if (kind == 'f') {
        if (item + 2 >= matcher->pattern_end || item[2] != '[') {
            luaL_error(matcher->lua, "missing '[' after '%%f' in pattern");
        }
        *pattern = item_end(matcher, item + 2);
        return is_frontier(matcher, at, item + 2, *pattern) ? at : NULL;
    }
    if (kind >= '0' && kind <= '9') {
        *pattern = item + 2;
        return match_capture(matcher, at, kind);
    }
    *handled = false;
    return at;
}

static const char *match_items(struct matcher *matcher, const char *at, const char *pattern)
{
    while (pattern < matcher->pattern_end) {
        const char *next = pattern + 1;
        if (*pattern == '(') {
            return next < matcher->pattern_end && *next == ')'
                       ? open_capture(matcher, at, next + 1, CAPTURE_POSITION)
                       : open_capture(matcher, at, next, CAPTURE_OPEN);
        }
        if (*pattern == ')') {
            return close_capture(matcher, at, next);
        }
        if (*pattern == '$' && next == matcher->pattern_end) {
            return at == matcher->text_end ? at : NULL;
        }
        if (*pattern == ESCAPE) {
            bool handled;
            at = match_special(matcher, at, &pattern, &handled);
            if (at == NULL) {
                return NULL;
            }
            if (handled) {
                continue;
            }
        }
        const char *end = item_end(matcher, pattern);
        const char repeat = (char)(end < matcher->pattern_end ? *end : '\0');
        if (repeat == '*') {
            return match_most(matcher, at, pattern, end);
        }
        if (repeat == '-') {
            return match_least(matcher, at, pattern, end);
        }
        const bool one = is_one(matcher, at, pattern, end);
        if (repeat == '+') {
            return one ? match_most(matcher, at + 1, pattern, end) : NULL;
        }
        if (repeat == '?') {
            const char *found = one ? match(matcher, at + 1, end + 1) : NULL;
            if (found != NULL) {
                return found;
            }
            pattern = end + 1;
        } else if (one) {
            at++;
            pattern = end;
        } else {
            return NULL;
        }
    }
    return at;
}

static const char *match(struct matcher *matcher, const char *at, const char *pattern)
{
    if (++matcher->depth > DEPTH_MAX) {
        luaL_error(matcher->lua, "pattern too complex");
    }
    count_characters(matcher, 1);
    const char *found = match_items(matcher, at, pattern);
    matcher->depth--;
    return found;
}

const char *matcher_try(struct matcher *matcher, const char *at, const char *pattern)
{
    assert(at != NULL);
    matcher->count = 0;
    return match(matcher, at, pattern);
}

/* ---- captures ---- */

void matcher_push(struct matcher *matcher, int index, const char *from, const char *to)
{
    lua_State *lua = matcher->lua;
    if (index >= matcher->count) {
        if (index != 0) {
            luaL_error(lua, "invalid capture index");
        }
        lua_pushlstring(lua, from, (size_t)(to - from));
        return;
    }
    const struct capture *capture = &matcher->captures[index];
    if (capture->size == CAPTURE_OPEN) {
        luaL_error(lua, "unfinished capture");
    }
    if (capture->size == CAPTURE_POSITION) {
        lua_pushinteger(lua, capture->start - matcher->text + 1);
    } else {
        lua_pushlstring(lua, capture->start, (size_t)capture->size);
    }
}

int matcher_push_all(struct matcher *matcher, const char *from, const char *to)
{
    const int count = matcher->count == 0 && from != NULL ? 1 : matcher->count;
    luaL_checkstack(matcher->lua, count, "too many captures");
    for (int i = 0; i < count; i++) {
        matcher_push(matcher, i, from, to);
    }
    return count;
}
