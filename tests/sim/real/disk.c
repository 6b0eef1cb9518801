#include "tests/sim/real/disk.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/flash/file.h"
#include "node/os/data_file.h"
#include "node/persistence/files/segment_room.h"
#include "replication/disk/disk_log.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/flash_disk.h"
#include "tests/sim/real/log_queues.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SECTOR 512u /* is written whole or not at all */
#define PATH_SIZE 96
#define FILES_MAX 256
#define DESCRIPTORS_MAX 1024
#define USUAL_ROOM (UINT64_C(1) << 40)

/* What is in the page cache and not yet on the disk: whole sectors, or a new size. */
struct change {
    struct change *next;
    uint64_t number;
    size_t offset, size;
    bool truncates; /* at `offset` */
    char data[];
};

struct content {
    struct buf cached, stored;
    size_t allocated;       /* the file takes so much room, even if it is shorter */
    struct change *changes; /* the oldest first */
    bool may_differ;        /* a page that counts as clean may differ from the disk */
    bool is_flash;          /* it is in no folder, and flash_disk.c reads and writes it */
};

struct entry {
    char path[PATH_SIZE];
    struct content *content;
};

struct folder {
    struct entry entries[FILES_MAX];
    size_t count;
};

/* Creates a file, removes one, or does both at once. */
struct folder_change {
    struct folder_change *next;
    uint64_t number;
    struct content *content;
    char removed[PATH_SIZE], added[PATH_SIZE]; /* "" = none */
};

static struct drive {
    struct folder cached, stored; /* a node has only one */
    struct folder backup;
    struct folder_change *changes;
    uint64_t change_count; /* of both kinds */
    uint64_t sync_time_max, sync_delay;
    uint64_t bandwidth; /* bytes a second; 0 = no limit */

    uint64_t fault_count;
    uint64_t stalled_until;
    bool seems_to_fail;
    uint64_t capacity;
    uint64_t limit; /* the capacity that another program leaves; NEVER = all */
    double write_failures, sync_failures; /* chances */

    struct content *flash;   /* NULL = there is no such file */
    struct content *damaged; /* NULL = none is */
    size_t damaged_bit;
} disks[NODE_HOSTS];

static struct descriptor {
    const struct process *process; /* NULL = it is closed */
    struct content *content;
    bool writes;
} descriptors[DESCRIPTORS_MAX];

void disks_init(void)
{
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        disks[i].capacity = USUAL_ROOM;
        disks[i].limit = NEVER;
        disks[i].sync_time_max = chance(0.7) ? MS : 15 * MS;
    }
}

/* ---- contents ---- */

static void resize(struct buf *buf, size_t size)
{
    static const char zeros[8 * SECTOR];
    while (buf_size(buf) < size) {
        const size_t lacking = size - buf_size(buf);
        world_append(buf, zeros, lacking < sizeof(zeros) ? lacking : sizeof(zeros));
    }
    buf->end = size;
}

static void put(struct buf *buf, size_t offset, const char *data, size_t size)
{
    if (offset + size > buf_size(buf)) {
        resize(buf, offset + size);
    }
    if (size > 0) {
        memcpy(buf_head(buf) + offset, data, size);
    }
}

static void apply(struct buf *buf, const struct change *change)
{
    if (change->truncates) {
        resize(buf, change->offset);
    } else {
        put(buf, change->offset, change->data, change->size);
    }
}

/* The file may have grown over a sector that is lost. */
static void apply_partly(struct buf *buf, const struct change *change, double share)
{
    if (change->truncates && chance(share)) {
        apply(buf, change);
    }
    for (size_t at = 0; at < change->size; at += SECTOR) {
        const size_t size = change->size - at < SECTOR ? change->size - at : SECTOR;
        if (chance(share)) {
            put(buf, change->offset + at, change->data + at, size);
        } else if (change->offset + at + size > buf_size(buf) && chance(share)) {
            resize(buf, change->offset + at + size);
        }
    }
}

static struct change *add_change(struct drive *disk, struct content *content, size_t offset,
                                 size_t size)
{
    struct change *change = world_allocate(sizeof(*change) + size);
    *change = (struct change){.number = ++disk->change_count, .offset = offset, .size = size};
    struct change **end = &content->changes;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    return *end = change;
}

/* The changes up to that number count as clean afterwards. `share` of them reach the disk. */
static void write_back(struct content *content, uint64_t number, double share)
{
    while (content->changes != NULL && content->changes->number <= number) {
        struct change *change = content->changes;
        if (share == 1) {
            apply(&content->stored, change);
        } else {
            apply_partly(&content->stored, change, share);
            content->may_differ = true;
        }
        content->changes = change->next;
        free(change);
    }
}

static void drop_clean_pages(struct content *content)
{
    if (!content->may_differ) {
        return; /* a node asks after each sync, and copying the file is slow */
    }
    content->may_differ = false;
    resize(&content->cached, 0);
    put(&content->cached, 0, buf_head(&content->stored), buf_size(&content->stored));
    for (const struct change *change = content->changes; change != NULL; change = change->next) {
        apply(&content->cached, change);
    }
}

/* ---- the folder ---- */

static struct entry *find(struct folder *folder, const char *path)
{
    for (size_t i = 0; i < folder->count; i++) {
        if (strcmp(folder->entries[i].path, path) == 0) {
            return &folder->entries[i];
        }
    }
    return NULL;
}

static void apply_to_folder(struct folder *folder, const struct folder_change *change)
{
    struct entry *entry = find(folder, change->removed);
    if (entry != NULL && entry->content == change->content) {
        *entry = folder->entries[--folder->count];
    }
    if (change->added[0] != '\0') {
        entry = find(folder, change->added);
        assert(folder->count < FILES_MAX);
        entry = entry != NULL ? entry : &folder->entries[folder->count++];
        memcpy(entry->path, change->added, PATH_SIZE);
        entry->content = change->content;
    }
}

static void change_folder(struct drive *disk, struct content *content, const char *removed,
                          const char *added)
{
    struct folder_change *change = world_allocate(sizeof(*change));
    *change = (struct folder_change){.number = ++disk->change_count, .content = content};
    assert(strlen(added) < PATH_SIZE);
    snprintf(change->removed, PATH_SIZE, "%s", removed);
    snprintf(change->added, PATH_SIZE, "%s", added);
    trace("%s: disk: - %s + %s", host_self()->name, removed, added);
    apply_to_folder(&disk->cached, change);
    struct folder_change **end = &disk->changes;
    while (*end != NULL) {
        end = &(*end)->next;
    }
    *end = change;
}

static void write_folder_back(struct drive *disk, uint64_t number, double share)
{
    for (; disk->changes != NULL && disk->changes->number <= number;
         disk->changes = disk->changes->next) {
        if (chance(share)) {
            apply_to_folder(&disk->stored, disk->changes);
        }
    }
}

/* ---- room ---- */

static size_t room_taken(const struct content *content)
{
    const size_t size = buf_size(&content->cached);
    return size > content->allocated ? size : content->allocated;
}

static uint64_t used_of(const struct drive *disk)
{
    uint64_t used = 0;
    for (size_t i = 0; i < disk->cached.count; i++) {
        used += room_taken(disk->cached.entries[i].content);
    }
    return used;
}

static uint64_t room_of(const struct drive *disk)
{
    if (disk->capacity != USUAL_ROOM) { /* a node refuses writes long before it has no room */
        causes_note_disk(host_at((unsigned)(disk - disks)), 0);
    }
    const uint64_t capacity = disk->limit < disk->capacity ? disk->limit : disk->capacity;
    const uint64_t used = used_of(disk);
    return capacity > used ? capacity - used : 0;
}

void disk_set_capacity(const struct host *host, uint64_t bytes)
{
    trace("the disk of %s has %llu bytes", host->name, (unsigned long long)bytes);
    disks[host->index].capacity = bytes;
    disks[host->index].fault_count++;
}

/* ---- faults ---- */

static double draw_share(void)
{
    static const double shares[] = {0, 0, 0.5, 0.9, 1};
    return shares[draw_index(COUNT_OF(shares))];
}

void disk_lose_power(const struct host *host)
{
    struct drive *disk = &disks[host->index];
    write_folder_back(disk, NEVER, draw_share());
    for (size_t i = 0; i < disk->stored.count; i++) {
        struct content *content = disk->stored.entries[i].content;
        const size_t synced = buf_size(&content->stored);
        const size_t written = buf_size(&content->cached);
        write_back(content, NEVER, draw_share());
        drop_clean_pages(content);
        trace("%s: disk: %s has %zu bytes; %zu were synced, and %zu written", host->name,
              disk->stored.entries[i].path, buf_size(&content->stored), synced, written);
    }
    disk->cached.count = disk->stored.count;
    memcpy(disk->cached.entries, disk->stored.entries, disk->stored.count * sizeof(struct entry));
}

static void mend(void *context, uint64_t number)
{
    struct drive *disk = context;
    if (number == disk->fault_count) {
        host_at((unsigned)(disk - disks))->disk_full = false;
        disk->limit = NEVER;
        disk->write_failures = disk->sync_failures = 0;
    }
}

void disk_misbehave(const struct host *host, enum disk_fault fault, uint64_t time)
{
    static const char *const names[] = {"stalls", "is full", "fails writes", "fails syncs"};
    struct drive *disk = &disks[host->index];
    trace("fault: the disk of %s %s for %.0f ms", host->name, names[fault], (double)time / MS);
    causes_note_disk(host, time);
    host_at(host->index)->may_fail = host->may_end; /* it may be stopping */
    switch (fault) {
    case DISK_STALLS: disk->stalled_until = world_now() + time; break;
    case DISK_IS_FULL:
        /* The state directory may be on it too. A node does not start so. */
        host_at(host->index)->disk_full = chance(0.5) && host->node->view != NULL;
        disk->limit = used_of(disk) + draw(0, 1) * draw(0, 4 * DISK_ROOM_KEPT);
        break;
    case DISK_FAILS_WRITES: disk->write_failures = chance(0.5) ? 1 : 0.2; break;
    default: disk->sync_failures = chance(0.5) ? 1 : 0.2; break;
    }
    world_after(time, mend, disk, ++disk->fault_count);
}

void disk_delay_syncs(const struct host *host, uint64_t delay)
{
    disks[host->index].sync_delay = delay;
    disks[host->index].seems_to_fail |= delay > 0;
}

uint64_t disk_sync_delay(const struct host *host)
{
    return disks[host->index].sync_delay + machines_sync_time(host);
}

void disk_set_bandwidth(const struct host *host, uint64_t bytes)
{
    trace("the disk of %s writes %llu bytes a second", host->name, (unsigned long long)bytes);
    disks[host->index].bandwidth = bytes;
}

void disk_note_failing_writer(const struct host *host, uint64_t time)
{
    causes_note_disk(host, time);
    disks[host->index].seems_to_fail = true;
}

void disks_await_stalls(void)
{
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        if (world_now() < disks[i].stalled_until) {
            fiber_sleep(disks[i].stalled_until - world_now());
        }
    }
}

bool disks_have_misbehaved(void)
{
    bool any = false;
    for (unsigned i = 0; i < NODE_HOSTS; i++) {
        any = any || disks[i].fault_count > 0 || disks[i].seems_to_fail;
    }
    return any;
}

bool any_disk_syncs_slowly(void)
{
    bool any = false;
    for (unsigned i = 0; i < scenario.node_count; i++) {
        any = any || disks[i].sync_time_max > MS;
    }
    return any;
}

static void flip(struct drive *disk)
{
    struct buf *const copies[] = {&disk->damaged->stored, &disk->damaged->cached};
    disk->damaged->may_differ = true;
    causes_note_damage(host_at((unsigned)(disk - disks)));
    for (size_t i = 0; i < COUNT_OF(copies); i++) {
        if (disk->damaged_bit / 8 < buf_size(copies[i])) {
            ((unsigned char *)buf_head(copies[i]))[disk->damaged_bit / 8] ^=
                (unsigned char)(1u << disk->damaged_bit % 8);
        }
    }
}

bool disk_damage(const struct host *host)
{
    struct drive *disk = &disks[host->index];
    const struct entry *entry =
        disk->stored.count == 0 ? NULL : &disk->stored.entries[draw_index(disk->stored.count)];
    const struct buf *file = entry == NULL ? NULL : &entry->content->stored;
    struct segment_header header;
    uint64_t synced = 0;
    if (file == NULL || segment_header_decode(buf_bytes(file), &header, &synced) != TORC_OK) {
        return false;
    }
    assert(synced <= buf_size(file));
    size_t byte = draw_index(synced > 0 ? synced : SEGMENT_BATCHES_AT);
    for (unsigned tries = 0; tries < 8 && buf_head(file)[byte] == 0; tries++) { /* padding */
        byte = draw_index(synced > 0 ? synced : SEGMENT_BATCHES_AT);
    }
    disk->damaged = entry->content;
    disk->damaged_bit = 8 * byte + draw_index(8);
    trace("fault: a bit flips at %s, in byte %zu of %zu of %s", host->name, disk->damaged_bit / 8,
          buf_size(&entry->content->stored), entry->path);
    flip(disk);
    return true;
}

const void *disk_only_file(const struct host *host)
{
    const struct folder *folder = &disks[host->index].cached;
    return folder->count == 1 ? folder->entries[0].content : NULL;
}

bool disk_damage_text(const struct host *host, const char *text)
{
    struct drive *disk = &disks[host->index];
    bool has_found = false;
    for (size_t i = 0; i < disk->stored.count; i++) {
        const struct entry *entry = &disk->stored.entries[i];
        const struct bytes file = buf_bytes(&entry->content->stored);
        const char *at = file.size == 0 ? NULL : memmem(file.data, file.size, text, strlen(text));
        if (at != NULL) {
            trace("fault: a bit flips at %s, in '%s' of %s", host->name, text, entry->path);
            disk->damaged = entry->content;
            disk->damaged_bit = 8 * (size_t)(at - file.data);
            flip(disk);
            has_found = true;
        }
    }
    return has_found;
}

void disk_repair(const struct host *host)
{
    trace("the file at %s is repaired", host->name);
    flip(&disks[host->index]);
    disks[host->index].damaged = NULL;
}

bool disk_is_damaged(const struct host *host)
{
    return disks[host->index].damaged != NULL;
}

void disk_remove_files(const struct host *host, bool all)
{
    struct drive *disk = &disks[host->index];
    for (bool goes_on = true; goes_on && disk->cached.count > 0; goes_on = all) {
        const struct entry *entry = &disk->cached.entries[draw_index(disk->cached.count)];
        struct folder_change change = {.content = entry->content};
        trace("fault: %s is removed at %s", entry->path, host->name);
        memcpy(change.removed, entry->path, PATH_SIZE);
        write_folder_back(disk, NEVER, 1);
        apply_to_folder(&disk->cached, &change);
        apply_to_folder(&disk->stored, &change);
    }
    disk->fault_count++;
    causes_note_disk(host, 0);
    causes_note_damage(host);
}

void disk_make_backup(const struct host *host)
{
    struct drive *disk = &disks[host->index];
    disk->backup = disk->cached;
    for (size_t i = 0; i < disk->backup.count; i++) {
        const struct bytes bytes = buf_bytes(&disk->cached.entries[i].content->cached);
        struct content *copy = world_allocate(sizeof(*copy));
        world_append(&copy->cached, bytes.data, bytes.size);
        world_append(&copy->stored, bytes.data, bytes.size);
        disk->backup.entries[i].content = copy;
    }
}

void disk_restore_backup(const struct host *host)
{
    struct drive *disk = &disks[host->index];
    trace("fault: %s gets older data files", host->name);
    disk->cached = disk->stored = disk->backup;
    disk->fault_count++;
    causes_note_damage(host);
}

/* ---- what the node calls ---- */

/* A few writes are to overflow the queue while the disk stalls, and large ones at no other time.
 * With --memory the node's own bound is small enough. */
static uint64_t shorten_queue(struct disk_log *log)
{
    const uint64_t usual = log->queued_max;
    if (world_now() < disks[host_self()->index].stalled_until && usual != UINT64_MAX &&
        ledger_watermark(host_self()->node, WATERMARK_LIMIT) == 0) {
        log->queued_max = 2 * DISK_BATCH_SIZE;
    }
    return usual;
}

void __real_disk_log_add(struct disk_log *log, const struct op *op, enum disk_cause cause,
                         struct disk_batch **large);
REPLACE(void, disk_log_add, struct disk_log *log, const struct op *op, enum disk_cause cause,
        struct disk_batch **large)
{
    log_queues_note_op(log, op, cause);
    const uint64_t usual = shorten_queue(log);
    __real_disk_log_add(log, op, cause, large);
    log->queued_max = usual;
}

void __real_disk_log_add_effects(struct disk_log *log, struct bytes effects);
REPLACE(void, disk_log_add_effects, struct disk_log *log, struct bytes effects)
{
    log_queues_note_effects(log, effects.size);
    const uint64_t usual = shorten_queue(log);
    __real_disk_log_add_effects(log, effects);
    log->queued_max = usual;
}

static struct drive *own_disk(void)
{
    return &disks[host_self()->index];
}

static struct drive *take_time(uint64_t time_max)
{
    struct drive *disk = own_disk();
    fiber_sleep(draw(5, time_max));
    while (world_now() < disk->stalled_until) {
        fiber_sleep(disk->stalled_until - world_now());
    }
    return disk;
}

static struct drive *take_sync_time(void)
{
    if (own_disk()->sync_delay > 0 && scenario.persist == PERSIST_ALWAYS) {
        causes_note_disk(host_self(), own_disk()->sync_delay); /* each write waits for it */
    }
    if (disk_sync_delay(host_self()) > 0) {
        fiber_sleep(disk_sync_delay(host_self()));
    }
    return take_time(own_disk()->sync_time_max);
}

static int failure(int error)
{
    trace("%s: disk: %s", host_self()->name, strerror(error));
    errno = error;
    return TORC_EIO;
}

static int open_descriptor(struct content *content, bool writes)
{
    int fd = 3;
    while (descriptors[fd].process != NULL && !descriptors[fd].process->ended) {
        fd++;
        assert(fd < DESCRIPTORS_MAX);
    }
    descriptors[fd] = (struct descriptor){process_self(), content, writes};
    return fd;
}

static struct content *content_of(int fd)
{
    assert(fd >= 0 && fd < DESCRIPTORS_MAX && descriptors[fd].process == process_self());
    return descriptors[fd].content;
}

REPLACE(int, data_folder_make, const char *folder)
{
    (void)folder;
    take_time(MS);
    return TORC_OK;
}

REPLACE(int, data_folder_list, const char *folder, void (*visit)(void *context, const char *name),
        void *context)
{
    const struct drive *disk = take_time(100);
    const size_t count = disk->cached.count;
    struct entry entries[FILES_MAX]; /* `visit` may remove files */
    memcpy(entries, disk->cached.entries, count * sizeof(*entries));
    for (size_t i = 0, first = draw_index(FILES_MAX); i < count; i++) {
        visit(context, entries[(first + i) % count].path + strlen(folder) + 1);
    }
    return TORC_OK;
}

REPLACE(int, data_folder_sync, const char *folder)
{
    (void)folder;
    const uint64_t number = own_disk()->change_count;
    struct drive *disk = take_sync_time();
    if (chance(disk->sync_failures)) {
        return failure(EIO);
    }
    write_folder_back(disk, number, 1);
    take_time(50); /* a crash may come before the node knows of it */
    return TORC_OK;
}

REPLACE(uint64_t, data_folder_room, const char *folder)
{
    (void)folder;
    return room_of(own_disk());
}

REPLACE(void, data_folder_reclaim, const char *folder)
{
    (void)folder;
}

REPLACE(bool, data_folder_is_in_memory, const char *folder)
{
    (void)folder;
    return false;
}

REPLACE(int, data_file_create, const char *path, int *fd)
{
    struct drive *disk = take_time(100);
    *fd = -1;
    if (find(&disk->cached, path) != NULL) {
        return failure(EEXIST);
    }
    if (room_of(disk) == 0) {
        return failure(ENOSPC);
    }
    struct content *content = world_allocate(sizeof(*content));
    change_folder(disk, content, "", path);
    *fd = open_descriptor(content, true);
    return TORC_OK;
}

REPLACE(int, data_file_open, const char *path, int *fd, uint64_t *size)
{
    const struct entry *entry = find(&take_time(100)->cached, path);
    if (entry == NULL) {
        *fd = -1;
        errno = ENOENT;
        return TORC_ENOTFOUND;
    }
    *fd = open_descriptor(entry->content, false);
    *size = buf_size(&entry->content->cached);
    return TORC_OK;
}

REPLACE(int, data_file_open_locked, const char *path, int *fd, bool *is_direct)
{
    (void)path;
    struct drive *disk = own_disk();
    if (disk->flash == NULL) {
        disk->flash = world_allocate(sizeof(*disk->flash));
    }
    disk->flash->is_flash = *is_direct = true;
    flash_disk_open();
    *fd = open_descriptor(disk->flash, true);
    return TORC_OK;
}

REPLACE(void, data_file_close, int fd)
{
    (void)content_of(fd);
    descriptors[fd].process = NULL;
}

/* It takes no time: the kernel knows the answer without the disk. */
REPLACE(int, data_file_size, const char *path, int fd, uint64_t *size)
{
    const struct entry *entry = find(&own_disk()->cached, path);
    if (entry == NULL || (fd >= 0 && entry->content != content_of(fd))) {
        return TORC_ENOTFOUND;
    }
    *size = buf_size(&entry->content->cached);
    return TORC_OK;
}

REPLACE(int, data_file_read, int fd, uint64_t offset, char *out, size_t size)
{
    if (content_of(fd)->is_flash) {
        const struct buf *file = &content_of(fd)->cached;
        return offset < buf_size(file) ? flash_disk_read(file, offset, out, size) : failure(EIO);
    }
    take_time(300);
    const struct buf *cached = &content_of(fd)->cached;
    if (descriptors[fd].writes || offset + size > buf_size(cached)) {
        return failure(descriptors[fd].writes ? EBADF : EIO);
    }
    if (size > 0) {
        memcpy(out, buf_head(cached) + offset, size);
    }
    return TORC_OK;
}

static void write_to_cache(struct drive *disk, struct content *content, size_t offset,
                           struct bytes data)
{
    put(&content->cached, offset, data.data, data.size);
    const size_t size = buf_size(&content->cached);
    const size_t begin = offset / SECTOR * SECTOR;
    const size_t end = (offset + data.size + SECTOR - 1) / SECTOR * SECTOR;
    struct change *change = add_change(disk, content, begin, (end < size ? end : size) - begin);
    memcpy(change->data, buf_head(&content->cached) + begin, change->size);
}

REPLACE(int, data_file_write, int fd, uint64_t offset, struct bytes data)
{
    if (content_of(fd)->is_flash) {
        struct buf *file = &content_of(fd)->cached;
        if (offset == buf_size(file)) {
            resize(file, offset + data.size); /* for the mark of a stop */
        }
        return flash_disk_write(file, offset, data);
    }
    if (own_disk()->bandwidth != 0) {
        fiber_sleep(data.size * SECOND / own_disk()->bandwidth);
    }
    while (data.size > 0) {
        struct drive *disk = take_time(100);
        struct content *content = content_of(fd);
        const uint64_t limit = room_taken(content) + room_of(disk);
        if (!descriptors[fd].writes) {
            return failure(EBADF);
        }
        if (offset >= limit || chance(disk->write_failures)) {
            return failure(offset >= limit ? ENOSPC : EIO);
        }
        size_t size = chance(0.1) ? draw(1, data.size) : data.size; /* a crash may come between */
        size = offset + size > limit ? limit - offset : size;
        write_to_cache(disk, content, offset, (struct bytes){data.data, size});
        offset += size;
        data = (struct bytes){data.data + size, data.size - size};
    }
    return TORC_OK;
}

REPLACE(int, data_file_sync, int fd)
{
    const uint64_t number = own_disk()->change_count;
    const bool fails = chance(take_sync_time()->sync_failures);
    write_back(content_of(fd), number, fails ? draw_share() : 1);
    take_time(50);
    return fails ? failure(EIO) : TORC_OK;
}

REPLACE(int, data_file_truncate, int fd, uint64_t size)
{
    struct drive *disk = take_time(100);
    struct content *content = content_of(fd);
    if (!descriptors[fd].writes || chance(disk->write_failures)) {
        return failure(descriptors[fd].writes ? EIO : EINVAL);
    }
    content->allocated = 0;
    if (content->is_flash && buf_size(&content->cached) == 0) {
        /* Most of a large file is never touched, and then costs nothing. */
        const size_t capacity = size + FLASH_BLOCK_SIZE;
        content->cached =
            (struct buf){.data = world_allocate(capacity), .end = size, .capacity = capacity};
    }
    resize(&content->cached, size);
    if (!content->is_flash) {
        add_change(disk, content, size, 0)->truncates = true;
    }
    return TORC_OK;
}

REPLACE(int, data_file_allocate, int fd, uint64_t offset, uint64_t size)
{
    const struct drive *disk = take_time(100);
    struct content *content = content_of(fd);
    if (offset + size > room_taken(content) + room_of(disk)) {
        return failure(ENOSPC);
    }
    content->allocated = offset + size;
    return TORC_OK;
}

REPLACE(uint64_t, data_file_trim, const char *path)
{
    const struct entry *entry = find(&take_time(100)->cached, path);
    if (entry == NULL) {
        return 0;
    }
    const size_t beyond = room_taken(entry->content) - buf_size(&entry->content->cached);
    entry->content->allocated = 0;
    return beyond;
}

/* Only flash asks, and its transfers bypass the cache. */
REPLACE(bool, data_file_is_cached, int fd, uint64_t offset)
{
    (void)offset;
    assert(content_of(fd)->is_flash);
    return false;
}

/* posix_fadvise frees pages, but never changes the size of a file. Only a power cut shows the size
 * that the disk has. */
REPLACE(void, data_file_uncache, int fd)
{
    struct content *content = content_of(fd);
    const size_t size = buf_size(&content->cached);
    drop_clean_pages(content);
    content->may_differ = buf_size(&content->cached) != size;
    resize(&content->cached, size);
}

static int move(const char *path, const char *new_path)
{
    struct drive *disk = take_time(300);
    const struct entry *entry = find(&disk->cached, path);
    if (entry != NULL) {
        change_folder(disk, entry->content, path, new_path);
    }
    return TORC_OK;
}

REPLACE(int, data_file_remove, const char *path)
{
    if (strstr(path, FLASH_FILE_NAME) != NULL) {
        own_disk()->flash = NULL;
    }
    return move(path, "");
}

REPLACE(int, data_file_rename, const char *path, const char *new_path)
{
    return move(path, new_path);
}
