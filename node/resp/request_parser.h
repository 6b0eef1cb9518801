/*
 * The request parser: RESP2 arrays and inline commands. It works in place: it gets the unread bytes
 * of a connection, and returns arguments that borrow from them. It can resume: if a request arrives
 * in pieces, it reads the first piece twice and everything else once. It does not parse replies;
 * hiredis does.
 *
 * Source: the RESP specification. Limits and error texts are those of Redis 7. As in Redis, a line
 * of an array ends at its CR; the byte after that, and the two bytes after a bulk, are skipped
 * without a check. Unlike in Redis, inline commands may contain zero bytes, and the result never
 * depends on how the input was cut into pieces. HTTP and TLS are errors from their first line or
 * byte on, because somebody else may have chosen the lines inside them.
 */
#ifndef TORC_NODE_RESP_REQUEST_PARSER_H
#define TORC_NODE_RESP_REQUEST_PARSER_H

#include "base/attributes.h"
#include "base/bytes.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The arguments of many requests, one after the other. Owned by the worker, which reuses it for
 * every batch. */
struct argument_list {
    struct bytes *items;
    size_t count;
    size_t capacity;
};
void argument_list_init(struct argument_list *list);
void argument_list_deinit(struct argument_list *list);
/* Frees the memory of an unused list, if the list has grown large. */
void argument_list_trim(struct argument_list *list);

/* The error for an HTTP request. Callers recognise it by its address, and then log a warning: a
 * browser may have been sent to this port. */
extern const char request_error_http[];
/* True for "METHOD /path HTTP/1.1", without its LF. The method is not looked at: a web page may
 * name it like a command. */
bool request_is_http_line(struct bytes text);

enum request_status {
    REQUEST_COMPLETE,  /* a request; `consumed` is its size */
    REQUEST_EMPTY,     /* an empty line, *0 or *-1: consumed, needs no reply */
    REQUEST_MORE,      /* needs more input; `consumed` is 0; keep the bytes, in order */
    REQUEST_ERROR,     /* protocol error: reply with `error`, then close */
    REQUEST_NO_MEMORY, /* close; only request_parser_deinit may follow */
};

struct parsed_request {
    size_t first;     /* index in the argument list */
    size_t count;     /* number of arguments, with the command's name; >= 1 */
    size_t consumed;  /* bytes of input that this request took */
    const char *text; /* those bytes, if they are an array that was parsed in one go; or NULL */
    size_t wanted; /* REQUEST_MORE: at least so many bytes of input are needed to get any further,
                      so that the reader can make its buffer large enough for a large bulk */
    const char *error; /* REQUEST_ERROR: for example "Protocol error: invalid bulk length", without
                          "ERR " before it; static or in the parser. Otherwise NULL. */
};

/* Bytes of memory that each argument of a long request takes, besides its own. */
#define REQUEST_ARGUMENT_COST sizeof(struct bytes)

/* How far the parser has got with an incomplete request. One for each connection; zeroed = new.
 * Offsets count from the first unread byte. The buffer may move between calls. After
 * REQUEST_ERROR, `offset` is where the wrong line begins. */
struct request_parser {
    size_t offset;               /* bytes parsed so far */
    size_t scanned;              /* bytes after `offset` that are known not to end the line */
    int64_t arguments_left;      /* of the array; 0 = at the start of a request */
    int64_t bulk_size;           /* of the bulk that is being read; -1 = its header comes next */
    struct argument_list parsed; /* the request's arguments so far */
    uintptr_t base;              /* the input's address when those arguments were parsed */
    char error[128];
};
void request_parser_init(struct request_parser *parser);
void request_parser_deinit(struct request_parser *parser);

/*
 * Parses the next request from `input`, the connection's unread bytes. On REQUEST_COMPLETE its
 * arguments are appended to `list`; they borrow from `input`. Inline requests may use Redis's
 * quoting. Quotes are removed in place, so `input` must be writable.
 */
enum request_status request_parse(struct request_parser *parser, char *input, size_t size,
                                  struct argument_list *list,
                                  struct parsed_request *out) TORC_MUST_USE;

/* Replaces the list by the arguments of `input`. False if that is not exactly one request, or if
 * there is no memory. */
bool request_parse_whole(char *input, size_t size, struct argument_list *list) TORC_MUST_USE;

/* For an incomplete array: a generous guess of the bytes that follow the bulk being read. */
uint64_t request_parser_guess_rest(const struct request_parser *parser);

/* Reads the first `limit` arguments, or all if there are fewer, and returns how many the request
 * claims to have. 0: the input does not begin with an array in the usual form. The rest of the
 * request is not checked. */
size_t request_peek(struct bytes input, struct bytes *argv, size_t limit);

#endif
