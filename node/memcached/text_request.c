/* Parses the lines of the text protocol. meta_request.c has the meta commands. */
#include "node/memcached/text_protocol.h"

#include "node/resp/request_parser.h"

#define TLS_HANDSHAKE 0x16 /* the first byte of a TLS connection */
#define COMMAND_KEYS_MAX 128
#define BAD_EXPIRY "CLIENT_ERROR invalid exptime argument"

static const struct pending_head plain;

/* ---- get, gets, gat and gats ---- */

static void end_get(struct translator *self, const char *text, enum expecting next)
{
    translator_answer(self, plain, text);
    self->expecting = next;
}

/* The size of the line end at the front of the input; 0 if there is none. */
static inline size_t line_end_size(const char *at, const char *end)
{
    if (at < end && *at == '\n') {
        return 1;
    }
    return end - at >= 2 && at[0] == '\r' && at[1] == '\n' ? 2 : 0;
}

enum key_end { KEY_CUT_SHORT, KEY_TOO_LONG, KEY_BEFORE_MORE, KEY_BEFORE_LINE_END };

/* Takes the next key off the input, with the spaces and the line end behind it. The key is empty if
 * the input has none that is whole and valid. */
static inline enum key_end take_key(struct bytes *input, struct bytes *key)
{
    const char *end = input->data + input->size;
    const char *at = input->data;
    while (at < end && *at == ' ') {
        at++;
    }
    const char *start = at;
    const char *limit =
        end - at > MEMCACHED_KEY_SIZE_MAX + 2 ? at + MEMCACHED_KEY_SIZE_MAX + 2 : end;
    while (at < limit && ((unsigned char)*at > ' ' || (*at != ' ' && *at != '\n'))) {
        at++;
    }
    *input = (struct bytes){start, (size_t)(end - start)};
    *key = (struct bytes){start, 0};
    if (at == end && at - start < MEMCACHED_KEY_SIZE_MAX + 2) {
        return KEY_CUT_SHORT;
    }
    at -= at < limit && at > start && at[0] == '\n' && at[-1] == '\r';
    if (TORC_UNLIKELY(at - start > MEMCACHED_KEY_SIZE_MAX)) {
        *input = (struct bytes){at, (size_t)(end - at)};
        return KEY_TOO_LONG;
    }
    key->size = (size_t)(at - start);
    while (at < end && *at == ' ') {
        at++;
    }
    const size_t line_end = line_end_size(at, end);
    *input = (struct bytes){at + line_end, (size_t)(end - at) - line_end};
    return line_end == 0 ? KEY_BEFORE_MORE : KEY_BEFORE_LINE_END;
}

/* True if the next key may go into the same command. Keys share a command so that each other node
 * is asked once. But the node builds a command's reply whole, so large values are fetched singly.
 */
static inline bool may_add_key(const struct translator *self, size_t count)
{
    return self->get.operation == OPERATION_GET && count < COMMAND_KEYS_MAX &&
           count * self->last_value_size < COMMAND_REPLY_BYTES;
}

size_t text_read_keys(struct translator *self, struct bytes input)
{
    struct bytes keys[COMMAND_KEYS_MAX];
    struct bytes rest = input;
    size_t count = 0;
    enum key_end end;
    do {
        end = take_key(&rest, &keys[count]);
        count += keys[count].size > 0;
    } while (end == KEY_BEFORE_MORE && may_add_key(self, count));
    const bool is_last = end == KEY_BEFORE_LINE_END;
    self->expecting = is_last ? EXPECTING_REQUEST : EXPECTING_KEY;
    if (TORC_LIKELY(count > 0)) {
        translator_send_keys(self, keys, count, is_last);
    } else if (is_last) {
        end_get(self, "END", EXPECTING_REQUEST);
    }
    if (TORC_UNLIKELY(end == KEY_TOO_LONG)) {
        end_get(self, TEXT_BAD_FORMAT, EXPECTING_LINE_END);
    }
    return input.size - rest.size;
}

static bool has_long_key(struct bytes keys)
{
    while (keys.size > MEMCACHED_KEY_SIZE_MAX) {
        if (word_take(&keys).size > MEMCACHED_KEY_SIZE_MAX) {
            return true;
        }
    }
    return false;
}

/* `rest` is the visible part of the line behind the name. Returns where the keys begin. */
static const char *begin_get(struct translator *self, struct bytes name, struct bytes rest)
{
    const bool touches = name.data[1] == 'a';
    const bool with_token = name.size == 4;
    struct bytes behind = rest;
    while (behind.size > 0 && behind.data[0] == ' ') {
        behind = bytes_after(behind, 1);
    }
    int64_t expiry = 0;
    if (TORC_UNLIKELY(behind.size == 0)) {
        end_get(self, "ERROR", EXPECTING_LINE_END);
    } else if (touches && !word_to_time(word_take(&behind), &expiry)) {
        end_get(self, BAD_EXPIRY, EXPECTING_LINE_END);
    } else if (TORC_UNLIKELY(has_long_key(behind))) {
        end_get(self, TEXT_BAD_FORMAT, EXPECTING_LINE_END);
    } else {
        self->options_size = 0;
        if (touches || with_token) {
            const unsigned given =
                (touches ? ITEM_EXPIRY : 0u) | (with_token ? ITEM_NEED_TOKEN : 0u);
            translator_set_options(self, &(struct item_options){.given = given, .expiry = expiry});
        }
        self->get = (struct pending_head){.operation = touches ? OPERATION_TOUCH : OPERATION_GET,
                                          .traits = TRAIT_VALUE | (with_token ? TRAIT_TOKEN : 0)};
        self->expecting = EXPECTING_KEY;
    }
    return behind.data;
}

static inline bool is_get(struct bytes name)
{
    return (name.size == 3 || (name.size == 4 && name.data[3] == 's')) &&
           (memcmp(name.data, "get", 3) == 0 || memcmp(name.data, "gat", 3) == 0);
}

/* ---- the other classic commands ---- */

static struct pending_head head_of(const struct line *line, enum operation operation)
{
    const bool quiet = bytes_equal(line->words[line->count - 1], BYTES_LITERAL("noreply"));
    return (struct pending_head){.operation = (uint8_t)operation,
                                 .traits = quiet ? TRAIT_QUIET : 0};
}

/* False after the error for a key that is too long. */
static bool check_key(struct translator *self, const struct line *line, struct pending_head head)
{
    if (TORC_UNLIKELY(line->words[1].size > MEMCACHED_KEY_SIZE_MAX)) {
        translator_answer(self, head, TEXT_BAD_FORMAT);
        return false;
    }
    return true;
}

/* The value of a line that is refused is skipped, so that it is not taken for commands. */
static void store(struct translator *self, const struct line *line, enum item_mode mode,
                  enum operation operation)
{
    const struct bytes *words = line->words;
    const struct pending pending = {.head = head_of(line, operation)};
    struct item_options options = {.mode = mode};
    size_t size = 0;
    const bool has_size = word_to_size(words[4], &size);
    if (!has_size || line->count > (operation == OPERATION_CAS ? 7 : 6) ||
        words[1].size > MEMCACHED_KEY_SIZE_MAX ||
        !word_to_uint32(words[2], &options.client_flags) ||
        !word_to_time(words[3], &options.expiry) ||
        (operation == OPERATION_CAS && !word_to_uint64(words[5], &options.compare))) {
        translator_answer(self, pending.head, TEXT_BAD_FORMAT);
        translator_skip(self, has_size ? size + 2 : 0);
        return;
    }
    options.given = (options.client_flags != 0 ? ITEM_CLIENT_FLAGS : 0u) |
                    (options.expiry != 0 ? ITEM_EXPIRY : 0u) | (mode != ITEM_SET ? ITEM_MODE : 0u) |
                    (operation == OPERATION_CAS ? ITEM_COMPARE : 0u);
    translator_begin_store(self, &pending, words[1], &options, size);
}

static void set(struct translator *self, const struct line *line)
{
    store(self, line, ITEM_SET, OPERATION_STORE);
}

static void add(struct translator *self, const struct line *line)
{
    store(self, line, ITEM_ADD, OPERATION_STORE);
}

static void replace(struct translator *self, const struct line *line)
{
    store(self, line, ITEM_REPLACE, OPERATION_STORE);
}

static void append(struct translator *self, const struct line *line)
{
    store(self, line, ITEM_APPEND, OPERATION_STORE);
}

static void prepend(struct translator *self, const struct line *line)
{
    store(self, line, ITEM_PREPEND, OPERATION_STORE);
}

static void cas(struct translator *self, const struct line *line)
{
    store(self, line, ITEM_SET, OPERATION_CAS);
}

/* Old clients send a time of 0 behind the key. */
static void delete_key(struct translator *self, const struct line *line)
{
    struct pending pending = {.head = head_of(line, OPERATION_DELETE)};
    pending.head.traits = line->count > 2 ? pending.head.traits : 0;
    const bool has_zero = line->count > 2 && bytes_equal(line->words[2], BYTES_LITERAL("0"));
    if (line->count != 2u + has_zero + pending_has(&pending, TRAIT_QUIET)) {
        translator_answer(self, pending.head, TEXT_BAD_FORMAT ".  Usage: delete <key> [noreply]");
    } else if (check_key(self, line, pending.head)) {
        self->options_size = 0;
        translator_send_item(self, &pending, ITEM_COMMAND_DEL, line->words[1]);
    }
}

static void count(struct translator *self, const struct line *line)
{
    const bool down = line->words[0].data[0] == 'd';
    const struct pending pending = {.head = head_of(line, down ? OPERATION_DECR : OPERATION_INCR)};
    struct item_options options = {.given = ITEM_DELTA | (down ? ITEM_DECREMENT : 0u)};
    if (!check_key(self, line, pending.head)) {
        return;
    }
    if (!word_to_uint64(line->words[2], &options.delta)) {
        translator_answer(self, pending.head, "CLIENT_ERROR invalid numeric delta argument");
        return;
    }
    translator_set_options(self, &options);
    translator_send_item(self, &pending, ITEM_COMMAND_INCR, line->words[1]);
}

static void touch(struct translator *self, const struct line *line)
{
    const struct pending pending = {.head = head_of(line, OPERATION_TOUCH)};
    struct item_options options = {.given = ITEM_EXPIRY | ITEM_NO_VALUE};
    if (!check_key(self, line, pending.head)) {
        return;
    }
    if (!word_to_time(line->words[2], &options.expiry)) {
        translator_answer(self, pending.head, BAD_EXPIRY);
        return;
    }
    translator_set_options(self, &options);
    translator_send_item(self, &pending, ITEM_COMMAND_GETEX, line->words[1]);
}

static void flush_all(struct translator *self, const struct line *line)
{
    const struct pending_head head = head_of(line, OPERATION_FLUSH);
    int64_t time = 0;
    if (line->count > (head.traits != 0 ? 2 : 1) && !word_to_time(line->words[1], &time)) {
        translator_answer(self, head, BAD_EXPIRY);
    } else {
        translator_send_flush(self, head, time);
    }
}

static void stats(struct translator *self, const struct line *line)
{
    if (!translator_send_stats(self, plain, line->count > 1 ? line->words[1] : BYTES_LITERAL(""))) {
        translator_answer(self, plain, "ERROR");
    }
}

static void config(struct translator *self, const struct line *line)
{
    if (!bytes_equal(line->words[1], BYTES_LITERAL("get")) ||
        !translator_send_config(self, plain, line->words[2])) {
        translator_answer(self, plain, "ERROR");
    }
}

/* It has no effect: the level of the log is an option of the node. */
static void verbosity(struct translator *self, const struct line *line)
{
    uint32_t level;
    translator_answer(self, head_of(line, OPERATION_FIXED),
                      word_to_uint32(line->words[1], &level) ? "OK" : TEXT_BAD_FORMAT);
}

static void quit(struct translator *self, const struct line *line)
{
    (void)line;
    translator_quit(self, (struct pending_head){.traits = TRAIT_QUIET}, "");
}

/* ---- lines ---- */

#define NAME(text)                                                                                 \
    {                                                                                              \
        text, sizeof(text) - 1                                                                     \
    }

/* The most frequent commands come first. */
static const struct text_command {
    struct bytes name;
    uint8_t words_min, words_max;
    void (*handle)(struct translator *self, const struct line *line);
    const char *reply; /* if there is no `handle` */
} commands[] = {
    {NAME("set"), 5, LINE_WORDS_MAX, set, NULL},
    {NAME("mg"), 2, LINE_WORDS_MAX, meta_get, NULL},
    {NAME("ms"), 2, LINE_WORDS_MAX, meta_set, NULL},
    {NAME("mn"), 1, LINE_WORDS_MAX, NULL, "MN"},
    {NAME("md"), 2, LINE_WORDS_MAX, meta_delete, NULL},
    {NAME("ma"), 2, LINE_WORDS_MAX, meta_arithmetic, NULL},
    {NAME("delete"), 2, 4, delete_key, NULL},
    {NAME("add"), 5, LINE_WORDS_MAX, add, NULL},
    {NAME("cas"), 5, LINE_WORDS_MAX, cas, NULL},
    {NAME("incr"), 3, 4, count, NULL},
    {NAME("decr"), 3, 4, count, NULL},
    {NAME("touch"), 3, 4, touch, NULL},
    {NAME("replace"), 5, LINE_WORDS_MAX, replace, NULL},
    {NAME("append"), 5, LINE_WORDS_MAX, append, NULL},
    {NAME("prepend"), 5, LINE_WORDS_MAX, prepend, NULL},
    {NAME("me"), 1, LINE_WORDS_MAX, meta_debug, NULL},
    {NAME("version"), 1, LINE_WORDS_MAX, NULL, "VERSION " MEMCACHED_VERSION},
    {NAME("stats"), 1, LINE_WORDS_MAX, stats, NULL},
    {NAME("config"), 3, 3, config, NULL},
    {NAME("flush_all"), 1, 3, flush_all, NULL},
    {NAME("verbosity"), 2, 3, verbosity, NULL},
    {NAME("quit"), 1, LINE_WORDS_MAX, quit, NULL},
    {NAME("shutdown"), 1, LINE_WORDS_MAX, NULL, "ERROR: shutdown not enabled"},
};

/* True for a line that only an HTTP request has, even if its first line did not look like one. */
static bool reveals_http(const struct line *line)
{
    return bytes_equal_nocase(line->words[0], "post") ||
           bytes_equal_nocase(line->words[0], "host:") ||
           bytes_begin_with(line->words[line->count - 1], BYTES_LITERAL("HTTP/"));
}

static void handle_line(struct translator *self, const struct line *line)
{
    const struct text_command *end = commands + sizeof(commands) / sizeof(commands[0]);
    const struct text_command *command = commands;
    while (command < end && !bytes_equal(command->name, line->words[0])) {
        command++;
    }
    if (TORC_UNLIKELY(command == end) && reveals_http(line)) {
        translator_refuse_http(self);
    } else if (command == end || line->count < command->words_min ||
               line->count > command->words_max) {
        translator_answer(self, plain, "ERROR");
    } else if (command->handle == NULL) {
        translator_answer(self, plain, command->reply);
    } else {
        command->handle(self, line);
    }
}

/* A login is a `set` of any key, whose value is "user password". `used` is the size of the line.
 * Returns as text_read_request does. */
static size_t read_login(struct translator *self, const struct line *line, struct bytes input,
                         size_t used)
{
    size_t size = 0;
    if (line->count < 5 || !bytes_equal(line->words[0], BYTES_LITERAL("set")) ||
        !word_to_size(line->words[4], &size)) {
        reveals_http(line) ? translator_refuse_http(self)
                           : translator_answer(self, plain, "CLIENT_ERROR unauthenticated");
        return used;
    }
    if (size > LINE_SIZE_MAX) {
        translator_answer(self, plain, "CLIENT_ERROR unauthenticated");
        translator_skip(self, size + 2);
        return used;
    }
    if (input.size < used + size + 2) {
        return 0;
    }
    struct bytes rest = {input.data + used, size};
    const struct bytes user = word_take(&rest);
    if (memcmp(input.data + used + size, "\r\n", 2) != 0) {
        translator_answer(self, plain, "CLIENT_ERROR bad command line termination");
    } else if (rest.size < 2) {
        translator_answer(self, plain, "CLIENT_ERROR bad authentication token format");
    } else {
        translator_send_login(self, plain, user, bytes_after(rest, 1));
    }
    return used + size + 2;
}

size_t text_read_request(struct translator *self, struct bytes input)
{
    if (TORC_UNLIKELY(!self->has_begun) && input.data[0] == TLS_HANDSHAKE) {
        translator_refuse(self, plain, "CLIENT_ERROR this port does not speak TLS");
        return input.size;
    }
    const size_t visible = input.size < LINE_SIZE_MAX ? input.size : LINE_SIZE_MAX;
    const char *line_end = memchr(input.data, '\n', visible);
    if (line_end == NULL && visible < LINE_SIZE_MAX) {
        return 0;
    }
    const size_t used = line_end != NULL ? (size_t)(line_end - input.data) + 1 : visible;
    struct bytes rest = {input.data, used - (line_end != NULL)};
    if (TORC_UNLIKELY(!self->has_begun) && request_is_http_line(rest)) {
        translator_refuse_http(self);
        return used;
    }
    self->has_begun = true;
    rest.size -= rest.size > 0 && rest.data[rest.size - 1] == '\r';
    const bool must_log_in = TORC_UNLIKELY(*self->anonymous) && !self->is_logging_in;
    const struct bytes name = word_take(&rest);
    if (is_get(name) && !must_log_in) {
        return (size_t)(begin_get(self, name, rest) - input.data);
    }
    if (TORC_UNLIKELY(line_end == NULL)) {
        translator_refuse(self, plain, "CLIENT_ERROR line too long");
        return used;
    }
    struct line line;
    line_split(&line, name, rest);
    if (must_log_in) {
        return read_login(self, &line, input, used);
    }
    handle_line(self, &line);
    return used;
}
