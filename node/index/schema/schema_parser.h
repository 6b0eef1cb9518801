/*
 * Reads the arguments of FT.CREATE into a schema. The schema then borrows from the arguments.
 * Internal to this folder. Pure.
 *
 *      FT.CREATE  name [option ...] SCHEMA  identifier [AS name] type [option ...]  ...
 *                 └──────── head ────────┘  └───────────── field ────────────────┘
 */
#ifndef TORC_NODE_INDEX_SCHEMA_SCHEMA_PARSER_H
#define TORC_NODE_INDEX_SCHEMA_SCHEMA_PARSER_H

#include "node/index/schema/schema.h"

struct schema_parser {
    const struct bytes *argv;
    size_t argc;
    size_t at; /* the next argument */
    /* The argument SKIPINITIALSCAN; 0 = none. It does nothing, so it is not encoded: equal indexes
     * have equal definitions. */
    size_t unstored_at;
    struct schema *schema;
    struct schema_error *error;
    int status; /* after a function has returned false: TORC_EINVAL or TORC_ENOMEM */
};

bool schema_parser_read_head(struct schema_parser *parser) TORC_MUST_USE;
/* Reads what FT.ALTER has before its fields. */
bool schema_parser_read_alteration(struct schema_parser *parser) TORC_MUST_USE;
bool schema_parser_read_field(struct schema_parser *parser) TORC_MUST_USE;
/* Writes an error that names the argument which was taken last. Returns false. */
bool schema_parser_refuse(struct schema_parser *parser, const char *format, ...) TORC_PRINTF(2, 3);

/* The words of a definition, by the value of their enum. NULL ends each list. */
extern const char *const field_type_words[];
extern const char *const vector_algorithm_words[];
extern const char *const vector_type_words[];
extern const char *const vector_metric_words[];

#endif
