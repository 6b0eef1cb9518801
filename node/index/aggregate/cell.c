#include "node/index/aggregate/cell.h"

#include "node/resp/number.h"

#include <assert.h>
#include <math.h>

struct cell cell_of_number(double number)
{
    return (struct cell){.kind = CELL_NUMBER,
                         .number = isnan(number) ? (double)NAN
                                   : number == 0 ? 0.0
                                                 : number};
}

/* *text, which may be NULL, gets the JSON text. */
static struct cell split_matches(const struct cell *matches, struct bytes *text)
{
    struct bytes rest = matches->bytes;
    struct cell first = {0};
    const bool has_first = cell_take_element(&rest, &first);
    assert(has_first);
    if (text != NULL) {
        *text = rest;
    }
    return first;
}

struct cell cell_first_value(const struct cell *cell)
{
    return cell->kind == CELL_MATCHES ? split_matches(cell, NULL) : *cell;
}

bool cell_to_number(const struct cell *cell, double *number)
{
    const struct cell value = cell_first_value(cell);
    if (value.kind == CELL_NUMBER) {
        *number = value.number;
        return true;
    }
    return value.kind == CELL_TEXT && parse_double(value.bytes, number);
}

bool cell_is_true(const struct cell *cell)
{
    const struct cell value = cell_first_value(cell);
    return value.kind == CELL_NUMBER ? value.number != 0 && !isnan(value.number)
                                     : cell_size(&value) > 0;
}

static int compare_numbers(double a, double b)
{
    if (isnan(a) || isnan(b)) {
        return (isnan(a) != 0) - (isnan(b) != 0);
    }
    return (a > b) - (a < b);
}

static int compare_lists(struct bytes a, struct bytes b)
{
    for (;;) {
        struct cell of_a = {0};
        struct cell of_b = {0};
        const bool a_goes_on = cell_take_element(&a, &of_a);
        const bool b_goes_on = cell_take_element(&b, &of_b);
        if (!a_goes_on || !b_goes_on) {
            return a_goes_on - b_goes_on;
        }
        const int order = cell_compare(&of_a, &of_b);
        if (order != 0) {
            return order;
        }
    }
}

/* At least one of the cells has matches. */
static int compare_matches(const struct cell *a, const struct cell *b)
{
    struct bytes text_of_a = BYTES_LITERAL("");
    struct bytes text_of_b = BYTES_LITERAL("");
    const struct cell first_of_a = a->kind == CELL_MATCHES ? split_matches(a, &text_of_a) : *a;
    const struct cell first_of_b = b->kind == CELL_MATCHES ? split_matches(b, &text_of_b) : *b;
    const int order = cell_compare(&first_of_a, &first_of_b);
    return order != 0 ? order : bytes_compare(text_of_a, text_of_b);
}

int cell_compare(const struct cell *a, const struct cell *b)
{
    if (a->kind == CELL_MATCHES || b->kind == CELL_MATCHES) {
        return compare_matches(a, b);
    }
    if (a->kind != b->kind) {
        return a->kind < b->kind ? -1 : 1;
    }
    switch (a->kind) {
    case CELL_NUMBER: return compare_numbers(a->number, b->number);
    case CELL_TEXT: return bytes_compare(a->bytes, b->bytes);
    case CELL_LIST: return compare_lists(a->bytes, b->bytes);
    default: return 0;
    }
}

void cell_write(struct buf *out, const struct cell *cell)
{
    write_u8(out, (uint8_t)cell->kind);
    if (cell->kind == CELL_NUMBER) {
        uint64_t bits;
        memcpy(&bits, &cell->number, sizeof(bits));
        write_u64(out, bits);
    } else if (cell->kind != CELL_NULL) {
        write_bytes32(out, cell->bytes);
    }
}

size_t cell_put_text(char *out, struct bytes text)
{
    const uint32_t size = htole32((uint32_t)text.size);
    if (out != NULL) {
        out[0] = CELL_TEXT;
        memcpy(out + 1, &size, sizeof(size));
        memcpy(out + 1 + sizeof(size), text.data, text.size);
    }
    return 1 + sizeof(size) + text.size;
}

static struct cell read_scalar(struct reader *reader, uint8_t kind)
{
    if (kind == CELL_NUMBER) {
        const uint64_t bits = read_u64(reader);
        double number;
        memcpy(&number, &bits, sizeof(number));
        return cell_of_number(number);
    }
    reader->failed |= kind != CELL_TEXT;
    return cell_of_text(read_bytes32(reader, UINT32_MAX));
}

static struct cell read_element(struct reader *reader, uint8_t kind)
{
    if (kind != CELL_MATCHES) {
        return read_scalar(reader, kind);
    }
    const struct cell matches = {.kind = CELL_MATCHES, .bytes = read_bytes32(reader, UINT32_MAX)};
    struct reader first;
    reader_init(&first, matches.bytes);
    read_scalar(&first, read_u8(&first));
    reader->failed |= first.failed;
    return matches;
}

static struct cell read_list(struct reader *reader)
{
    const struct cell list = {.kind = CELL_LIST, .bytes = read_bytes32(reader, UINT32_MAX)};
    struct reader elements;
    reader_init(&elements, list.bytes);
    while (reader_left(&elements) > 0) {
        read_element(&elements, read_u8(&elements));
    }
    reader->failed |= elements.failed;
    return list;
}

struct cell cell_read(struct reader *reader)
{
    const uint8_t kind = read_u8(reader);
    if (kind == CELL_NULL) {
        return (struct cell){0};
    }
    const struct cell cell = kind == CELL_LIST ? read_list(reader) : read_element(reader, kind);
    return reader->failed ? (struct cell){0} : cell;
}

bool cell_take_element(struct bytes *rest, struct cell *element)
{
    if (rest->size == 0) {
        return false;
    }
    struct reader reader;
    reader_init(&reader, *rest);
    *element = read_element(&reader, read_u8(&reader));
    assert(!reader.failed);
    *rest = (struct bytes){(const char *)reader.at, reader_left(&reader)};
    return true;
}

struct bytes cell_format_number(double number, char out[CELL_NUMBER_SIZE])
{
    const bool is_whole = fabs(number) < 0x1p63 && number == trunc(number);
    return (struct bytes){out, is_whole ? format_int64(out, (int64_t)number)
                                        : format_significant(out, number, 12)};
}

static void reply_list(struct reply_writer *writer, struct bytes list)
{
    struct cell element;
    size_t count = 0;
    for (struct bytes rest = list; cell_take_element(&rest, &element);) {
        count++;
    }
    reply_array(writer, count);
    while (cell_take_element(&list, &element)) {
        cell_reply(writer, &element);
    }
}

void cell_reply(struct reply_writer *writer, const struct cell *cell)
{
    if (cell->kind == CELL_NULL) {
        reply_null(writer);
    } else if (cell->kind == CELL_TEXT) {
        reply_bulk(writer, cell->bytes);
    } else if (cell->kind == CELL_LIST) {
        reply_list(writer, cell->bytes);
    } else if (cell->kind == CELL_MATCHES) {
        struct bytes text;
        split_matches(cell, &text);
        reply_bulk(writer, text);
    } else {
        char text[CELL_NUMBER_SIZE];
        reply_bulk(writer, cell_format_number(cell->number, text));
    }
}
