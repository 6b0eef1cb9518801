#include "node/os/machine_memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool machine_memory_available(uint64_t *bytes)
{
    static const char name[] = "MemAvailable:";
    FILE *lines = fopen("/proc/meminfo", "re");
    if (lines == NULL) {
        return false;
    }
    char line[256];
    bool found = false;
    while (!found && fgets(line, sizeof(line), lines) != NULL) {
        found = strncmp(line, name, strlen(name)) == 0;
    }
    fclose(lines);
    *bytes = found ? 1024 * strtoull(line + strlen(name), NULL, 10) : 0;
    return found;
}
