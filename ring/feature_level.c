#include "ring/feature_level.h"

#include <stdio.h>
#include <string.h>

#define LEVEL_PREFIX "+level."

bool feature_level_is_valid(int64_t number)
{
    return number >= 0 && number <= UINT16_MAX;
}

void feature_level_write(char *out, size_t size, uint16_t level)
{
    (void)snprintf(out, size, LEVEL_PREFIX "%u", level);
}

uint16_t feature_level_read(const char *software)
{
    const char *at = strchr(software, LEVEL_PREFIX[0]);
    if (at == NULL || strncmp(at, LEVEL_PREFIX, strlen(LEVEL_PREFIX)) != 0) {
        return 0;
    }
    uint32_t level = 0;
    for (at += strlen(LEVEL_PREFIX); *at >= '0' && *at <= '9'; at++) {
        level = 10 * level + (uint32_t)(*at - '0');
        if (level > UINT16_MAX) {
            return 0;
        }
    }
    return *at == '\0' || *at == '.' ? (uint16_t)level : 0;
}
