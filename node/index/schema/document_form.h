/*
 * What the two steps of document.h share. Internal to this folder. Pure.
 *
 *      fields[i] ── first_value ──► values: struct bytes ... ──► blocks: the copied bytes
 *                └─ items_offset ─► items:  tags, numbers ... ──► blocks: the same, or folded bytes
 *
 * A copied value is the value's text. But a JSON number is a double, and a JSON vector has the form
 * that it would have in a hash.
 */
#ifndef TORC_NODE_INDEX_SCHEMA_DOCUMENT_FORM_H
#define TORC_NODE_INDEX_SCHEMA_DOCUMENT_FORM_H

#include "base/error.h"
#include "node/index/schema/document.h"

/* Memory in whole, aligned words of 8 bytes, which stays until the document is cleared. NULL if
 * there is none. */
char *document_allocate(struct document *document, size_t size);
/* Makes *text point to a copy in such memory. 0 or TORC_ENOMEM. */
int document_keep(struct document *document, struct bytes *text) TORC_MUST_USE;

/* Writes document->error, such as "field 'price': the value is not a number". Returns TORC_EINVAL.
 */
int document_reject(struct document *document, const struct schema_field *field, const char *format,
                    ...) TORC_PRINTF(3, 4);
/* Counts towards DOCUMENT_ITEMS_MAX. 0 or TORC_EINVAL. */
int document_count_items(struct document *document, const struct schema_field *field,
                         uint32_t count) TORC_MUST_USE;

/* Redis ignores a field with NOINDEX and without SORTABLE, so a bad value there must not keep the
 * key out of the index. Takes back such a rejection, and then returns true. */
static inline bool document_tolerates(struct document *document, const struct schema_field *field,
                                      int status)
{
    if (status != TORC_EINVAL || !field->no_index || field->is_sortable) {
        return false;
    }
    document->error[0] = '\0';
    return true;
}

static inline const struct bytes *document_values(const struct document *document)
{
    return (const struct bytes *)(void *)buf_head(&document->values);
}

#endif
