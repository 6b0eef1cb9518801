#include "node/admin/command_syntax.h"

#include "base/bytes.h"

#include <assert.h>
#include <string.h>

#define ARGUMENTS_MAX 160 /* of one command, with their groups */
#define NAME_SIZE_MAX 32

struct argument {
    const char *type;
    struct bytes name;
    struct bytes token; /* size 0 = none */
    bool optional, multiple, multiple_token;
    struct argument *first; /* of a block, or of a oneof */
    struct argument *next;
};

struct parser {
    const char *at;
    size_t count;
    struct argument arguments[ARGUMENTS_MAX];
};

/* ---- parsing ---- */

static struct argument *add(struct parser *parser, struct argument argument)
{
    assert(parser->count < ARGUMENTS_MAX);
    parser->arguments[parser->count] = argument;
    return &parser->arguments[parser->count++];
}

/* Consumes the text, and the spaces behind it, if it comes next. */
static bool take(struct parser *parser, const char *text)
{
    if (strncmp(parser->at, text, strlen(text)) != 0) {
        return false;
    }
    parser->at += strlen(text);
    parser->at += strspn(parser->at, " ");
    return true;
}

static struct argument *parse_word(struct parser *parser)
{
    static const char *const suffixes[][2] = {{":int", "integer"},   {":string", "string"},
                                              {":double", "double"}, {":time", "unix-time"},
                                              {":key", "key"},       {":pattern", "pattern"}};
    const struct bytes word = {parser->at, strcspn(parser->at, " ])")};
    assert(word.size > 0);
    parser->at += word.size;
    (void)take(parser, "");
    if (strcspn(word.data, "abcdefghijklmnopqrstuvwxyz") >= word.size) {
        return add(parser, (struct argument){.type = "pure-token", .name = word, .token = word});
    }
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(suffixes[0]); i++) {
        const size_t size = strlen(suffixes[i][0]);
        if (word.size > size && memcmp(word.data + word.size - size, suffixes[i][0], size) == 0) {
            return add(parser, (struct argument){.type = suffixes[i][1],
                                                 .name = {word.data, word.size - size}});
        }
    }
    const char *type = bytes_equal(word, bytes_of("key"))       ? "key"
                       : bytes_equal(word, bytes_of("pattern")) ? "pattern"
                                                                : "string";
    return add(parser, (struct argument){.type = type, .name = word});
}

/* Wraps several arguments in a group. A single argument is returned as it is. */
static struct argument *group(struct parser *parser, const char *type, struct argument *first)
{
    assert(first != NULL);
    return first->next == NULL
               ? first
               : add(parser, (struct argument){.type = type, .name = first->name, .first = first});
}

static struct argument *parse_sequence(struct parser *parser);

/* NOLINTNEXTLINE(misc-no-recursion): as deep as the brackets of the table */
static struct argument *parse_alternatives(struct parser *parser, const char *end)
{
    struct argument *first = NULL;
    struct argument **link = &first;
    do {
        *link = group(parser, "block", parse_sequence(parser));
        link = &(*link)->next;
    } while (take(parser, "|"));
    const bool closed = take(parser, end);
    assert(closed);
    return group(parser, "oneof", first);
}

/* NOLINTNEXTLINE(misc-no-recursion): as above */
static struct argument *parse_argument(struct parser *parser)
{
    const bool optional = take(parser, "[");
    struct argument *argument = optional            ? parse_alternatives(parser, "]")
                                : take(parser, "(") ? parse_alternatives(parser, ")")
                                                    : parse_word(parser);
    argument->optional = argument->optional || optional;
    if (take(parser, "...")) {
        argument->multiple = true;
        argument->multiple_token = argument->token.size > 0;
    }
    return argument;
}

static bool is_token(const struct argument *argument)
{
    return strcmp(argument->type, "pure-token") == 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): as above */
static struct argument *parse_sequence(struct parser *parser)
{
    struct argument *first = NULL;
    struct argument *last = NULL;
    while (*parser->at != '\0' && strchr("|])", *parser->at) == NULL) {
        struct argument *argument = parse_argument(parser);
        if (last != NULL && is_token(last) && !last->optional && !argument->optional &&
            argument->token.size == 0) {
            argument->token = last->token;
            *last = *argument;
        } else {
            *(last == NULL ? &first : &last->next) = argument;
            last = argument;
        }
    }
    return first;
}

/* ---- the reply ---- */

static void reply_name(struct reply_writer *reply, const char *field, struct bytes name)
{
    char lower[NAME_SIZE_MAX];
    assert(name.size <= sizeof(lower));
    for (size_t i = 0; i < name.size; i++) {
        const char letter = name.data[i];
        lower[i] = (char)(letter >= 'A' && letter <= 'Z' ? letter - 'A' + 'a' : letter);
    }
    reply_bulk_text(reply, field);
    reply_bulk(reply, (struct bytes){lower, name.size});
}

static void reply_flags(struct reply_writer *reply, const struct argument *argument)
{
    reply_bulk_text(reply, "flags");
    reply_set(reply, (size_t)argument->optional + argument->multiple + argument->multiple_token);
    if (argument->optional) {
        reply_simple(reply, "optional");
    }
    if (argument->multiple) {
        reply_simple(reply, "multiple");
    }
    if (argument->multiple_token) {
        reply_simple(reply, "multiple_token");
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): as above */
static void reply_arguments(struct reply_writer *reply, const struct argument *first)
{
    size_t count = 0;
    for (const struct argument *at = first; at != NULL; at = at->next) {
        count++;
    }
    reply_array(reply, count);
    for (const struct argument *at = first; at != NULL; at = at->next) {
        const bool has_token = at->token.size > 0;
        const bool has_flags = at->optional || at->multiple;
        reply_map(reply, (size_t)3 + has_token + has_flags);
        reply_name(reply, "name", at->name);
        reply_bulk_text(reply, "type");
        reply_bulk_text(reply, at->type);
        if (has_token) {
            const bool is_empty = bytes_equal(at->token, bytes_of("\"\""));
            reply_bulk_text(reply, "token");
            reply_bulk(reply, is_empty ? bytes_of("") : at->token);
        }
        if (has_flags) {
            reply_flags(reply, at);
        }
        if (at->first == NULL) {
            reply_name(reply, "display_text", at->name);
        } else {
            reply_bulk_text(reply, "arguments");
            reply_arguments(reply, at->first);
        }
    }
}

void command_syntax_reply(struct reply_writer *reply, const char *syntax)
{
    struct parser parser = {.at = syntax};
    const struct argument *first = parse_sequence(&parser);
    assert(*parser.at == '\0');
    reply_arguments(reply, first);
}
