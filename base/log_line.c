#include "base/log_line.h"

#include <string.h>

#define DAY_S 86400

const char *const log_level_names[LOG_LEVEL_COUNT] = {"debug", "info", "warning", "error"};
const char *const log_event_names[LOG_EVENT_KINDS] = {"",     "node",   "lease",  "ring", "setting",
                                                      "data", "memory", "backup", "flush"};

void log_line_add(struct log_line *line, const char *text)
{
    for (; *text != '\0' && line->size < sizeof(line->text) - 2; text++) { /* 2: newline, zero */
        line->text[line->size++] = *text;
    }
    line->text[line->size] = '\0';
}

void log_line_add_number(struct log_line *line, uint64_t number, struct log_digits digits)
{
    char text[24] = {0};
    char *at = text + sizeof(text) - 1;
    for (unsigned count = 0; number > 0 || count < digits.count_min; count++) {
        *--at = "0123456789abcdef"[number % digits.base];
        number /= digits.base;
    }
    log_line_add(line, at);
}

static void add_time(struct log_line *line, uint64_t time_ms)
{
    static const unsigned month_days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    const uint64_t second = time_ms / 1000 % DAY_S;
    uint64_t day = time_ms / 1000 / DAY_S;
    uint64_t month = 0; /* since 1970 */
    for (;; month++) {
        const uint64_t year = 1970 + month / 12;
        const int leaps = month % 12 == 1 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
        const unsigned days = month_days[month % 12] + (leaps ? 1 : 0);
        if (day < days) {
            break;
        }
        day -= days;
    }
    const uint64_t parts[] = {1970 + month / 12, month % 12 + 1,   day + 1,
                              second / 3600,     second / 60 % 60, second % 60};
    static const char *const separators[] = {"-", "-", "T", ":", ":", "."};
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        log_line_add_number(line, parts[i], (struct log_digits){10, 2});
        log_line_add(line, separators[i]);
    }
    log_line_add_number(line, time_ms % 1000, (struct log_digits){10, 3});
    log_line_add(line, "Z");
}

/* The size of the character at `text`, by RFC 3629. 0 = it is invalid, or a C1 control. */
static size_t character_size(const unsigned char *text)
{
    static const uint32_t least[] = {0, 0, 0xa0, 0x800, 0x10000};
    if (text[0] < 0x80) {
        return 1;
    }
    if (text[0] < 0xc0 || text[0] >= 0xf8) {
        return 0;
    }
    const size_t size = text[0] < 0xe0 ? 2 : text[0] < 0xf0 ? 3 : 4;
    uint32_t point = text[0] & (0x7fu >> size);
    for (size_t i = 1; i < size; i++) {
        if ((text[i] & 0xc0) != 0x80) {
            return 0;
        }
        point = point << 6 | (text[i] & 0x3fu);
    }
    return point >= least[size] && point <= 0x10ffff && point >> 11 != 0xd800 >> 11 ? size : 0;
}

void log_entry_clean(struct log_entry *entry)
{
    for (unsigned char *at = (unsigned char *)entry->text; *at != '\0';) {
        const size_t size = character_size(at);
        *at = size == 0 ? '?' : *at < ' ' || *at == 0x7f ? ' ' : *at;
        at += size == 0 ? 1 : size;
    }
}

static void add_escaped(struct log_line *line, const char *text, enum log_format format)
{
    for (; *text != '\0'; text++) {
        const char escaped[] = {'\\', *text, '\0'};
        const bool escapes = format == LOG_JSON && (*text == '"' || *text == '\\');
        log_line_add(line, escapes ? escaped : escaped + 1);
    }
}

void log_line_format(struct log_line *line, const struct log *log, enum log_format format,
                     const struct log_entry *entry)
{
    const bool is_json = format == LOG_JSON;
    line->size = 0;
    log_line_add(line, is_json ? "{\"time\":\"" : "");
    add_time(line, entry->time_ms);
    log_line_add(line, is_json ? "\",\"level\":\"" : " ");
    log_line_add(line, log_level_names[entry->event.level]);
    if (!is_json) {
        log_line_add(line, " ");
        log_line_add(line, log->name);
    }
    if (log->address != NULL) {
        log_line_add(line, is_json ? "\",\"node\":\"" : " ");
        add_escaped(line, log->address, format);
    }
    if (is_json && entry->event.kind != LOG_EVENT_NONE) {
        log_line_add(line, "\",\"event\":\"");
        log_line_add(line, log_event_names[entry->event.kind]);
    }
    log_line_add(line, is_json ? "\",\"message\":\"" : ": ");
    if (entry->event.epoch != 0) {
        log_line_add(line, "view ");
        log_line_add_number(line, entry->event.epoch, (struct log_digits){10, 1});
        log_line_add(line, ": ");
    }
    add_escaped(line, entry->text, format);
    log_line_add(line, is_json ? "\"}" : "");
    memcpy(line->text + line->size++, "\n", 2);
}
