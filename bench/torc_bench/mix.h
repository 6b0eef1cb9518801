/*
 * The operations of --command and --weight, and what torc-bench knows about their commands. A
 * "read" is a GET, GETEX, GETDEL or MGET of a key of the dataset: only for those is the right reply
 * known. Filled once, then shared read-only by all threads.
 *
 *      --weight 9 --command 'GET __key__'   --weight 1 --command MULTI ... --command EXEC
 *      '------------ entry 0 -----------'   '----------------- entry 1 -----------------'
 */
#ifndef TORC_BENCH_MIX_H
#define TORC_BENCH_MIX_H

#include "base/attributes.h"
#include "bench/torc_bench/reply.h"
#include "bench/torc_bench/template.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MIX_COMMANDS_MAX 64 /* of all entries; an operation counts its replies in a byte */
#define MIX_WEIGHT_MAX 1000000

/* One --command. */
struct mix_line {
    const char *text;
    unsigned weight; /* above 0: it begins an entry */
};

enum mix_role { MIX_OTHER, MIX_GET, MIX_MGET, MIX_MULTI, MIX_EXEC, MIX_DISCARD };

struct mix_command {
    const char *text;
    enum mix_role role;
    size_t first_word; /* its name, in the entry's template */
    size_t word_count;
    size_t since_multi; /* 1 for the command after MULTI, and so on up to EXEC; else 0 */
};

/* Commands that are sent together, as one operation. */
struct mix_entry {
    unsigned weight;
    const struct mix_command *commands;
    size_t command_count;
    struct request_template template;
    size_t routing_word; /* direct mode: a word that is a key; 0 = none */
};

/* It must stay where it is until deinit. Zeroed = no commands. */
struct mix {
    struct mix_command commands[MIX_COMMANDS_MAX];
    struct mix_entry entries[MIX_COMMANDS_MAX];
    size_t entry_count;
    uint64_t total_weight;
    bool has_reads;
    bool has_sets;        /* a command replaces a value, and with it the expiry */
    bool has_values;      /* a command has __value__ */
    bool has_watch;       /* so EXEC may abort */
    bool has_other_types; /* a key of the dataset is used as a hash, a counter, or the like */
};

/* What it points to is borrowed until mix_deinit. */
struct mix_options {
    const struct dataset *dataset;
    const struct mix_line *lines; /* the first has a weight */
    size_t line_count;
    bool is_memcached;
};

/* 0, or an error of template_add; *refused is the text of that command then. */
int mix_init(struct mix *mix, const struct mix_options *options,
             const char **refused) TORC_MUST_USE;
void mix_deinit(struct mix *mix);

/* The index of an entry. Each gets as many of the tickets below total_weight as its weight says. */
size_t mix_choose(const struct mix *mix, uint64_t ticket);
/* If that item of the reply to `command` answers a read: which of the operation's keys was read.
 * Otherwise TEMPLATE_NO_KEY. */
size_t mix_key_of_item(const struct mix_entry *entry, const struct mix_command *command,
                       const struct reply_item *item);

#endif
