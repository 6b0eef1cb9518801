#include "client/ring/shared/cells.h"

#include "base/text.h"
#include "ring/view/naming.h"

#include <ctype.h>
#include <locale.h>
#include <math.h>
#include <stdio.h>
#include <string.h>
#include <wchar.h>
#include <wctype.h>

#define PARTS 8 /* of a column that a bar can fill */

const char *cells_colour(struct look look, const char *escape)
{
    return look.colour ? escape : "";
}

void cells_number(char out[CELL_SIZE], double number, unsigned step)
{
    static const char units[] = "\0kMGTPE";
    double value = number;
    size_t unit = 0;
    /* 999.5 would be printed as 1000. */
    while (value >= 999.5 && unit + 2 < sizeof(units)) {
        value /= step;
        unit++;
    }
    const char suffix[2] = {units[unit], '\0'};
    const bool decimal = unit > 0 && value < 99.95;
    (void)snprintf(out, CELL_SIZE, decimal ? "%.1f%s" : "%.0f%s", value, suffix);
}

void cells_excess(char out[CELL_SIZE], double fraction)
{
    const double percent = 100 * fraction;
    if (isnan(percent) || percent < -100) {
        (void)snprintf(out, CELL_SIZE, "-");
    } else if (percent > 999) {
        (void)snprintf(out, CELL_SIZE, ">999%%");
    } else {
        (void)snprintf(out, CELL_SIZE, fabs(percent) >= 9.95 ? "%+.0f%%" : "%+.1f%%", percent);
    }
}

void cells_duration(char out[CELL_SIZE], double seconds)
{
    static const struct {
        double seconds;
        const char *name;
    } units[] = {{86400, "days"}, {3600, "h"}, {60, "min"}, {1, "s"}};
    size_t unit = 0;
    /* From a unit and a half on: "90 s", then "1.5 min". */
    while (units[unit].seconds > 1 && seconds < 1.5 * units[unit].seconds) {
        unit++;
    }
    const double value = seconds / units[unit].seconds;
    (void)snprintf(out, CELL_SIZE, value < 9.95 ? "%.1f %s" : "%.0f %s", value, units[unit].name);
}

void cells_weight(char out[CELL_SIZE], uint32_t weight)
{
    (void)snprintf(out, CELL_SIZE, "%.7g", (double)weight / WEIGHT_UNIT);
}

/* A part of a host. */
struct piece {
    struct bytes text;
    bool is_first, is_last; /* the host begins, or ends, with it */
};

static bool has_piece(struct bytes host, struct piece piece)
{
    const size_t size = piece.text.size;
    if (host.size < size) {
        return false;
    }
    if (piece.is_first || piece.is_last) {
        return memcmp(host.data + (piece.is_first ? 0 : host.size - size), piece.text.data, size) ==
               0;
    }
    return memmem(host.data, host.size, piece.text.data, size) != NULL;
}

static bool tells_apart(const struct view *view, struct bytes host, struct piece piece)
{
    for (size_t i = 0; i < view->node_count; i++) {
        const struct bytes other = bytes_of(view->nodes[i].host);
        if (!bytes_equal(other, host) && has_piece(other, piece)) {
            return false;
        }
    }
    return true;
}

/* Finds a piece of the host that no other host has, and that fits `room` with a ~ for each cut.
 * People know a name by its beginning, and an IPv6 address by its end, so the search starts there.
 * A piece from the middle ends with a word, or "cache-12" might look like "cache-1". */
static bool find_piece(struct piece *out, const struct view *view, struct bytes host, size_t room)
{
    const bool is_ipv6 = memchr(host.data, ':', host.size) != NULL;
    const size_t first_end = room - 1;
    for (size_t step = 0; first_end + step <= host.size; step++) {
        const size_t end = is_ipv6 ? host.size - step : first_end + step;
        *out = (struct piece){.is_first = end == first_end, .is_last = end == host.size};
        const size_t size = room - !out->is_first - !out->is_last;
        out->text = (struct bytes){host.data + end - size, size};
        const bool ends_well =
            out->is_first || out->is_last || !isalnum((unsigned char)host.data[end - 1]);
        if (ends_well && tells_apart(view, host, *out)) {
            return true;
        }
    }
    return false;
}

void cells_address(char out[CELL_SIZE], const struct view *view, size_t index)
{
    const struct view_node *node = &view->nodes[index];
    const struct bytes host = bytes_of(node->host);
    const struct node_label whole = naming_address(node);
    const size_t size = strlen(whole.text);
    struct piece piece;
    if (size <= ADDRESS_WIDTH_MAX) {
        memcpy(out, whole.text, size + 1);
    } else if (find_piece(&piece, view, host, ADDRESS_WIDTH_MAX - (size - host.size))) {
        const int bracket = strchr(node->host, ':') != NULL;
        (void)snprintf(out, CELL_SIZE, "%.*s%s%.*s%s%.7s", bracket, "[", piece.is_first ? "" : "~",
                       (int)piece.text.size, piece.text.data, piece.is_last ? "" : "~",
                       whole.text + bracket + host.size);
    } else {
        (void)snprintf(out, CELL_SIZE, "%s", naming_short_id(&node->id).text);
    }
}

int cells_address_width(const struct view *view, const char *title)
{
    size_t width = strlen(title);
    for (size_t i = 0; i < view->node_count; i++) {
        char address[CELL_SIZE];
        cells_address(address, view, i);
        width = strlen(address) > width ? strlen(address) : width;
    }
    return (int)width;
}

void cells_key(struct buf *out, struct bytes key)
{
    for (size_t i = 0; i < key.size; i++) {
        unsigned char c = (unsigned char)key.data[i];
        if (c >= ' ' && c < 0x7f) {
            buf_append(out, &c, 1);
        } else {
            buf_append_format(out, "\\x%02x", c);
        }
    }
}

size_t cells_name(struct buf *out, struct bytes name, struct look look)
{
    const locale_t utf8 = look.escapes_utf8 ? NULL : newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL);
    const locale_t before = uselocale(utf8);
    size_t columns = 0;
    for (size_t at = 0, size; at < name.size; at += size) {
        wchar_t character = 0;
        size = mbrtowc(&character, name.data + at, name.size - at, &(mbstate_t){0});
        /* Of the characters without a width, only the marks of a script are harmless. */
        const int width = size == 0 || size > name.size - at ? -1 : wcwidth(character);
        const bool looks_escaped =
            character == '\\' && at + 1 < name.size && name.data[at + 1] == 'x';
        if ((width > 0 || (width == 0 && iswalpha((wint_t)character))) && !looks_escaped) {
            buf_append(out, name.data + at, size);
            columns += (size_t)width;
        } else {
            buf_append_format(out, "\\x%02x", (unsigned char)name.data[at]);
            columns += strlen("\\xNN");
            size = 1;
        }
    }
    if (utf8 != NULL) {
        (void)uselocale(before);
        freelocale(utf8);
    }
    return columns;
}

void cells_read_name(struct buf *out, const char *typed, bool is_glob)
{
    while (*typed != '\0') {
        if (typed[0] == '\\' && typed[1] == 'x' && text_hex_value(typed[2]) >= 0 &&
            text_hex_value(typed[3]) >= 0) {
            const char byte = (char)(text_hex_value(typed[2]) * 16 + text_hex_value(typed[3]));
            buf_append_text(out, is_glob && byte != '\0' && strchr("*?[]^-\\", byte) ? "\\" : "");
            buf_append(out, &byte, 1);
            typed += strlen("\\xNN");
        } else {
            const size_t size = is_glob && typed[0] == '\\' && typed[1] != '\0' ? 2 : 1;
            buf_append(out, typed, size);
            typed += size;
        }
    }
}

void cells_bar(struct buf *out, double fraction, size_t width, bool ground, struct look look)
{
    static const char *const partial[PARTS] = {"", "▏", "▎", "▍", "▌", "▋", "▊", "▉"};
    const double clipped = fraction > 0 ? fmin(fraction, 1) : 0; /* not a number: 0 */
    const size_t parts = (size_t)lround(clipped * (double)(width * PARTS));
    /* Without parts of a column, something is not to look like nothing. */
    size_t whole = look.unicode ? parts / PARTS : (parts + PARTS / 2) / PARTS;
    whole = !look.unicode && whole == 0 && parts > 0 ? 1 : whole;
    const size_t part = look.unicode ? parts % PARTS : 0;
    for (size_t i = 0; i < whole; i++) {
        buf_append_text(out, look.unicode ? "█" : "#");
    }
    buf_append_text(out, partial[part]);
    for (size_t i = whole + (part > 0); i < width; i++) {
        buf_append_text(out, !ground ? " " : look.unicode ? "░" : ".");
    }
}

void cells_wrapped(struct buf *out, struct bytes text, size_t indent)
{
    const size_t width = RENDER_WIDTH - indent;
    while (text.size > width) {
        const char *blank = memrchr(text.data, ' ', width + 1);
        const size_t size = blank == NULL ? width : (size_t)(blank - text.data);
        const size_t taken = size + (blank != NULL);
        buf_append_format(out, "%.*s\n%*s", (int)size, text.data, (int)indent, "");
        text = bytes_after(text, taken);
    }
    buf_append_format(out, "%.*s\n", (int)text.size, text.data);
}

void cells_titled_lines(struct buf *out, const struct buf *lines, const char *title,
                        const char *colour, struct look look)
{
    for (struct bytes rest = buf_bytes(lines); rest.size > 0;) {
        buf_append_format(out, "%s%s:%s ", cells_colour(look, colour), title,
                          cells_colour(look, COLOUR_NONE));
        cells_wrapped(out, text_take_line(&rest), strlen(title) + 2);
    }
}
