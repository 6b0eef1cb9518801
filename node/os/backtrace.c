#include "node/os/backtrace.h"

#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define FRAMES_MAX 64
#define DAY_S 86400

/* ---- symbols ---- */

/* The first object is the program. */
static int note_base(struct dl_phdr_info *object, size_t size, void *base)
{
    (void)size;
    *(uintptr_t *)base = object->dlpi_addr;
    return 1;
}

/* NULL if that is not possible. The pages take no memory until a backtrace reads them. */
static const char *map_program(size_t *size)
{
    const int fd = open("/proc/self/exe", O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return NULL;
    }
    struct stat status;
    *size = fstat(fd, &status) == 0 ? (size_t)status.st_size : 0;
    const char *file = mmap(NULL, *size, PROT_READ, MAP_PRIVATE, fd, 0);
    close(fd);
    return file == MAP_FAILED ? NULL : file;
}

void backtrace_prepare(struct backtrace_symbols *symbols)
{
    void *frame;
    (void)backtrace(&frame, 1); /* the first call loads libgcc, and allocates */
    *symbols = (struct backtrace_symbols){0};
    dl_iterate_phdr(note_base, &symbols->base);
    size_t size = 0;
    const char *file = map_program(&size);
    const Elf64_Ehdr *header = (const void *)file;
    if (file == NULL || header->e_ident[EI_CLASS] != ELFCLASS64 ||
        header->e_shoff + header->e_shnum * sizeof(Elf64_Shdr) > size) {
        return;
    }
    const Elf64_Shdr *sections = (const void *)(file + header->e_shoff);
    for (size_t i = 0; i < header->e_shnum; i++) {
        if (sections[i].sh_type == SHT_SYMTAB) {
            symbols->items = (const void *)(file + sections[i].sh_offset);
            symbols->count = sections[i].sh_size / sizeof(Elf64_Sym);
            symbols->names = file + sections[sections[i].sh_link].sh_offset;
        }
    }
}

/* NULL if no function of the program is at that offset. */
static const char *find_function(const struct backtrace_symbols *symbols, uintptr_t offset)
{
    for (size_t i = 0; i < symbols->count; i++) {
        const Elf64_Sym *symbol = &symbols->items[i];
        if (ELF64_ST_TYPE(symbol->st_info) == STT_FUNC &&
            offset - symbol->st_value < symbol->st_size) {
            return symbols->names + symbol->st_name;
        }
    }
    return NULL;
}

/* ---- lines, without printf, which may allocate and lock ---- */

struct line {
    char text[512];
    size_t size;
};

static void add_text(struct line *line, const char *text)
{
    for (; *text != '\0' && line->size < sizeof(line->text) - 1; text++) {
        line->text[line->size++] = *text;
    }
}

struct digits {
    unsigned base, count_min;
};

static void add_number(struct line *line, uint64_t number, struct digits digits)
{
    char text[24] = {0};
    char *at = text + sizeof(text) - 1;
    for (unsigned count = 0; number > 0 || count < digits.count_min; count++) {
        *--at = "0123456789abcdef"[number % digits.base];
        number /= digits.base;
    }
    add_text(line, at);
}

/* Appends the time in the format of log_write. gmtime_r takes a lock, so this counts the days
 * itself. */
static void add_time(struct line *line)
{
    static const unsigned month_days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    const uint64_t second = (uint64_t)now.tv_sec % DAY_S;
    uint64_t day = (uint64_t)now.tv_sec / DAY_S;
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
        add_number(line, parts[i], (struct digits){10, 2});
        add_text(line, separators[i]);
    }
    add_number(line, (uint64_t)now.tv_nsec / 1000000, (struct digits){10, 3});
    add_text(line, "Z");
}

static void write_line(struct line *line, int fd)
{
    line->text[line->size++] = '\n';
    const ssize_t ignored = write(fd, line->text, line->size);
    (void)ignored; /* a log that cannot be written has nowhere to complain to */
    line->size = 0;
}

void backtrace_log(const struct backtrace_symbols *symbols, const struct log *log,
                   const char *const *words)
{
    struct line line = {.size = 0};
    add_time(&line);
    add_text(&line, " error ");
    add_text(&line, log->name);
    add_text(&line, ": ");
    for (; *words != NULL; words++) {
        add_text(&line, *words);
    }
    write_line(&line, log->fd);

    void *frames[FRAMES_MAX];
    const int count = backtrace(frames, FRAMES_MAX);
    for (int i = 1; i < count; i++) {
        /* A frame holds the return address, which may already be in the next function: subtract
         * 1. */
        const uintptr_t offset = (uintptr_t)frames[i] - symbols->base - 1;
        const char *function = find_function(symbols, offset);
        if (function == NULL) {
            backtrace_symbols_fd(&frames[i], 1, log->fd);
            continue;
        }
        add_text(&line, "torc-node(+0x");
        add_number(&line, offset, (struct digits){16, 1});
        add_text(&line, ") ");
        add_text(&line, function);
        write_line(&line, log->fd);
    }
}
