/*
 * Formats the cells of torc-ring's tables: numbers, addresses and bars of a known width. Pure.
 */
#ifndef TORC_CLIENT_RING_CELLS_H
#define TORC_CLIENT_RING_CELLS_H

#include "base/buf.h"
#include "ring/view/view.h"

#include <stdbool.h>
#include <stdint.h>

#define RENDER_WIDTH 80      /* columns of a line */
#define CELL_SIZE 40         /* bytes of any cell below, with its zero */
#define ADDRESS_WIDTH_MAX 21 /* "255.255.255.255:65535" */

#define COLOUR_RED "\033[31m"
#define COLOUR_GREEN "\033[32m"
#define COLOUR_YELLOW "\033[33m"
#define COLOUR_BOLD "\033[1m"
#define COLOUR_NONE "\033[0m"

/* What the reader's terminal can show. */
struct look {
    bool colour;
    bool unicode;      /* bars of block elements instead of '#' */
    bool escapes_utf8; /* it is a terminal, and not one for UTF-8 */
};

/* The escape, or "" without colour. */
const char *cells_colour(struct look look, const char *escape);

/* 5 columns at most: "999", "12.3k", "456M"; steps of 1000, or of 1024 for bytes. */
void cells_number(char out[CELL_SIZE], double number, unsigned step);
/* A deviation from a fair share, in at most 5 columns: "+2.1%", "+37%", ">999%". "-" if `fraction`
 * is below -1, or NaN. */
void cells_excess(char out[CELL_SIZE], double fraction);
/* "2.5 s", "12 s", "4 min", "2.5 h". */
void cells_duration(char out[CELL_SIZE], double seconds);
/* A weight of thousandths as it is written: "1", "0.5", "12.125". */
void cells_weight(char out[CELL_SIZE], uint32_t weight);
/* "host:port" of the client port of view->nodes[index], in at most ADDRESS_WIDTH_MAX columns. A
 * long host is cut to a piece that tells it from the others, as in "[~5678:9abc::12]:7001". If it
 * has no such piece, the cell has the node's id. */
void cells_address(char out[CELL_SIZE], const struct view *view, size_t index);
/* The columns that the widest address of the view needs, or `title` if that is wider. */
int cells_address_width(const struct view *view, const char *title);
/* Appends printable ASCII as it is, everything else as \xNN. */
void cells_key(struct buf *out, struct bytes key);
/* The same, but printable UTF-8 stays, and cells_read_name reads it back. Returns its columns. */
size_t cells_name(struct buf *out, struct bytes name, struct look look);
/* Appends what an operator has typed, with a byte for each \xNN. In a glob pattern such a byte
 * stands for itself, and so does the character after any other backslash. */
void cells_read_name(struct buf *out, const char *typed, bool is_glob);
/* Appends a bar of `width` columns, `fraction` (0..1) of it filled, the rest with blanks, or with a
 * shade if `ground`. */
void cells_bar(struct buf *out, double fraction, size_t width, bool ground, struct look look);
/* Appends each of the lines after "title: ", with the title in that colour. A line that is too
 * long goes on in the next one, indented. */
void cells_titled_lines(struct buf *out, const struct buf *lines, const char *title,
                        const char *colour, struct look look);
/* Appends the text and a newline, in a line that has `indent` columns already. What is too long
 * goes on in the next line, indented as much. */
void cells_wrapped(struct buf *out, struct bytes text, size_t indent);

#endif
