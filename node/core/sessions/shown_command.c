#include "node/core/sessions/shown_command.h"

#include "node/resp/escape.h"
#include "node/resp/number.h"
#include "node/resp/reply.h"

#include <string.h>

#define ARRAY_WORDS_MAX 32
#define ARRAY_WORD_BYTES 128
#define QUOTING_BYTES 3 /* a space and two quotes */
#define SHA1_DIGITS 40
#define MORE_BYTES "... (%zu more bytes)"
#define MORE_WORDS "... (%zu more arguments)"

/* ---- passwords ---- */

static struct bytes word_as_sent(const struct shown_command *shown, size_t index)
{
    return index < shown->head_count ? shown->head[index] : shown->rest[index - shown->head_count];
}

static bool covers(const struct command_secret *secret, const struct shown_command *shown,
                   size_t index)
{
    if (secret->keyword == NULL) {
        return index >= secret->count;
    }
    for (size_t back = 1; back <= secret->count && back < index; back++) {
        if (bytes_equal_nocase(word_as_sent(shown, index - back), secret->keyword)) {
            return true;
        }
    }
    return false;
}

static struct bytes word_at(const struct shown_command *shown, size_t index)
{
    const struct command_secret *secrets = shown->command->secrets;
    for (size_t i = 0; secrets != NULL && secrets[i].count != 0; i++) {
        if (covers(&secrets[i], shown, index)) {
            return BYTES_LITERAL("(redacted)");
        }
    }
    return word_as_sent(shown, index);
}

/* ---- commands between nodes ---- */

static bool is_of_family(const struct command *command, const char *prefix)
{
    return strncmp(command->name, prefix, strlen(prefix)) == 0;
}

/* A key that the script has not declared is left out. See "Scripts" in
 * docs/internals/protocol.md. */
static bool show_script(struct shown_command *shown, const char *name, const struct bytes *argv,
                        size_t argc)
{
    enum { TEXT = 1, DECLARED, KEY_COUNT, FIRST_KEY };
    uint64_t declared = 0;
    uint64_t keys = 0;
    if (!parse_uint64(argv[DECLARED], &declared) || !parse_uint64(argv[KEY_COUNT], &keys) ||
        keys >= argc - FIRST_KEY) {
        return false;
    }
    const size_t first = FIRST_KEY + (declared == 0 ? keys : 0);
    *shown = (struct shown_command){.command = shown->command,
                                    .head = {bytes_of(name), argv[TEXT], argv[DECLARED]},
                                    .head_count = 3,
                                    .rest = argv + first,
                                    .rest_count = argc - first - 1}; /* without the caller */
    return true;
}

/* The script's text may follow its SHA-1, and is left out. */
static bool show_named_script(struct shown_command *shown, const struct bytes *argv, size_t argc)
{
    if (argv[1].size < SHA1_DIGITS || !show_script(shown, "EVALSHA", argv, argc)) {
        return false;
    }
    shown->head[1].size = SHA1_DIGITS;
    return true;
}

/* Shows the name, and the keys if there are any. */
static bool show_keys(struct shown_command *shown, const char *name, const struct bytes *argv,
                      size_t argc)
{
    const size_t first = (size_t)shown->command->first_key;
    const size_t end = command_keys_end(shown->command, argv, argc);
    shown->head[0] = bytes_of(name);
    shown->rest = argv + first;
    shown->rest_count = end > first ? end - first : 0;
    return true;
}

/* Shows a batch as its only command, if that is a part of a small MSET, DEL or UNLINK over slots.
 * Their client has sent no EXEC. See "Batches" in docs/internals/protocol.md. */
static bool show_split_write(struct shown_command *shown, const struct bytes *argv, size_t argc)
{
    const size_t watches_at = command_keys_end(shown->command, argv, argc);
    const size_t name_at = watches_at + 2;
    uint64_t size = 0;
    if (watches_at == 0 || name_at >= argc || !bytes_equal(argv[watches_at], BYTES_LITERAL("0")) ||
        !parse_uint64(argv[watches_at + 1], &size) || size != argc - name_at) {
        return false;
    }
    const struct bytes name = argv[name_at];
    if (!bytes_equal_nocase(name, "mset") && !bytes_equal_nocase(name, "del") &&
        !bytes_equal_nocase(name, "unlink")) {
        return false;
    }
    shown->head[0] = name;
    shown->rest = argv + name_at + 1;
    shown->rest_count = argc - name_at - 1;
    return true;
}

bool shown_command_init(struct shown_command *shown, const struct command *command,
                        const struct bytes *argv, size_t argc)
{
    *shown = (struct shown_command){.command = command,
                                    .head = {argv[0]},
                                    .head_count = 1,
                                    .rest = argv + 1,
                                    .rest_count = argc - 1};
    if ((command->flags & COMMAND_INTERNAL) == 0) {
        return true;
    }
    if (is_of_family(command, "torc.evalsha")) {
        return show_named_script(shown, argv, argc);
    }
    if (is_of_family(command, "torc.eval")) {
        return show_script(shown, "EVAL", argv, argc);
    }
    if (is_of_family(command, "torc.fcall")) {
        return show_script(shown, "FCALL", argv, argc);
    }
    if (is_of_family(command, "torc.batch")) {
        return show_split_write(shown, argv, argc) || show_keys(shown, "EXEC", argv, argc);
    }
    if (is_of_family(command, "torc.ft.part") &&
        argc > 2) { /* the client's command follows a head */
        shown->head[0] = argv[2];
        shown->rest = argv + 3;
        shown->rest_count = argc - 3;
        return true;
    }
    return is_of_family(command, "torc.scan") && show_keys(shown, "SCAN", argv, argc);
}

/* ---- writing ---- */

static void reply_cut_word(struct reply_writer *writer, struct bytes word)
{
    struct buf cut = {0};
    buf_append(&cut, word.data, ARRAY_WORD_BYTES);
    buf_append_format(&cut, MORE_BYTES, word.size - ARRAY_WORD_BYTES);
    reply_bulk(writer, buf_bytes(&cut));
    buf_deinit(&cut);
}

void shown_command_write_array(const struct shown_command *shown, struct buf *out)
{
    struct reply_writer writer = {.out = out, .protocol = 2};
    const size_t count = shown->head_count + shown->rest_count;
    const size_t kept = count > ARRAY_WORDS_MAX ? ARRAY_WORDS_MAX - 1 : count;
    reply_array(&writer, kept < count ? ARRAY_WORDS_MAX : count);
    for (size_t i = 0; i < kept; i++) {
        const struct bytes word = word_at(shown, i);
        if (word.size > ARRAY_WORD_BYTES) {
            reply_cut_word(&writer, word);
        } else {
            reply_bulk(&writer, word);
        }
    }
    if (kept < count) {
        reply_bulk_format(&writer, MORE_WORDS, count - kept);
    }
}

void shown_command_write_quoted(const struct shown_command *shown, struct buf *out)
{
    const size_t count = shown->head_count + shown->rest_count;
    size_t index = 0;
    for (size_t used = 0; index < count && used < SHOWN_LINE_BYTES; index++) {
        const struct bytes word = word_at(shown, index);
        const size_t room = SHOWN_LINE_BYTES - used;
        const size_t kept = word.size < room ? word.size : room;
        buf_append_text(out, " \"");
        escape_append(out, (struct bytes){word.data, kept});
        if (kept < word.size) {
            buf_append_format(out, MORE_BYTES, word.size - kept);
        }
        buf_append_text(out, "\"");
        used += kept + QUOTING_BYTES;
    }
    if (index < count) {
        buf_append_format(out, " \"" MORE_WORDS "\"", count - index);
    }
}

static void begin_line(const struct line_head *head, struct buf *out)
{
    buf_append_format(out, "+%llu.%06u [%u %s]", (unsigned long long)(head->at_us / 1000000),
                      (unsigned)(head->at_us % 1000000), head->database, head->client);
}

void shown_command_write_line(const struct line_head *head, const struct command *command,
                              const struct bytes *argv, size_t argc, struct buf *out)
{
    struct shown_command shown;
    if ((command->flags & (COMMAND_ADMIN | COMMAND_INTERNAL)) == 0 &&
        shown_command_init(&shown, command, argv, argc)) {
        begin_line(head, out);
        shown_command_write_quoted(&shown, out);
        buf_append_text(out, "\r\n");
    }
}

void shown_command_write_loss(const struct line_head *head, struct buf *out)
{
    begin_line(head, out);
    buf_append_text(out, " \"(lines were lost)\"\r\n");
}
