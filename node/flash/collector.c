/*
 * The collector's thread frees pages that have few live records. It reads such a page, and writes
 * each record again whose key still has its stub. The stub is changed in place.
 */
#include "node/flash/flash_state.h"

#include "node/os/thread.h"

#include <errno.h>
#include <stdlib.h>

#define WINDOW_SIZE (512u * 1024) /* of one read */
#define PAUSE_MS 1000             /* before the next attempt at a page whose stubs were busy */
#define DAMAGED_PAUSE_MS 600000   /* so that one bad block does not count again and again */
#define BUFFER_WAIT_NS 200000

/* A page that is being collected. */
struct collection {
    struct node *node;
    uint64_t at, end; /* addresses */
    size_t needed;    /* the size of the record at `at`, if a window has ended within it */
    bool is_damaged, gives_up;
};

static enum append_result try_rewrite(struct node *node, const struct record *record,
                                      uint64_t address)
{
    struct slot *slot = &node->slots[record->slot];
    enum append_result result = APPENDED;
    if (!slot_try_lock(slot)) {
        return result;
    }
    struct keyspace *keys = NULL;
    struct object *object = flash_find(slot, record->key, address, &keys);
    struct stub moved;
    if (object != NULL) {
        result = flash_file_append(&node->flash->file, STREAM_REWRITTEN, record, &moved);
    }
    if (object != NULL && result == APPENDED) {
        struct stub stub = moved;
        stub.state = object_is_absent(object) ? STUB_ABSENT : STUB_LOADED;
        stub.hash = object_stub(object).hash;
        object_set_stub(object, stub);
        stub_count(&moved, -1);
    }
    slot_unlock(slot);
    return result;
}

/* False: the file takes no more. */
static bool rewrite(struct node *node, const struct record *record, uint64_t address)
{
    enum append_result result;
    while ((result = try_rewrite(node, record, address)) == APPEND_BUSY) {
        nanosleep(&(struct timespec){.tv_nsec = BUFFER_WAIT_NS}, NULL);
    }
    return result == APPENDED;
}

static void note_damage(struct collection *page, int error)
{
    if (!page->is_damaged) {
        page->is_damaged = true;
        flash_note_failure(page->node, error);
    }
}

/* Takes the whole records of a window. After a damaged one it searches for the next. */
static void take_window(struct collection *page, const char *data, size_t size)
{
    const struct flash_file *file = &page->node->flash->file;
    const uint64_t begin = page->at;
    page->needed = 0;
    while (page->at < begin + size && !page->gives_up) {
        const struct bytes bytes = {data + (page->at - begin),
                                    record_size_at(data + (page->at - begin))};
        const bool fits_page = bytes.size > 0 && page->at + bytes.size <= page->end;
        struct record record;
        if (fits_page && page->at + bytes.size > begin + size) {
            page->needed = bytes.size;
            return;
        }
        if (fits_page && record_read(bytes, flash_file_seed(file, page->at), &record)) {
            page->gives_up = !rewrite(page->node, &record, page->at);
            page->at += bytes.size;
            continue;
        }
        if (bytes.size > 0) {
            note_damage(page, 0);
        }
        page->at += RECORD_HEAD_SIZE; /* also through the zeros after a buffer */
    }
}

static bool is_empty(const struct flash_file *file, uint32_t page)
{
    return atomic_load(&file->counts.pages[page]) == FLASH_PIN;
}

static void collect(struct node *node, uint32_t number, size_t size)
{
    struct flash_file *file = &node->flash->file;
    const uint64_t begin = number * flash_page_size(file);
    struct collection page = {.node = node, .at = begin, .end = begin + size};
    while (page.at < page.end && !page.gives_up && !is_empty(file, number) &&
           !atomic_load(&node->stopping)) {
        const size_t wanted = page.needed > WINDOW_SIZE ? page.needed : WINDOW_SIZE;
        const size_t window = page.end - page.at < wanted ? page.end - page.at : wanted;
        const char *data = NULL;
        char *block = flash_file_read(file, page.at, window, &data);
        if (block == NULL) {
            note_damage(&page, errno);
            page.at += window;
            continue;
        }
        take_window(&page, data, window);
        free(block);
    }
    flash_file_end_collection(file, number, page.is_damaged ? DAMAGED_PAUSE_MS : PAUSE_MS);
}

void *collector_run(void *node)
{
    struct flash_file *file = &((struct node *)node)->flash->file;
    thread_set_name("torc-flash-gc");
    size_t size = 0;
    for (uint32_t page; (page = flash_file_await_garbage(file, &size)) != FLASH_NO_PAGE;) {
        collect(node, page, size);
    }
    return NULL;
}
