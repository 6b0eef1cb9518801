/*
 * A command as the command logs and MONITOR show it: without passwords, and cut to a bounded size.
 * An internal command from another node is shown under the name that the client used. Pure.
 */
#ifndef TORC_NODE_CORE_SESSIONS_SHOWN_COMMAND_H
#define TORC_NODE_CORE_SESSIONS_SHOWN_COMMAND_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/commands/command.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Its words are those of `head`, then those of `rest`. All are borrowed. */
struct shown_command {
    const struct command *command;
    struct bytes head[3];
    size_t head_count;
    const struct bytes *rest;
    size_t rest_count;
};

/* `argc` must be valid for the command. False: it is an internal command, and is not shown. */
bool shown_command_init(struct shown_command *shown, const struct command *command,
                        const struct bytes *argv, size_t argc) TORC_MUST_USE;
/* Appends a RESP array of at most 32 words of 128 bytes, as in Redis's slow log. */
void shown_command_write_array(const struct shown_command *shown, struct buf *out);
/* Appends each word in quotes after a space, in printable ASCII. What exceeds SHOWN_LINE_BYTES
 * before escaping is left out. */
#define SHOWN_LINE_BYTES (64u * 1024)
void shown_command_write_quoted(const struct shown_command *shown, struct buf *out);

/* How a line for monitors begins. */
struct line_head {
    uint64_t at_us; /* wall clock */
    unsigned database;
    const char *client;
};
/* Appends a line for monitors, unless the command is an administrative one. */
void shown_command_write_line(const struct line_head *head, const struct command *command,
                              const struct bytes *argv, size_t argc, struct buf *out);
/* Appends a line that tells monitors that lines were lost. */
void shown_command_write_loss(const struct line_head *head, struct buf *out);

#endif
