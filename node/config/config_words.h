/*
 * Splits the lines `tenant` and `group` of a config file into words. Quotes work as in a shell, so
 * that the output of torc-ring can be pasted. But a word that does not begin with a quote is
 * literal, as it was before these lines had quotes. Pure.
 */
#ifndef TORC_NODE_CONFIG_CONFIG_WORDS_H
#define TORC_NODE_CONFIG_CONFIG_WORDS_H

#include "base/bytes.h"

#define CONFIG_WORDS_SIZE_MAX 8192 /* a config file may not have more of such lines */

struct config_words {
    struct bytes rest;     /* the text still to be read; the caller sets it, and zeroes all else */
    const char *fault;     /* NULL = none; static storage */
    bool has_joined_value; /* the last word was the name of "--name=value" */
    size_t room_used;
    char room[CONFIG_WORDS_SIZE_MAX]; /* for the words that had quotes */
};

/* Takes the next word, which borrows from the text or from `words`. False at the end of the line,
 * at a comment, and after a fault. */
bool config_words_next(struct config_words *words, struct bytes *word);
/* The same where an option is expected. "--name=value" then counts as two words. */
bool config_words_next_option(struct config_words *words, struct bytes *word);

#endif
