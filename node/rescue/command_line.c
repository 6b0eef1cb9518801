#include "node/rescue/command_line.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

const char *command_line_take(char ***arguments, const char *name)
{
    const char *word = (*arguments)[0];
    const size_t size = strlen(name);
    if (word == NULL || strncmp(word, name, size) != 0 ||
        (word[size] != '\0' && word[size] != '=')) {
        return NULL;
    }
    const bool is_joined = word[size] == '=';
    const char *value = is_joined ? word + size + 1 : (*arguments)[1];
    if (value == NULL || value[0] == '\0') {
        return NULL;
    }
    *arguments += is_joined ? 1 : 2;
    return value;
}

void time_text_format(uint64_t wall_ms, char text[TIME_TEXT_SIZE])
{
    const time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    if (wall_ms == 0 || gmtime_r(&seconds, &parts) == NULL ||
        strftime(text, TIME_TEXT_SIZE, "%Y-%m-%d %H:%M:%S UTC", &parts) == 0) {
        snprintf(text, TIME_TEXT_SIZE, "an unknown time");
    }
}
