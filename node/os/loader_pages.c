#include "node/os/loader_pages.h"

#include <link.h>
#include <stdint.h>
#include <sys/mman.h>
#include <unistd.h>

/* Only a segment that is neither writable nor executable is sure to equal its file. Relocations
 * change writable ones, and a debugger's breakpoints change code. */
static int release_segments(struct dl_phdr_info *file, size_t size, void *context)
{
    (void)size;
    (void)context;
    const uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    for (size_t i = 0; i < file->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &file->dlpi_phdr[i];
        /* Its first and last page may belong to another segment too. */
        const uintptr_t address = file->dlpi_addr + segment->p_vaddr;
        const uintptr_t begin = (address + page - 1) / page * page;
        const uintptr_t end = (address + segment->p_filesz) / page * page;
        if (segment->p_type == PT_LOAD && segment->p_flags == PF_R && begin < end) {
            (void)madvise((void *)begin, end - begin, MADV_DONTNEED); /* or the pages stay */
        }
    }
    return 0;
}

void loader_pages_release(void)
{
    (void)dl_iterate_phdr(release_segments, NULL);
}
