/*
 * Writes JSON values as text. The text collects in a chunk inside the writer, and goes to a sink
 * whenever the chunk is full. Without a sink the writer only measures, so a caller can learn the
 * size of a text before it allocates anything. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_WRITE_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_WRITE_H

#include "base/buf.h"
#include "node/store/types/json/json_value.h"

#define JSON_CHUNK_SIZE (32u * 1024)

/* The options of JSON.GET. */
struct json_layout {
    struct bytes indent;  /* once for each level, at the beginning of a line */
    struct bytes newline; /* before each child, and before a closing bracket after a child */
    struct bytes space;   /* after a colon */
};

typedef void json_sink(void *context, struct bytes text);
/* A sink whose context is a struct buf. */
void json_sink_to_buf(void *context, struct bytes text);

struct json_writer {
    const struct json_layout *layout; /* the caller may set it; NULL: no white space */
    uint64_t size_max; /* the caller may lower it; beyond it, values may be left out */
    /* private */
    json_sink *sink;
    void *context;
    uint64_t flushed;
    uint32_t depth;
    char *at;
    char chunk[JSON_CHUNK_SIZE];
};

void json_writer_init(struct json_writer *writer, json_sink *sink, void *context);
/* The size of the text so far. */
static inline uint64_t json_writer_size(const struct json_writer *writer)
{
    return writer->flushed + (uint64_t)(writer->at - writer->chunk);
}
/* True if the whole text is still in the chunk. *text is then borrowed from the writer. */
static inline bool json_writer_holds_all(const struct json_writer *writer, struct bytes *text)
{
    *text = (struct bytes){writer->chunk, (size_t)(writer->at - writer->chunk)};
    return writer->flushed == 0;
}
/* Passes the chunk to the sink. Call it at the end. */
void json_writer_flush(struct json_writer *writer);

void json_write(struct json_writer *writer, struct json_value value);
/* Writes the part of a value's text that belongs to the offsets from `from` up to `to`. Adjacent
 * parts together give the whole text. The writer must have no layout. */
void json_write_part(struct json_writer *writer, struct json_value value, uint32_t from,
                     uint32_t to);

/* These build other values: json_write_open; for each child json_write_child and a value; then
 * json_write_close. `name.data` is NULL in an array. */
void json_write_open(struct json_writer *writer, enum json_kind kind);
void json_write_child(struct json_writer *writer, bool is_first, struct bytes name);
void json_write_close(struct json_writer *writer, enum json_kind kind, bool is_empty);
void json_write_string(struct json_writer *writer, struct bytes string); /* adds quotes, escapes */
void json_write_number(struct json_writer *writer, struct json_number number);
void json_write_raw(struct json_writer *writer, struct bytes text);

#endif
