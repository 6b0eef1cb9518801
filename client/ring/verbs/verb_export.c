/* The verb export: asks one node for the whole cluster as redis-cli --rdb does. Writes to a
 * temporary file, and renames it when it is complete. Or it writes to standard output, where only a
 * whole export gets its checksum. */
#include "base/codec.h"
#include "base/new_file.h"
#include "client/engine/clock.h"
#include "client/import/backup.h"
#include "client/ring/verbs/transfer.h"
#include "client/ring/verbs/verb.h"
#include "client/rules/reply.h"
#include "rdb/rdb_crc.h"
#include "rdb/rdb_file.h"
#include "rdb/rdb_sync.h"
#include "rdb/rdb_type.h"
#include "rdb/rdb_write.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define TAIL_SIZE 512 /* kept unwritten: may hold the checksum and end delimiter, or an error */
#define WRITE_SIZE (256u * 1024)
#define CHECKSUM_SIZE 8
#define ATTEMPTS_MAX 3
#define RETRY_PAUSE_MS 200

/* The records before the first key. Zeroed = nothing is written yet. */
struct preamble {
    struct rdb_file file;
    struct buf unread; /* an incomplete record */
    bool has_definitions;
    bool has_ended;
    bool is_all; /* the file has no keys */
};

struct download {
    const struct export_request *request;
    struct job *job;
    struct link link;
    struct buf in; /* received, and not yet written */
    char delimiter[RDB_SYNC_DELIMITER_SIZE];
    struct new_file file;
    bool is_stream; /* `file` is the standard output, and has no path */
    bool has_written;
    struct preamble preamble;
    uint64_t crc;               /* of the bytes written so far */
    struct rdb_modules modules; /* in these bytes */
};

/* ---- the preamble ---- */

static void preamble_deinit(struct preamble *preamble)
{
    rdb_file_deinit(&preamble->file);
    buf_deinit(&preamble->unread);
    *preamble = (struct preamble){0};
}

/* Takes the next bytes of the file. The number of a database precedes the first key. */
static void preamble_read(struct preamble *preamble, struct bytes bytes)
{
    struct buf *unread = &preamble->unread;
    if (!preamble->has_ended) {
        buf_append(unread, bytes.data, bytes.size);
    }
    while (!preamble->has_ended && buf_size(unread) > 0) {
        struct rdb_record record;
        const int result = rdb_file_next(&preamble->file, buf_bytes(unread), &record);
        if (result != TORC_OK) {
            preamble->has_ended = result != TORC_EAGAIN;
            return;
        }
        if (record.kind == RDB_RECORD_PROPERTY &&
            bytes_equal_nocase(record.name, RDB_PROPERTY_DEFINITIONS)) {
            preamble->has_definitions = true;
        }
        preamble->is_all = record.kind == RDB_RECORD_END;
        preamble->has_ended = (uint8_t)*buf_head(unread) == RDB_OPCODE_DATABASE;
        buf_consume(unread, (size_t)record.size);
    }
}

/* ---- the file ---- */

static const char *name_of(const struct download *download)
{
    return download->is_stream ? "standard output" : download->request->path;
}

/* Describes an error of new_file.h. */
static int check_file(const struct download *download, int result, const char *verb)
{
    const char *path = name_of(download);
    return result == TORC_OK ? result
           : result == TORC_EEXIST
               ? job_fail(download->job, TORC_EIO, "%s exists; --replace overwrites it", path)
           : result == TORC_EINVAL
               ? job_fail(download->job, TORC_EIO, "%s exists, and is not a regular file", path)
               : job_fail(download->job, TORC_EIO, "cannot %s %s: %s", verb, path,
                          strerrordesc_np(errno));
}

/* Moves `size` bytes from download->in to the file. */
static int write_some(struct download *download, size_t size)
{
    const struct bytes bytes = {buf_head(&download->in), size};
    assert(bytes.data != NULL);
    download->has_written = true;
    preamble_read(&download->preamble, bytes);
    download->crc = rdb_crc_continue(download->crc, bytes);
    /* The unwritten tail is searched too, because an id may lie across the end of `bytes`. */
    rdb_modules_search(&download->modules, buf_bytes(&download->in));
    const int result = check_file(download, new_file_append(&download->file, bytes), "write");
    if (result == TORC_OK) {
        buf_consume(&download->in, size);
        download->job->done += size;
    }
    return result;
}

/* Standard output may be a file, whose disk reports errors only at a sync. */
static int commit(struct download *download)
{
    if (!download->is_stream) {
        return new_file_commit(&download->file);
    }
    return fsync(download->file.fd) == 0 || errno == EINVAL ? TORC_OK : TORC_EIO;
}

/* Keeps standard output for the export. Messages go to standard error from now on. */
static enum exit_code take_output(struct session *session, struct download *download)
{
    if (session->terminal) {
        return session_refuse(EXIT_USAGE, "export -: standard output is a terminal; use a pipe");
    }
    const int fd = dup(STDOUT_FILENO);
    download->file = (struct new_file){.fd = fd, .is_open = fd >= 0};
    download->is_stream = true;
    (void)signal(SIGPIPE, SIG_IGN); /* write then reports that the reader has gone */
    return fd >= 0 && dup2(STDERR_FILENO, STDOUT_FILENO) >= 0 ? EXIT_WELL : session_fail(TORC_EIO);
}

/* ---- the connection ---- */

static int receive_more(struct download *download)
{
    const size_t before = buf_size(&download->in);
    int result = link_send(&download->link);
    result = result == TORC_OK ? link_receive(&download->link, &download->in) : result;
    if (result != TORC_OK) {
        return result;
    }
    return buf_size(&download->in) > before ? job_check(download->job) : link_wait(&download->link);
}

/* Sends SYNC, and reads the line with the end delimiter that precedes the file. */
static int begin(struct download *download)
{
    struct link *link = &download->link;
    struct buf *in = &download->in;
    redisReply *reply = NULL;
    link_put_words(link, "REPLCONF capa eof rdb-only 1 rdb-for ?",
                   bytes_of(download->request->reader));
    int result = link_next(link, &reply);
    if (result == TORC_OK && reply->type == REDIS_REPLY_ERROR) {
        result = link_fail_reply(link, "REPLCONF", reply);
    }
    torc_reply_free(reply);
    link_put_words(link, "SYNC", BYTES_LITERAL(""));
    const char *end = NULL;
    while (result == TORC_OK && end == NULL && buf_size(in) < TAIL_SIZE) {
        result = receive_more(download);
        end = buf_size(in) == 0 ? NULL : memmem(buf_head(in), buf_size(in), "\r\n", 2);
    }
    if (result != TORC_OK) {
        return result;
    }
    const size_t prefix = strlen(RDB_SYNC_BEGINNING);
    const size_t size = end == NULL ? 0 : (size_t)(end - buf_head(in));
    if (size > 0 && *buf_head(in) == '-') {
        return job_fail(download->job, TORC_EREPLY, "%s refuses SYNC: %.*s", link->name,
                        (int)size - 1, buf_head(in) + 1);
    }
    if (size != prefix + RDB_SYNC_DELIMITER_SIZE ||
        memcmp(buf_head(in), RDB_SYNC_BEGINNING, prefix) != 0) {
        return job_fail(download->job, TORC_EPROTOCOL, "%s sends no RDB file", link->name);
    }
    memcpy(download->delimiter, buf_head(in) + prefix, RDB_SYNC_DELIMITER_SIZE);
    buf_consume(in, size + 2);
    return TORC_OK;
}

static bool has_ended(const struct download *download)
{
    const struct buf *in = &download->in;
    return buf_size(in) >= CHECKSUM_SIZE + RDB_SYNC_DELIMITER_SIZE &&
           memcmp(buf_tail(in) - RDB_SYNC_DELIMITER_SIZE, download->delimiter,
                  RDB_SYNC_DELIMITER_SIZE) == 0;
}

/* The connection closed before the end of the file. The node's last line may say why. */
static void explain_end(struct download *download)
{
    const struct buf *in = &download->in;
    const size_t prefix = strlen(RDB_SYNC_FAILURE);
    const size_t tail = buf_size(in) < TAIL_SIZE ? buf_size(in) : TAIL_SIZE;
    const char *line =
        tail == 0 ? NULL : memmem(buf_tail(in) - tail, tail, RDB_SYNC_FAILURE, prefix);
    const char *why = line == NULL ? NULL : line + prefix;
    if (why != NULL && buf_tail(in) - why >= 2 && memcmp(buf_tail(in) - 2, "\r\n", 2) == 0) {
        (void)snprintf(download->job->failure, JOB_FAILURE_SIZE, "the export has failed: %.*s",
                       (int)(buf_tail(in) - 2 - why), why);
    }
}

static int receive_file(struct download *download)
{
    struct buf *in = &download->in;
    int result = TORC_OK;
    while (result == TORC_OK && !has_ended(download)) {
        result = buf_size(in) >= WRITE_SIZE + TAIL_SIZE
                     ? write_some(download, buf_size(in) - TAIL_SIZE)
                     : receive_more(download);
    }
    if (result == TORC_ECLOSED) {
        explain_end(download);
    }
    if (result == TORC_OK) {
        result = write_some(download, buf_size(in) - RDB_SYNC_DELIMITER_SIZE - CHECKSUM_SIZE);
    }
    if (result != TORC_OK) {
        return result;
    }
    struct reader end;
    reader_init(&end, buf_bytes(in));
    return read_u64(&end) == download->crc
               ? write_some(download, CHECKSUM_SIZE)
               : job_fail(download->job, TORC_ECORRUPT, "what %s has sent has a wrong checksum",
                          download->link.name);
}

/* ---- the verb ---- */

static int connect_and_begin(struct transfer *transfer, struct download *download)
{
    link_close(&download->link);
    buf_reset(&download->in, 0);
    const int result = target_open_link(transfer->target, &download->link);
    return result == TORC_OK ? begin(download) : result;
}

/* Retries for a while, because the cluster refuses an export until its slots have settled. */
static int begin_again(struct transfer *transfer, struct download *download)
{
    const uint64_t deadline_ms = clock_now_ms() + LINK_RETRY_MS;
    int result = TORC_EREPLY;
    job_recover(download->job, "beginning again");
    link_close(&download->link);
    download->crc = 0;
    download->modules = (struct rdb_modules){0};
    download->has_written = false;
    preamble_deinit(&download->preamble);
    if (!download->is_stream &&
        check_file(download, new_file_empty(&download->file), "write") != TORC_OK) {
        return TORC_EIO;
    }
    while ((result == TORC_EREPLY || link_is_broken(result)) && clock_now_ms() < deadline_ms) {
        download->job->failure[0] = '\0';
        session_sleep(RETRY_PAUSE_MS);
        transfer_refresh_view(transfer);
        result = job_check(download->job);
        result = result == TORC_OK ? connect_and_begin(transfer, download) : result;
    }
    return result;
}

/* Says which servers load the file, and how to get a file for other servers. */
static void show_result(struct transfer *transfer, const struct download *download)
{
    char size[CELL_SIZE], readers[RDB_READERS_SIZE];
    const uint16_t version = download->preamble.file.version;
    rdb_name_readers(version, download->modules, readers);
    cells_number(size, (double)download->job->done, 1024);
    transfer_say(transfer, "%s: %s bytes for %s, in %.1f s\n", name_of(download), size, readers,
                 (double)(clock_now_ms() - transfer->begun_ms) / 1000);
    if (version == RDB_VERSION_OF_REDIS_8_6 || version == RDB_VERSION_OF_REDIS_8_8) {
        transfer_say(transfer,
                     "for older servers, export with --for valkey or --for redis-7.0: that "
                     "leaves out the idempotent producers of streams\n");
    } else if (version == RDB_VERSION_OF_REDIS_7_4) {
        transfer_say(transfer, "for Valkey 9, export with --for valkey\n");
    } else if (version == RDB_VERSION_OF_REDIS_7_2) {
        transfer_say(transfer, "for Redis 7.0, export with --for redis-7.0: that leaves out when "
                               "each consumer of a stream last got an entry\n");
    }
    if (download->preamble.is_all) {
        transfer_say(transfer, "the file has no keys\n"); /* deploy/torc-backup reads this line */
    }
    if (!download->preamble.has_definitions) {
        transfer_say(transfer, BACKUP_LACKS_DEFINITIONS "\n");
    }
    transfer_say(transfer, BACKUP_LACKS_USERS
                 "; to save the users, put the lines of ACL LIST into a file for --aclfile\n");
}

/* For the metric of the last backup. */
static void tell_saved(struct session *session)
{
    const struct bytes argv[] = {BYTES_LITERAL("REPLCONF"), BYTES_LITERAL("rdb-saved"),
                                 BYTES_LITERAL("1")};
    char answer[SESSION_ANSWER_SIZE];
    const int ignored = session_tell(session, argv, 3, TELL_TIMEOUT_MS, answer);
    (void)ignored; /* the file is whole in any case */
}

static enum exit_code run(struct transfer *transfer, struct download *download)
{
    const struct export_request *request = download->request;
    if (download->is_stream) {
        job_hold_signals(false); /* a write may wait for long, and there is no file to remove */
    } else if (check_file(download, new_file_open(&download->file, request->path, request->replace),
                          "create") != TORC_OK) {
        return transfer_fail(transfer, EXIT_REFUSED);
    }
    int result = connect_and_begin(transfer, download);
    if (result != TORC_OK) {
        return transfer_fail(transfer, result == TORC_EREPLY       ? EXIT_REFUSED
                                       : result == JOB_INTERRUPTED ? EXIT_UNFINISHED
                                                                   : EXIT_UNREACHABLE);
    }
    for (unsigned attempt = 1; result == TORC_OK; attempt++) {
        job_begin(download->job, "exporting", 0);
        result = receive_file(download);
        if (strstr(download->job->failure, RDB_SYNC_TOO_NEW) != NULL) {
            return transfer_fail(transfer, EXIT_REFUSED);
        }
        if (!link_is_broken(result) || attempt == ATTEMPTS_MAX ||
            (download->is_stream && download->has_written)) {
            break; /* what a pipe has taken cannot be taken back */
        }
        result = begin_again(transfer, download);
    }
    if (result != TORC_OK || check_file(download, commit(download), "write") != TORC_OK) {
        return transfer_fail(transfer, EXIT_UNFINISHED);
    }
    tell_saved(transfer->session);
    show_result(transfer, download);
    return EXIT_WELL;
}

enum exit_code verb_export(struct session *session)
{
    struct transfer transfer;
    struct download download = {.request = &session->options->export, .job = &transfer.job};
    (void)signal(SIGXFSZ, SIG_IGN); /* write then reports the file size limit as an error */
    enum exit_code code =
        strcmp(download.request->path, "-") == 0 ? take_output(session, &download) : EXIT_WELL;
    if (code != EXIT_WELL) {
        return code;
    }
    code = transfer_init(&transfer, session);
    code = code == EXIT_WELL ? run(&transfer, &download) : code;
    link_close(&download.link);
    buf_deinit(&download.in);
    preamble_deinit(&download.preamble);
    new_file_close(&download.file);
    transfer_deinit(&transfer);
    return code;
}
