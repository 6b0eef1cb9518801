/*
 * Parses JSON text (RFC 8259) into a document that belongs to no key. The text must be UTF-8. If an
 * object has a name twice, the member keeps its first position and gets the last value. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_PARSE_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_PARSE_H

#include "base/attributes.h"
#include "base/buf.h"
#include "node/store/types/json/json_value.h"

struct json_document {
    struct buf packed;        /* the root, unless it is large */
    struct json_large *large; /* owned; or NULL */
    uint32_t height;          /* arrays and objects inside each other; 0 for a scalar */
};

struct json_error {
    const char *what; /* static, such as "expected value" */
    size_t at;        /* offset in the text */
};

/* 0; TORC_EINVAL, and *error says why; TORC_ETOOBIG; TORC_ENOMEM. After a failure the document is
 * empty, and needs no deinit. */
int json_parse(struct bytes text, struct json_document *out,
               struct json_error *error) TORC_MUST_USE;
void json_document_deinit(struct json_document *document);
/* Borrowed until the deinit. */
struct json_value json_document_root(const struct json_document *document);

#endif
