/*
 * Splits a config file into lines: "name value" or "name = value", with quoted values and comments.
 * The caller reads the text with base/text.h. Pure; one owner.
 */
#ifndef TORC_NODE_CONFIG_CONFIG_FILE_H
#define TORC_NODE_CONFIG_CONFIG_FILE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "base/bytes.h"

#define CONFIG_FILE_SIZE_MAX (1 << 20) /* Debian's redis.conf has 100 KB, most of it comments */

/* Lines that Redis would read differently, since redis.conf has no '=' and no comment after a
 * value. */
enum config_doubt {
    CONFIG_DOUBT_NONE,
    CONFIG_DOUBT_MISSING, /* "name": nothing follows, as when a template lacks a variable */
    CONFIG_DOUBT_EMPTIED, /* "name # text": a comment stands in place of the value */
    CONFIG_DOUBT_CUT,     /* "name value #text": the comment may be meant as part of the value */
    CONFIG_DOUBT_EQUALS,  /* "name =value": the '=' may be meant as part of the value */
    CONFIG_DOUBT_QUOTES,  /* "name 'a' b": the quotes stay in the value */
};

struct config_line {
    unsigned number; /* 1 is the first of the file */
    struct bytes name;
    struct bytes value; /* without its quotes; empty if there is none */
    struct bytes rest;  /* everything after the name, unparsed */
    bool quoted;
    enum config_doubt doubt;
};

struct config_file_reader {
    struct bytes rest;  /* the text still to be read; the caller sets it */
    unsigned number;    /* of the line read last; 0 at first */
    struct buf scratch; /* the value of the last line, if it was in quotes; the caller frees it */
};

/* Reads the next line with a name into *line, borrowed until the next call. 1; 0 at the end;
 * TORC_EINVAL: a value in quotes does not end, and *line has its number and name; TORC_ENOMEM. */
int config_file_next(struct config_file_reader *reader, struct config_line *line) TORC_MUST_USE;

#endif
