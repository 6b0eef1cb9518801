/*
 * Parses the append-only files of Redis and Valkey: their commands, which have the format of the
 * replication stream, and the manifest that lists the files of a folder. Pure. Source: files of
 * Redis 6.2 to 8.8.
 *
 * Unlike a node's request parser this one is strict, because it has to detect damage: a command is
 * an array of bulk strings, and each line ends with CR LF.
 */
#ifndef TORC_RDB_AOF_H
#define TORC_RDB_AOF_H

#include "base/attributes.h"
#include "base/buf.h"

#include <stdint.h>

/* Zeroed = empty. Reuse it for the next command, to keep its array. */
struct aof_command {
    struct bytes *argv; /* the array is owned; the bytes are borrowed from the input */
    size_t argc;        /* 0 for an empty line or a comment, such as a time stamp */
    size_t capacity;
    uint64_t size; /* bytes in the input; after TORC_EAGAIN, the minimum needed */
};

void aof_command_deinit(struct aof_command *command);
/* Reads the command that `input` begins with. 0; TORC_EAGAIN: call again with more; TORC_ECORRUPT;
 * TORC_ENOMEM. */
int aof_next_command(struct bytes input, struct aof_command *out) TORC_MUST_USE;

/* A number of at most 18 digits, without a sign. */
bool aof_parse_number(struct bytes text, uint64_t *out) TORC_MUST_USE;

/* Appends the names of the files to load, in order, each terminated by a zero. 0, TORC_ENOMEM, or
 * TORC_ECORRUPT with the number of the bad line in *line. */
int aof_read_manifest(struct bytes text, struct buf *names, size_t *line) TORC_MUST_USE;

#endif
