#include "client/import/input.h"

#include "base/limits.h"
#include "base/text.h"
#include "client/engine/clock.h"
#include "rdb/aof.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define READ_SIZE ((size_t)256 * 1024)
#define STEP_SIZE_MAX ((size_t)16 * 1024 * 1024) /* the limit of reading ahead */
#define WINDOW_SIZE_MAX ((uint64_t)REQUEST_BULK_SIZE_MAX + READ_SIZE)
#define MANIFEST_SIZE_MAX ((size_t)1024 * 1024)
#define EXPANDER_SILENCE_MS 60000
#define EXPANDER_POLL_MS 100
#define VALKEY_ENVELOPE_SIZE 7 /* "VCS", its version, the codec, a zero, and the kind of stream */

static int fail_reading(struct job *job, const char *name)
{
    return job_fail(job, TORC_EIO, "cannot read %s: %s", name, strerror(errno));
}

/* Takes ownership of the descriptor, also on failure. */
static int add(struct inputs *inputs, struct job *job, const char *name, int fd)
{
    struct input *items = realloc(inputs->items, (inputs->count + 1) * sizeof(*items));
    char *copy = strdup(name);
    inputs->items = items != NULL ? items : inputs->items;
    if (items == NULL || copy == NULL) {
        free(copy);
        (void)close(fd);
        return job_fail_memory(job);
    }
    items[inputs->count++] = (struct input){.job = job, .name = copy, .fd = fd};
    return TORC_OK;
}

/* With `rdbcompression lz4` or `zstd`, Valkey writes an envelope and then an ordinary frame. */
static int find_compression(struct input *input, struct bytes beginning)
{
    if (!bytes_begin_with(beginning, BYTES_LITERAL("VCS")) ||
        beginning.size < VALKEY_ENVELOPE_SIZE) {
        input->compression = compression_of(beginning);
        return TORC_OK;
    }
    input->envelope_size = VALKEY_ENVELOPE_SIZE;
    input->compression = compression_of(bytes_after(beginning, VALKEY_ENVELOPE_SIZE));
    if (beginning.data[3] != 1 || input->compression == NULL) {
        return job_fail(input->job, TORC_EUNSUPPORTED,
                        "%s has a compression of Valkey that Torc does not know (version %u, codec "
                        "%u), or is cut; save it with `rdbcompression yes`",
                        input->name, (uint8_t)beginning.data[3], (uint8_t)beginning.data[4]);
    }
    return TORC_OK;
}

static int add_file(struct inputs *inputs, struct job *job, const char *path)
{
    /* A named pipe is refused below, and must not block before that. */
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const int result = fd < 0 ? fail_reading(job, path) : add(inputs, job, path, fd);
    struct stat status;
    char magic[VALKEY_ENVELOPE_SIZE + COMPRESSION_MAGIC_SIZE_MAX];
    if (result != TORC_OK) {
        return result;
    }
    if (fstat(fd, &status) != 0 || !S_ISREG(status.st_mode)) {
        return job_fail(job, TORC_EINVAL, "%s is no regular file, and so cannot be read twice",
                        path);
    }
    const ssize_t size = pread(fd, magic, sizeof(magic), 0);
    if (size < 0) {
        return fail_reading(job, path);
    }
    inputs->items[inputs->count - 1].size = (uint64_t)status.st_size;
    inputs->items[inputs->count - 1].modified = status.st_mtim;
    return find_compression(&inputs->items[inputs->count - 1], (struct bytes){magic, (size_t)size});
}

static int add_listed(struct inputs *inputs, struct job *job, const char *manifest)
{
    struct buf text = {0};
    struct buf names = {0};
    size_t line = 0;
    const char *wrong = text_read_file(manifest, MANIFEST_SIZE_MAX, &text);
    int result = aof_read_manifest(buf_bytes(&text), &names, &line);
    if (wrong != NULL) {
        result = job_fail(job, TORC_EIO, "cannot read %s: %s", manifest, wrong);
    } else if (result != TORC_OK) {
        result = job_fail(job, result, "%s, line %zu: %s", manifest, line, torc_strerror(result));
    } else if (buf_size(&names) == 0) {
        result = job_fail(job, TORC_ECORRUPT, "%s lists no file", manifest);
    }
    const char *slash = strrchr(manifest, '/');
    const int folder_size = slash == NULL ? 0 : (int)(slash + 1 - manifest);
    while (result == TORC_OK && buf_size(&names) > 0) {
        char path[2 * PATH_MAX];
        (void)snprintf(path, sizeof(path), "%.*s%s", folder_size, manifest, buf_head(&names));
        result = add_file(inputs, job, path);
        if (result == TORC_OK) {
            inputs->items[inputs->count - 1].listed = true;
        }
        buf_consume(&names, strlen(buf_head(&names)) + 1);
    }
    buf_deinit(&names);
    buf_deinit(&text);
    return result;
}

static bool is_manifest(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strcmp(dot, ".manifest") == 0;
}

int inputs_add_path(struct inputs *inputs, struct job *job, const char *path)
{
    char manifest[2 * PATH_MAX];
    size_t count = 0;
    DIR *folder = opendir(path);
    if (folder == NULL) {
        return is_manifest(path) ? add_listed(inputs, job, path) : add_file(inputs, job, path);
    }
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        if (is_manifest(entry->d_name)) {
            (void)snprintf(manifest, sizeof(manifest), "%s/%s", path, entry->d_name);
            count++;
        }
    }
    (void)closedir(folder);
    if (count != 1) {
        return job_fail(job, TORC_EINVAL, "%s has %s", path,
                        count == 0 ? "no *.manifest; name an RDB file, or the appendonlydir"
                                   : "several manifests; name one of them");
    }
    return add_listed(inputs, job, manifest);
}

int inputs_add_temporary(struct inputs *inputs, struct job *job, const char *name)
{
    const char *folder = secure_getenv("TMPDIR");
    char path[PATH_MAX];
    folder = folder != NULL && folder[0] != '\0' ? folder : "/var/tmp"; /* /tmp may be memory */
    (void)snprintf(path, sizeof(path), "%s/torc-import-XXXXXX", folder);
    const int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) {
        return job_fail(job, TORC_EIO, "cannot make a file in %s: %s; set TMPDIR", folder,
                        strerror(errno));
    }
    (void)unlink(path);
    return add(inputs, job, name, fd);
}

int input_append(int fd, struct job *job, struct bytes bytes)
{
    while (bytes.size > 0) {
        const ssize_t size = write(fd, bytes.data, bytes.size);
        if (size < 0) {
            return job_fail(job, TORC_EIO, "cannot write a temporary file: %s; set TMPDIR",
                            strerror(errno));
        }
        bytes = bytes_after(bytes, (size_t)size);
    }
    return TORC_OK;
}

/* False if the decompressor has failed. */
static bool stop_expanding(struct input *input)
{
    const bool well = input->expander.pid == 0 || expander_stop(&input->expander);
    input->expander.pid = 0;
    return well;
}

void inputs_deinit(struct inputs *inputs)
{
    for (size_t i = 0; i < inputs->count; i++) {
        if (inputs->items[i].expander.pid != 0) {
            (void)kill(inputs->items[i].expander.pid, SIGKILL); /* it may hang */
        }
        (void)stop_expanding(&inputs->items[i]);
        (void)close(inputs->items[i].fd);
        buf_deinit(&inputs->items[i].window);
        free(inputs->items[i].name);
    }
    free(inputs->items);
    *inputs = (struct inputs){0};
}

void input_seek(struct input *input, uint64_t offset)
{
    buf_reset(&input->window, 0);
    input->offset = offset;
}

int input_check_unchanged(const struct input *input)
{
    struct stat status;
    if (fstat(input->fd, &status) != 0) {
        return fail_reading(input->job, input->name);
    }
    const bool is_touched = status.st_mtim.tv_sec != input->modified.tv_sec ||
                            status.st_mtim.tv_nsec != input->modified.tv_nsec;
    if ((uint64_t)status.st_size < input->size ||
        ((uint64_t)status.st_size == input->size && is_touched)) {
        return job_fail(input->job, TORC_ESTALE, "%s has changed since it was checked",
                        input->name);
    }
    return TORC_OK;
}

int input_rewind(struct input *input)
{
    const struct compression *compression = input->compression;
    (void)stop_expanding(input);
    input_seek(input, 0);
    if (compression != NULL &&
        (lseek(input->fd, input->envelope_size, SEEK_SET) < 0 ||
         expander_start(&input->expander, compression, input->fd) != TORC_OK)) {
        input->expander.pid = 0;
        return job_fail(input->job, TORC_EIO,
                        "%s needs the program %s (package %s), which cannot be started: %s",
                        input->name, compression->program, compression->package, strerror(errno));
    }
    return TORC_OK;
}

/* Signals are blocked, so a plain read from a decompressor that hangs would never end. */
static int await_expander(struct input *input)
{
    const uint64_t deadline_ms = clock_now_ms() + EXPANDER_SILENCE_MS;
    struct pollfd output = {.fd = input->expander.output, .events = POLLIN};
    int result = TORC_OK;
    while (result == TORC_OK && poll(&output, 1, EXPANDER_POLL_MS) <= 0) {
        result =
            clock_now_ms() < deadline_ms
                ? job_check(input->job)
                : job_fail(input->job, TORC_EIO, "%s has given nothing of %s for %d s",
                           input->compression->program, input->name, EXPANDER_SILENCE_MS / 1000);
    }
    return result;
}

/* Adds at most `size` bytes to the window. TORC_ENOTFOUND at the end. */
static int read_some(struct input *input, size_t size)
{
    const uint64_t at = input->offset + buf_size(&input->window);
    ssize_t got = 0;
    if (buf_reserve(&input->window, size) != TORC_OK) {
        return job_fail_memory(input->job);
    }
    if (input->compression == NULL) {
        size = size < input->size - at ? size : (size_t)(input->size - at);
        got = size == 0 ? 0 : pread(input->fd, buf_tail(&input->window), size, (off_t)at);
    } else if (input->expander.pid != 0) {
        const int result = await_expander(input);
        if (result != TORC_OK) {
            return result;
        }
        got = read(input->expander.output, buf_tail(&input->window), size);
    }
    if (got < 0) {
        return fail_reading(input->job, input->name);
    }
    if (got == 0 && input->compression != NULL && !stop_expanding(input)) {
        return job_fail(input->job, TORC_ECORRUPT, "%s is cut or damaged: %s cannot expand it",
                        input->name, input->compression->program);
    }
    buf_commit(&input->window, (size_t)got);
    return got == 0 ? TORC_ENOTFOUND : job_check(input->job);
}

int input_want(struct input *input, uint64_t size)
{
    const size_t had = buf_size(&input->window);
    if (size <= had) {
        return TORC_OK;
    }
    if (input->compression == NULL && size > input->size - input->offset) {
        return TORC_ENOTFOUND;
    }
    if (size > WINDOW_SIZE_MAX) {
        return TORC_ETOOBIG;
    }
    /* A record is parsed again from its beginning each time, so the window doubles. */
    const size_t doubled = had + (had < STEP_SIZE_MAX ? had : STEP_SIZE_MAX);
    const size_t goal = doubled > size ? doubled : (size_t)size;
    int result = TORC_OK;
    while (result == TORC_OK && buf_size(&input->window) < goal) {
        result = read_some(input, READ_SIZE);
    }
    return result == TORC_ENOTFOUND && buf_size(&input->window) >= size ? TORC_OK : result;
}

void input_consume(struct input *input, uint64_t size)
{
    buf_consume(&input->window, (size_t)size);
    input->offset += size;
}

uint64_t input_position(const struct input *input)
{
    /* The decompressor shares the descriptor's file position. */
    return input->compression == NULL ? input->offset : (uint64_t)lseek(input->fd, 0, SEEK_CUR);
}
