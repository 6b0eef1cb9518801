#include "node/index/schema/document.h"

#include "base/error.h"
#include "node/index/schema/document_form.h"

#include <stdalign.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define BLOCK_SIZE (8u * 1024 - 32) /* holds a common embedding of 1536 floats */
#define BUF_KEPT_SIZE (16u * 1024)  /* what a buffer keeps from one key to the next */
#define NAME_SHOWN_SIZE 64

struct document_block {
    struct document_block *older;
    size_t capacity, used;
    alignas(8) char data[];
};

char *document_allocate(struct document *document, size_t size)
{
    size = (size + 7) & ~(size_t)7;
    struct document_block *block = document->blocks;
    if (block == NULL || block->capacity - block->used < size) {
        const size_t capacity = size > BLOCK_SIZE ? size : BLOCK_SIZE;
        block = malloc(sizeof(*block) + capacity);
        if (block == NULL) {
            return NULL;
        }
        *block = (struct document_block){.older = document->blocks, .capacity = capacity};
        document->blocks = block;
    }
    block->used += size;
    return block->data + block->used - size;
}

int document_keep(struct document *document, struct bytes *text)
{
    char *copy = document_allocate(document, text->size);
    if (copy == NULL) {
        return TORC_ENOMEM;
    }
    if (text->size > 0) {
        memcpy(copy, text->data, text->size);
    }
    text->data = copy;
    return 0;
}

void document_clear(struct document *document)
{
    struct document_block *block = document->blocks;
    while (block != NULL && (block->older != NULL || block->capacity > BLOCK_SIZE)) {
        struct document_block *older = block->older;
        free(block);
        block = older;
    }
    if (block != NULL) {
        block->used = 0;
    }
    document->blocks = block;
    buf_reset(&document->field_array, BUF_KEPT_SIZE);
    buf_reset(&document->values, BUF_KEPT_SIZE);
    buf_reset(&document->items, BUF_KEPT_SIZE);
    buf_reset(&document->scratch, BUF_KEPT_SIZE);
    document->schema = NULL;
    document->fields = NULL;
    document->stale_at_ms = 0;
    document->error[0] = '\0';
    document->size = 0;
    document->item_count = 0;
    document->vector_count = 0;
    document->graph_steps = 0;
}

void document_deinit(struct document *document)
{
    document_clear(document);
    free(document->blocks);
    buf_deinit(&document->field_array);
    buf_deinit(&document->values);
    buf_deinit(&document->items);
    buf_deinit(&document->scratch);
    *document = (struct document){0};
}

size_t document_memory(const struct document *document)
{
    size_t size = document->field_array.capacity + document->values.capacity +
                  document->items.capacity + document->scratch.capacity;
    for (const struct document_block *block = document->blocks; block != NULL;
         block = block->older) {
        size += sizeof(*block) + block->capacity;
    }
    return size;
}

int document_reject(struct document *document, const struct schema_field *field, const char *format,
                    ...)
{
    const int shown =
        (int)(field->name.size < NAME_SHOWN_SIZE ? field->name.size : NAME_SHOWN_SIZE);
    const size_t size = (size_t)snprintf(document->error, sizeof(document->error),
                                         "field '%.*s': ", shown, field->name.data);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(document->error + size, sizeof(document->error) - size, format, arguments);
    va_end(arguments);
    return TORC_EINVAL;
}

int document_count_items(struct document *document, const struct schema_field *field,
                         uint32_t count)
{
    document->item_count += count;
    if (document->item_count <= DOCUMENT_ITEMS_MAX) {
        return 0;
    }
    return document_reject(document, field, "the key has more than %u words and values",
                           DOCUMENT_ITEMS_MAX);
}
