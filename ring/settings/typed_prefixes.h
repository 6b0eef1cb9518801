/*
 * Prefixes of tenants and key groups, as an operator types them for torc-ring or in a config file.
 * A prefix is literal. With --escaped, \xNN in it stands for a byte. A pattern in place of a prefix
 * is valid but matches no key, so it gets a warning. Pure.
 */
#ifndef TORC_RING_TYPED_PREFIXES_H
#define TORC_RING_TYPED_PREFIXES_H

#include "ring/settings/tenants.h"

#define ESCAPED_OPTION "--escaped"

/* Borrows all. */
struct typed_prefixes {
    const struct bytes *words; /* at most GROUP_PREFIXES_MAX */
    size_t count;
    bool of_tenant; /* the words are those of tenant_read; else each is a prefix of a group */
    bool escaped;
};

/* The words, with the bytes that their prefixes stand for. */
struct read_prefixes {
    struct bytes words[GROUP_PREFIXES_MAX]; /* borrow from the typed words, and from `room` */
    char room[GROUP_PREFIXES_MAX][TENANT_PREFIX_SIZE_MAX + 1]; /* what is too long stays too long */
};
void typed_prefixes_read(struct read_prefixes *out, const struct typed_prefixes *typed);

/* If a prefix looks like a pattern, or has \xNN without --escaped, appends a warning without a
 * newline and returns true. It ends with the command that was probably meant, which begins with
 * `command`. */
bool typed_prefixes_warn(struct buf *out, const struct typed_prefixes *typed, const char *command);

/* True if one of the prefixes can be typed in a shell only with --escaped. */
bool typed_prefixes_need_escapes(const struct bytes *prefixes, size_t count);
/* Appends a prefix as a word for a shell. */
void typed_prefix_write(struct buf *out, struct bytes prefix, bool escaped);

#endif
