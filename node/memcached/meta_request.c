/* Parses the meta commands of the text protocol: mg, ms, md, ma and me. */
#include "node/memcached/text_protocol.h"

#define OPAQUE_SIZE_MAX 32 /* with its letter */
#define BAD_TOKEN "CLIENT_ERROR bad token in command line format"
#define BAD_FLAG "CLIENT_ERROR invalid or duplicate flag" /* of md and ma, whatever is wrong */
#define LONG_OPAQUE "CLIENT_ERROR opaque token too long"

/* A request whose flags have been read. */
struct meta {
    struct bytes key;
    struct bytes key_as_sent;
    struct item_options options;
    uint8_t position[128]; /* of each flag that is given, in the line; otherwise 0 */
    char mode;             /* the argument of M */
    bool has_long_opaque;
    char decoded_key[MEMCACHED_KEY_SIZE_MAX];
    char returns[LINE_WORDS_MAX + OPAQUE_SIZE_MAX + 1 + sizeof(uint64_t)]; /* see text_protocol.h */
};

static bool has(const struct meta *meta, char flag)
{
    return meta->position[(unsigned char)flag] != 0;
}

/* `option` if the request has the flag; otherwise 0. */
static unsigned option_if(const struct meta *meta, char flag, enum item_option option)
{
    return has(meta, flag) ? (unsigned)option : 0;
}

static void refuse(struct translator *self, const char *error)
{
    translator_answer(self, (struct pending_head){0}, error);
}

/* Returns the error; NULL if there is none. */
static const char *read_flag(struct meta *meta, char flag, struct bytes token)
{
    struct item_options *options = &meta->options;
    switch (flag) {
    case 'b':
        meta->key = (struct bytes){meta->decoded_key,
                                   word_decode_base64(meta->key_as_sent, meta->decoded_key)};
        return meta->key.size > 0 ? NULL : "CLIENT_ERROR error decoding key";
    case 'N': return word_to_time(token, &options->vivify) ? NULL : BAD_TOKEN;
    case 'T': return word_to_time(token, &options->expiry) ? NULL : BAD_TOKEN;
    case 'R': return word_to_time(token, &options->recache) ? NULL : BAD_TOKEN;
    case 'C': return word_to_uint64(token, &options->compare) ? NULL : BAD_TOKEN;
    case 'E': return word_to_uint64(token, &options->new_token) ? NULL : BAD_TOKEN;
    case 'F': return word_to_uint32(token, &options->client_flags) ? NULL : TEXT_BAD_FORMAT;
    case 'J':
        return word_to_uint64(token, &options->initial)
                   ? NULL
                   : "CLIENT_ERROR invalid numeric initial value";
    case 'D':
        return word_to_uint64(token, &options->delta) ? NULL
                                                      : "CLIENT_ERROR invalid numeric delta value";
    case 'M':
        if (token.size != 1) {
            return "CLIENT_ERROR incorrect length for M token";
        }
        meta->mode = token.data[0];
        return NULL;
    case 'O': meta->has_long_opaque = token.size >= OPAQUE_SIZE_MAX; return NULL;
    default: return NULL;
    }
}

/* Reads the key, and the flags from the word `first` on. As in memcached, a command ignores the
 * flags of other commands, and the last error counts. Returns the error; NULL if there is none. */
static const char *read_flags(struct meta *meta, const struct line *line, size_t first)
{
    static const bool known[128] = {
        ['b'] = 1, ['c'] = 1, ['f'] = 1, ['h'] = 1, ['k'] = 1, ['l'] = 1, ['q'] = 1,
        ['s'] = 1, ['t'] = 1, ['u'] = 1, ['v'] = 1, ['x'] = 1, ['C'] = 1, ['D'] = 1,
        ['E'] = 1, ['F'] = 1, ['I'] = 1, ['J'] = 1, ['L'] = 1, ['M'] = 1, ['N'] = 1,
        ['O'] = 1, ['P'] = 1, ['R'] = 1, ['T'] = 1};
    meta->key = meta->key_as_sent = line->words[1];
    meta->options = (struct item_options){0};
    memset(meta->position, 0, sizeof(meta->position));
    meta->mode = 0;
    meta->has_long_opaque = false;
    const char *error = NULL;
    for (size_t i = first; i < line->count; i++) {
        const struct bytes word = line->words[i];
        const unsigned char flag = (unsigned char)word.data[0];
        if (flag >= 127 || meta->position[flag] != 0) {
            return "CLIENT_ERROR duplicate flag";
        }
        if (!known[flag]) {
            return "CLIENT_ERROR invalid flag";
        }
        meta->position[flag] = (uint8_t)i;
        const char *fault = read_flag(meta, (char)flag, bytes_after(word, 1));
        error = fault != NULL ? fault : error;
    }
    return error;
}

/* False after an error reply. */
static bool check_line(struct translator *self, const struct line *line, const char *too_many)
{
    translator_count(self, MEMCACHED_CMD_META, 1);
    const char *error = line->words[1].size > MEMCACHED_KEY_SIZE_MAX ? TEXT_BAD_FORMAT
                        : line->count == LINE_WORDS_MAX              ? too_many
                                                                     : NULL;
    if (error != NULL) {
        refuse(self, error);
    }
    return error == NULL;
}

/* Makes the entry for the reply. `returned` has the letters that this command returns, besides k
 * and O. They are written to meta->returns from `at` on. */
static struct pending make_pending(struct meta *meta, const struct line *line, const char *returned,
                                   char *at)
{
    for (size_t i = 2; i < line->count; i++) {
        const struct bytes word = line->words[i];
        const char flag = word.data[0];
        if (meta->position[flag & 127] != i) {
            continue; /* the size of ms */
        }
        if (flag == 'O') {
            *at++ = RETURN_OPAQUE;
            *at++ = (char)(word.size - 1);
            at = put_bytes(at, bytes_after(word, 1));
        } else if (flag == 'k') {
            *at++ = has(meta, 'b') ? RETURN_BASE64_KEY : 'k';
        } else if (strchr(returned, flag) != NULL) {
            const bool is_early =
                flag == 't' && (meta->position['T'] > i || meta->position['N'] > i);
            *at++ = (char)(is_early ? RETURN_TTL_BEFORE : flag);
        }
    }
    const unsigned traits = TRAIT_META | (has(meta, 'q') ? TRAIT_QUIET : 0u);
    return (struct pending){.head = {.traits = (uint8_t)traits},
                            .key = has(meta, 'k') ? meta->key_as_sent : BYTES_LITERAL(""),
                            .detail = {meta->returns, (size_t)(at - meta->returns)}};
}

/* memcached applies the flags in their order. So of N and T, the later one sets the expiry of a new
 * item. */
static void order_expiries(struct meta *meta)
{
    if (meta->position['T'] > meta->position['N']) {
        meta->options.vivify = meta->options.expiry;
    }
}

void meta_get(struct translator *self, const struct line *line)
{
    struct meta meta;
    if (!check_line(self, line, "CLIENT_ERROR options flags are too long")) {
        return;
    }
    const char *error = read_flags(&meta, line, 2);
    if (error != NULL || meta.has_long_opaque) {
        refuse(self, error != NULL ? error : LONG_OPAQUE);
        return;
    }
    char *at = meta.returns;
    if (has(&meta, 'C')) {
        *at++ = RETURN_UNLESS;
        at = mempcpy(at, &meta.options.compare, sizeof(uint64_t));
    }
    struct pending pending = make_pending(&meta, line, "cfhlst", at);
    pending.head.operation = has(&meta, 'T') ? OPERATION_TOUCH : OPERATION_GET;
    pending.head.traits |= has(&meta, 'v') ? TRAIT_VALUE : 0;
    const unsigned changes = option_if(&meta, 'T', ITEM_EXPIRY) |
                             option_if(&meta, 'N', ITEM_VIVIFY) |
                             option_if(&meta, 'R', ITEM_RECACHE);
    const bool needs_details =
        has(&meta, 't') || has(&meta, 'l') || (has(&meta, 's') && !has(&meta, 'v'));
    const bool touches_first = has(&meta, 'T') && meta.position['T'] < meta.position['R'];
    meta.options.given =
        changes | ITEM_MAY_WIN | option_if(&meta, 'c', ITEM_NEED_TOKEN) |
        option_if(&meta, 'C', ITEM_NEED_TOKEN) | option_if(&meta, 'u', ITEM_NO_ACCESS) |
        (has(&meta, 'v') ? 0u : ITEM_NO_VALUE) | (needs_details ? ITEM_DETAILS : 0u) |
        (touches_first ? ITEM_TOUCH_FIRST : 0u) |
        (has(&meta, 'N') ? option_if(&meta, 'E', ITEM_NEW_TOKEN) : 0u);
    order_expiries(&meta);
    translator_set_options(self, &meta.options);
    translator_send_item(self, &pending, changes != 0 ? ITEM_COMMAND_GETEX : ITEM_COMMAND_GET,
                         meta.key);
}

static bool read_store_mode(char letter, enum item_mode *out)
{
    switch (letter) {
    case 0:
    case 'S': *out = ITEM_SET; return true;
    case 'E': *out = ITEM_ADD; return true;
    case 'R': *out = ITEM_REPLACE; return true;
    case 'A': *out = ITEM_APPEND; return true;
    case 'P': *out = ITEM_PREPEND; return true;
    default: return false;
    }
}

void meta_set(struct translator *self, const struct line *line)
{
    struct meta meta;
    struct item_options *options = &meta.options;
    size_t size = 0;
    if (!word_to_size(line->words[2], &size)) {
        refuse(self, TEXT_BAD_FORMAT);
        return;
    }
    if (!check_line(self, line, "CLIENT_ERROR options flags too long")) {
        translator_skip(self, size + 2);
        return;
    }
    const char *error = read_flags(&meta, line, 3);
    if (error == NULL && !read_store_mode(meta.mode, &options->mode)) {
        error = "CLIENT_ERROR invalid mode for ms M token";
    }
    if (error != NULL || meta.has_long_opaque) {
        refuse(self, error != NULL ? error : LONG_OPAQUE);
        translator_skip(self, size + 2);
        return;
    }
    /* With C, a replace is a cas. An add ignores C. */
    const bool is_cas =
        has(&meta, 'C') && (options->mode == ITEM_SET || options->mode == ITEM_REPLACE);
    const bool extends = options->mode == ITEM_APPEND || options->mode == ITEM_PREPEND;
    options->mode = is_cas ? ITEM_SET : options->mode;
    options->given = option_if(&meta, 'F', ITEM_CLIENT_FLAGS) | option_if(&meta, 'T', ITEM_EXPIRY) |
                     option_if(&meta, 'E', ITEM_NEW_TOKEN) | option_if(&meta, 's', ITEM_DETAILS) |
                     (options->mode != ITEM_SET ? ITEM_MODE : 0u);
    if (is_cas) {
        options->given |= ITEM_COMPARE | option_if(&meta, 'I', ITEM_INVALIDATE);
    } else if (extends) {
        options->given |= option_if(&meta, 'C', ITEM_COMPARE) | option_if(&meta, 'N', ITEM_VIVIFY);
    }
    struct pending pending = make_pending(&meta, line, "cs", meta.returns);
    pending.head.operation = is_cas ? OPERATION_CAS : OPERATION_STORE;
    translator_begin_store(self, &pending, meta.key, options, size);
}

void meta_delete(struct translator *self, const struct line *line)
{
    struct meta meta;
    if (!check_line(self, line, "CLIENT_ERROR options flags too long")) {
        return;
    }
    const char *error = read_flags(&meta, line, 2);
    if (error != NULL || meta.has_long_opaque) {
        refuse(self, error != NULL ? BAD_FLAG : LONG_OPAQUE);
        return;
    }
    struct pending pending = make_pending(&meta, line, "", meta.returns);
    pending.head.operation = OPERATION_DELETE;
    meta.options.given =
        option_if(&meta, 'C', ITEM_COMPARE) | option_if(&meta, 'x', ITEM_EMPTY) |
        option_if(&meta, 'I', ITEM_INVALIDATE) | option_if(&meta, 'T', ITEM_EXPIRY) |
        option_if(&meta, 'F', ITEM_CLIENT_FLAGS) | option_if(&meta, 'E', ITEM_NEW_TOKEN);
    translator_set_options(self, &meta.options);
    translator_send_item(self, &pending, ITEM_COMMAND_DEL, meta.key);
}

void meta_arithmetic(struct translator *self, const struct line *line)
{
    struct meta meta;
    if (!check_line(self, line, "CLIENT_ERROR options flags too long")) {
        return;
    }
    const char *error = read_flags(&meta, line, 2) != NULL ? BAD_FLAG : NULL;
    const bool down = meta.mode == 'D' || meta.mode == '-';
    if (error == NULL && !down && meta.mode != 0 && meta.mode != 'I' && meta.mode != '+') {
        error = "CLIENT_ERROR invalid mode for ma M token";
    }
    if (error != NULL || meta.has_long_opaque) {
        refuse(self, error != NULL ? error : LONG_OPAQUE);
        return;
    }
    struct pending pending = make_pending(&meta, line, "ct", meta.returns);
    pending.head.operation = down ? OPERATION_DECR : OPERATION_INCR;
    pending.head.traits |= has(&meta, 'v') ? TRAIT_VALUE : 0;
    meta.options.given = option_if(&meta, 'D', ITEM_DELTA) | option_if(&meta, 'N', ITEM_VIVIFY) |
                         option_if(&meta, 'J', ITEM_INITIAL) | option_if(&meta, 'T', ITEM_EXPIRY) |
                         option_if(&meta, 'C', ITEM_COMPARE) |
                         option_if(&meta, 'E', ITEM_NEW_TOKEN) |
                         option_if(&meta, 't', ITEM_DETAILS) | (down ? ITEM_DECREMENT : 0u);
    order_expiries(&meta);
    translator_set_options(self, &meta.options);
    translator_send_item(self, &pending, ITEM_COMMAND_INCR, meta.key);
}

void meta_debug(struct translator *self, const struct line *line)
{
    translator_count(self, MEMCACHED_CMD_META, 1);
    char decoded[MEMCACHED_KEY_SIZE_MAX];
    struct bytes key = line->words[1];
    if (line->count > 2 && key.size <= MEMCACHED_KEY_SIZE_MAX &&
        bytes_equal(line->words[2], BYTES_LITERAL("b"))) {
        key = (struct bytes){decoded, word_decode_base64(key, decoded)};
    }
    if (key.size == 0 || key.size > MEMCACHED_KEY_SIZE_MAX) {
        refuse(self, TEXT_BAD_FORMAT);
        return;
    }
    const struct pending pending = {.head = {.operation = OPERATION_DEBUG}, .key = line->words[1]};
    translator_set_options(
        self, &(struct item_options){.given = ITEM_NO_VALUE | ITEM_NO_ACCESS | ITEM_DETAILS});
    translator_send_item(self, &pending, ITEM_COMMAND_GET, key);
}
