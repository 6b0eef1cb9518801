#include "client/import/target.h"

#include "client/engine/clock.h"
#include "client/import/key_scan.h"
#include "client/import/slot_batches.h"
#include "client/rules/reply.h"
#include "client/rules/topology.h"
#include "rdb/aof.h"
#include "rdb/rdb_crc.h"

#include <inttypes.h>
#include <stdlib.h>

#define SEND_SIZE ((size_t)32 * 1024)   /* bytes that are queued before they are sent */
#define COPIED_SIZE ((size_t)64 * 1024) /* longer arguments are sent without a copy */
#define PENDING_MAX 4096                /* requests of one lane without a reply */
#define SIDE_LANES 16                   /* for steps over several slots */
#define KEEP_ALIVE_MS 1000
#define PROXY_TIMEOUT_MS 5000 /* assumed if CONFIG GET does not return it */
#define NO_LANE SIZE_MAX

enum note_kind { NOTE_KEY, NOTE_LIBRARY, NOTE_OWN, NOTE_COMMAND };

/* What is needed to count or report the reply to a request. */
struct note {
    enum note_kind kind;
    enum rdb_kind value_kind;
    uint64_t database;
    const char *origin;
    uint64_t offset;
    uint8_t name_size;
    char name[QUOTED_BYTES_MAX + 1]; /* the beginning of the key, or of the command */
};

/* A pipelined connection to one node. */
struct lane {
    struct link link; /* closed if the node leads no slot; side lanes open on demand */
    struct buf notes; /* a struct note for each unanswered request, oldest first */
    size_t node;
    uint64_t database;
    uint64_t answered; /* the number of requests answered so far */
};

/* The last step that used a slot. The step is done once its lane has answered `until` requests. */
struct claim {
    size_t lane;
    uint64_t until;
};

struct target {
    struct target_options options;
    const struct view *newest; /* retained */
    struct topology *topology; /* the view for which the lanes were opened */
    struct lane *lanes;        /* by node, and then the side lanes */
    size_t lane_count;
    struct pollfd *events;
    size_t first;        /* the node that gets libraries and commands without keys */
    struct link queries; /* for requests whose reply is awaited at once */
    bool has_database[DATABASES_MAX];
    bool refused;        /* a reply or a lost node has failed the job */
    bool in_doubt;       /* the failure was a lost node, so a retry may work */
    uint64_t doubted_ms; /* when the target fell into doubt; 0 after a successful drain */
    struct slot_batches batches;

    struct footprint step; /* the current step; it has not claimed its slots yet */
    size_t step_lane;
    struct claim claims[SLOT_COUNT];
    struct claim claim_on_all;
};

static key_receiver put_key;

static size_t pending(const struct lane *lane)
{
    return buf_size(&lane->notes) / sizeof(struct note);
}

static void note_refusal(struct target *target, bool is_doubt)
{
    target->in_doubt = target->refused ? target->in_doubt : is_doubt;
    target->refused = true;
}

/* Puts the target in doubt if `result` says that a link broke. Returns `result`. */
static int note_link_result(struct target *target, int result)
{
    if (link_is_broken(result)) {
        note_refusal(target, true);
    }
    return result;
}

static int open_link(struct target *target, const struct view_node *node, struct link *out)
{
    const struct credentials *credentials = target->options.credentials;
    struct endpoint endpoint;
    endpoint_set(&endpoint, view_node_client_host(node),
                 view_node_client_port(node, credentials->tls != NULL));
    return link_open(out, target->options.job, &endpoint, credentials);
}

static int open_lane(struct target *target, struct lane *lane, size_t node)
{
    lane->node = node;
    return note_link_result(target,
                            open_link(target, &target->topology->view->nodes[node], &lane->link));
}

static int open_lanes(struct target *target)
{
    const struct target_options *options = &target->options;
    if (topology_of_view(&target->topology, target->newest, options->credentials->tls != NULL) !=
        TORC_OK) {
        return job_fail_memory(options->job);
    }
    const size_t count = target->topology->node_count + SIDE_LANES;
    target->lanes = calloc(count, sizeof(*target->lanes));
    target->events = calloc(count, sizeof(*target->events));
    if (target->lanes == NULL || target->events == NULL) {
        return job_fail_memory(options->job);
    }
    target->lane_count = count;
    int result = TORC_OK;
    for (uint16_t slot = SLOT_COUNT; slot-- > 0 && result == TORC_OK;) {
        const struct topology_set *owners = topology_owners(target->topology, slot);
        if (owners == NULL) {
            return job_fail(options->job, TORC_ECONNECT, "slot %u has no owner that is up", slot);
        }
        target->first = owners->nodes[0];
        if (target->lanes[target->first].link.job == NULL) {
            result = open_lane(target, &target->lanes[target->first], target->first);
        }
    }
    return result == TORC_OK ? target_open_link(target, &target->queries) : result;
}

/* Abandons all unanswered requests. */
static void close_lanes(struct target *target)
{
    for (size_t i = 0; i < target->lane_count; i++) {
        struct lane *lane = &target->lanes[i];
        pending(lane) > 0 ? link_abort(&lane->link) : link_close(&lane->link);
        buf_deinit(&lane->notes);
    }
    link_close(&target->queries);
    slot_batches_deinit(&target->batches);
    topology_destroy(target->topology);
    free(target->lanes);
    free(target->events);
    target->topology = NULL;
    target->lanes = NULL;
    target->events = NULL;
    target->lane_count = target->step_lane = 0;
    target->step = (struct footprint){0};
    target->claim_on_all = (struct claim){0};
    memset(target->claims, 0, sizeof(target->claims));
}

int target_create(struct target **out, const struct target_options *options)
{
    struct target *target = *out = calloc(1, sizeof(*target));
    if (target == NULL) {
        return job_fail_memory(options->job);
    }
    target->options = *options;
    target->newest = view_retain(options->view);
    target->batches.receive = put_key;
    target->batches.context = target;
    return open_lanes(target);
}

int target_reopen(struct target *target)
{
    close_lanes(target);
    return open_lanes(target);
}

void target_destroy(struct target *target)
{
    if (target != NULL) {
        close_lanes(target);
        view_release(target->newest);
        free(target);
    }
}

int target_open_link(struct target *target, struct link *out)
{
    struct job *job = target->options.job;
    const struct view *view = view_retain(target->newest); /* a tick may replace target->newest */
    uint16_t owners[COPIES_MAX] = {0};
    int result = TORC_ECONNECT;
    (void)view_owners(view, 0, owners);
    *out = (struct link){0};
    for (size_t i = 0; i < view->node_count && result == TORC_ECONNECT; i++) {
        const struct view_node *node = &view->nodes[(owners[0] + i) % view->node_count];
        if (node->status == NODE_UP) {
            if (out->job != NULL) { /* the previous node has failed */
                job->failure[0] = '\0';
                link_close(out);
            }
            result = open_link(target, node, out);
        }
    }
    view_release(view);
    return result == TORC_ECONNECT ? job_fail(job, result, "no node is up") : result;
}

/* ---- lost nodes ---- */

void target_note_view(struct target *target, const struct view *view)
{
    const struct view *before = target->newest;
    target->newest = view_retain(view);
    view_release(before);
}

bool target_is_in_doubt(const struct target *target)
{
    return target->in_doubt;
}

/* A crashed machine sends no TCP reset, so the view must tell that the node is down. */
static int check_silent_lane(struct target *target, struct lane *lane)
{
    const struct view *view = target->topology->view;
    if (view != target->newest && !view_has_up(target->newest, &view->nodes[lane->node])) {
        return job_fail(target->options.job, TORC_ETIMEOUT, "%s is down", lane->link.name);
    }
    return link_check_silence(&lane->link);
}

/* A node gives up a request that it cannot execute within this time. */
static int ask_proxy_timeout(struct target *target, uint64_t *out_ms)
{
    redisReply *reply = NULL;
    link_put_words(&target->queries, "CONFIG GET proxy-timeout-ms", BYTES_LITERAL(""));
    const int result = link_next(&target->queries, &reply);
    if (result != TORC_OK || reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 ||
        !aof_parse_number(reply_bytes(reply->element[1]), out_ms)) {
        *out_ms = PROXY_TIMEOUT_MS;
    }
    torc_reply_free(reply);
    return result;
}

static int wait_for(struct job *job, uint64_t delay_ms)
{
    const uint64_t until_ms = clock_now_ms() + delay_ms;
    int result = TORC_OK;
    while (result == TORC_OK && clock_now_ms() < until_ms) {
        (void)poll(NULL, 0, LINK_POLL_MS);
        result = job_check(job);
    }
    return result;
}

int target_reconnect(struct target *target)
{
    struct job *job = target->options.job;
    uint64_t timeout_ms = 0;
    int result = TORC_ECLOSED;
    target->doubted_ms = target->doubted_ms != 0 ? target->doubted_ms : clock_now_ms();
    const uint64_t deadline_ms = target->doubted_ms + LINK_RETRY_MS;
    if (clock_now_ms() < deadline_ms) {
        job_recover(job, "connecting to the cluster again");
    }
    while (link_is_broken(result) && clock_now_ms() < deadline_ms) {
        job->failure[0] = '\0';
        close_lanes(target);
        result = wait_for(job, LINK_POLL_MS);
        result = result == TORC_OK ? open_lanes(target) : result;
        result = result == TORC_OK ? ask_proxy_timeout(target, &timeout_ms) : result;
    }
    result = result == TORC_OK ? wait_for(job, timeout_ms) : result;
    target->in_doubt = false;
    target->refused = result != TORC_OK;
    return result;
}

/* ---- queries ---- */

/* Reconnects if the link was idle: its node may have closed it, or may be down. */
static int renew_queries(struct target *target)
{
    if (clock_now_ms() < target->queries.heard_ms + KEEP_ALIVE_MS) {
        return TORC_OK;
    }
    link_close(&target->queries);
    return target_open_link(target, &target->queries);
}

bool target_has_feature(const struct target *target, enum feature feature)
{
    return level_has(target->newest->level, feature);
}

const struct command_keys *target_find_command(const struct target *target,
                                               const struct bytes *argv, size_t argc)
{
    return command_table_find(target->options.commands, argv, argc);
}

void target_add_footprint(const struct target *target, struct footprint *footprint,
                          const struct bytes *argv, size_t argc)
{
    footprint_add(footprint, topology_groups(target->topology),
                  target_find_command(target, argv, argc), argv, argc);
}

int target_check_database(struct target *target, uint64_t database)
{
    if (database < DATABASES_MAX && target->has_database[database]) {
        return TORC_OK;
    }
    char text[DECIMAL_SIZE];
    redisReply *reply = NULL;
    int result = renew_queries(target);
    link_put_words(&target->queries, "SELECT ?", link_decimal(database, text));
    result =
        note_link_result(target, result == TORC_OK ? link_next(&target->queries, &reply) : result);
    if (result == TORC_OK && (reply->type == REDIS_REPLY_ERROR || database >= DATABASES_MAX)) {
        result = job_fail(target->options.job, TORC_EREPLY,
                          "the source uses database %" PRIu64 ", and the cluster refuses that: %s; "
                          "see torc-node --databases",
                          database, reply->type == REDIS_REPLY_ERROR ? reply->str : "too high");
    } else if (result == TORC_OK) {
        target->has_database[database] = true;
    }
    torc_reply_free(reply);
    return result;
}

size_t target_databases(const struct target *target, uint16_t out[DATABASES_MAX])
{
    size_t count = 0;
    for (uint16_t database = 0; database < DATABASES_MAX; database++) {
        if (target->has_database[database]) {
            out[count++] = database;
        }
    }
    return count;
}

int target_count_keys(struct target *target, uint64_t *out)
{
    const int result = renew_queries(target);
    return result == TORC_OK ? key_count(&target->queries, out) : result;
}

/* A node checks permissions and its own state before it looks at the arguments, so these requests
 * are refused as the real ones would be. Otherwise they fail with ERR, or with OOM, which the flush
 * will cure. The key has no prefix that a user might be limited to. */
int target_check_writes(struct target *target)
{
    static const struct {
        const char *name, *words;
    } probes[] = {{"RESTORE of any key", "RESTORE ? 0 ?"},
                  {"FUNCTION FLUSH", "FUNCTION FLUSH ?"},
                  {"FUNCTION LOAD", "FUNCTION LOAD ?"}};
    int result = renew_queries(target);
    for (size_t i = 0; i < sizeof(probes) / sizeof(probes[0]) && result == TORC_OK; i++) {
        redisReply *reply = NULL;
        link_put_words(&target->queries, probes[i].words, BYTES_LITERAL("\1probe"));
        result = link_next(&target->queries, &reply);
        if (result == TORC_OK && !reply_is_error(reply, "ERR") && !reply_is_error(reply, "OOM")) {
            result = link_fail_reply(&target->queries, probes[i].name, reply);
        }
        torc_reply_free(reply);
    }
    return result;
}

int target_empty(struct target *target)
{
    int result = renew_queries(target);
    result = result == TORC_OK ? link_call(&target->queries, NULL, "FLUSHALL") : result;
    return result == TORC_OK ? link_call(&target->queries, NULL, "FUNCTION FLUSH") : result;
}

/* ---- replies ---- */

static void handle_value_reply(struct target *target, const struct lane *lane,
                               const struct note *note, const redisReply *reply)
{
    const bool key = note->kind == NOTE_KEY;
    const struct tally_place place = {note->database, {key ? note->name : NULL, note->name_size}};
    struct tally *tally = target->options.tally;
    char quoted[QUOTE_SIZE];
    if (reply->type != REDIS_REPLY_ERROR) {
        tally->rows[note->value_kind].taken++;
    } else if (reply_is_error(reply, "BUSYKEY")) {
        tally_leave_out(tally, note->value_kind, "the key exists; --replace overwrites it", place);
    } else if (reply_is_error(reply, key ? "ERR Bad data format" : "ERR ")) {
        tally_leave_out(tally, note->value_kind, reply->str + strlen("ERR "), place);
    } else {
        note_refusal(target, reply_is_transient(reply));
        (void)job_fail(target->options.job, TORC_EREPLY,
                       "%s refuses %s in database %" PRIu64 ": %.300s", lane->link.name,
                       key ? job_quote(place.key, quoted) : "a library", note->database,
                       reply->str);
    }
}

static void handle_command_reply(struct target *target, const struct note *note,
                                 const redisReply *reply)
{
    const struct bytes name = {note->name, note->name_size};
    const bool many = reply->type == REDIS_REPLY_ARRAY && bytes_equal_nocase(name, "exec");
    char quoted[QUOTE_SIZE];
    for (size_t i = 0; i < (many ? reply->elements : 1); i++) {
        const redisReply *part = many ? reply->element[i] : reply;
        if (part->type == REDIS_REPLY_ERROR) {
            note_refusal(target, reply_is_transient(part));
            (void)job_fail(target->options.job, TORC_EREPLY,
                           "%s, byte %" PRIu64 ": the cluster refuses %s: %.300s", note->origin,
                           note->offset, job_quote(name, quoted), part->str);
            return;
        }
    }
    target->options.tally->commands += note->kind == NOTE_COMMAND;
}

/* Sends and receives as much as possible without waiting. */
static int serve(struct target *target, struct lane *lane)
{
    int result = link_send(&lane->link);
    while (result == TORC_OK && pending(lane) > 0) {
        redisReply *reply = NULL;
        struct note note;
        result = link_take(&lane->link, &reply);
        if (reply == NULL) {
            break;
        }
        memcpy(&note, buf_head(&lane->notes), sizeof(note));
        buf_consume(&lane->notes, sizeof(note));
        lane->answered++;
        if (note.kind == NOTE_KEY || note.kind == NOTE_LIBRARY) {
            handle_value_reply(target, lane, &note, reply);
        } else {
            handle_command_reply(target, &note, reply);
        }
        torc_reply_free(reply);
    }
    return note_link_result(target, result);
}

static bool is_busy(const struct lane *lane)
{
    return pending(lane) > 0 || lane->link.borrowed.size > 0;
}

/* Waits for at most LINK_POLL_MS, and serves all lanes, so that a slow node leaves no other node
 * idle. */
static int poll_lanes(struct target *target)
{
    const size_t count = target->lane_count;
    int result = TORC_OK;
    for (size_t i = 0; i < count; i++) {
        const struct lane *lane = &target->lanes[i];
        target->events[i] = is_busy(lane) ? link_events(&lane->link) : (struct pollfd){.fd = -1};
    }
    (void)poll(target->events, count, LINK_POLL_MS);
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        if (target->events[i].revents != 0) {
            result = serve(target, &target->lanes[i]);
        } else if (target->events[i].fd >= 0) {
            result = note_link_result(target, check_silent_lane(target, &target->lanes[i]));
        }
    }
    return result == TORC_OK ? job_check(target->options.job) : result;
}

int target_drain(struct target *target)
{
    int result = TORC_OK;
    for (size_t i = 0; i < target->lane_count; i++) {
        while (result == TORC_OK && pending(&target->lanes[i]) > 0) {
            result = poll_lanes(target);
        }
    }
    result = result == TORC_OK && target->refused ? TORC_EREPLY : result;
    target->doubted_ms = result == TORC_OK ? 0 : target->doubted_ms;
    return result;
}

/* ---- requests ---- */

static void put_head(struct buf *out, char kind, uint64_t number)
{
    size_t digits = 1;
    for (uint64_t rest = number; rest >= 10; rest /= 10) {
        digits++;
    }
    if (buf_room(out) < digits + 3 && buf_reserve(out, digits + 3) != TORC_OK) {
        return;
    }
    char *at = buf_tail(out);
    buf_commit(out, digits + 3);
    at[0] = kind;
    at[digits + 1] = '\r';
    at[digits + 2] = '\n';
    for (; digits > 0; number /= 10) {
        at[digits--] = (char)('0' + number % 10);
    }
}

/* After a failure the request stays incomplete: it has no note, and the node never executes it. */
static int put_bytes(struct target *target, struct lane *lane, struct bytes bytes)
{
    struct link *link = &lane->link;
    int result = TORC_OK;
    if (bytes.size < COPIED_SIZE && buf_size(&link->out) < 4 * COPIED_SIZE) {
        buf_append(&link->out, bytes.data, bytes.size);
        return TORC_OK;
    }
    link->borrowed = bytes;
    while (result == TORC_OK && link->borrowed.size > 0) {
        result = poll_lanes(target);
    }
    link->borrowed.size = 0;
    return result;
}

static int put_arguments(struct target *target, struct lane *lane, const struct bytes *argv,
                         size_t argc)
{
    for (size_t i = 0; i < argc; i++) {
        put_head(&lane->link.out, '$', argv[i].size);
        const int result = put_bytes(target, lane, argv[i]);
        if (result != TORC_OK) {
            return result;
        }
        write_fixed(&lane->link.out, "\r\n", 2);
    }
    return TORC_OK;
}

static void add_note(struct lane *lane, struct note *note, struct bytes name)
{
    note->name_size = (uint8_t)(name.size < sizeof(note->name) ? name.size : sizeof(note->name));
    if (name.size > 0) {
        memcpy(note->name, name.data, note->name_size);
    }
    write_fixed(&lane->notes, note, sizeof(*note));
}

static int begin_request(struct target *target, struct lane *lane, uint64_t database, size_t argc)
{
    if (target->refused) {
        return TORC_EREPLY;
    }
    if (pending(lane) == 0) {
        lane->link.heard_ms = clock_now_ms(); /* the silence so far does not count */
    }
    if (database != lane->database) {
        /* If SELECT failed in the pipeline, the keys after it would go to the wrong database. */
        const int result = target_check_database(target, database);
        char text[DECIMAL_SIZE];
        if (result != TORC_OK) {
            return result;
        }
        link_put_words(&lane->link, "SELECT ?", link_decimal(database, text));
        add_note(lane, &(struct note){.kind = NOTE_OWN, .origin = "the source"},
                 BYTES_LITERAL("SELECT"));
        lane->database = database;
    }
    put_head(&lane->link.out, '*', argc);
    return TORC_OK;
}

static int end_request(struct target *target, struct lane *lane, struct note *note,
                       struct bytes name)
{
    add_note(lane, note, name);
    if (lane->notes.failed) {
        return job_fail_memory(target->options.job);
    }
    if (buf_size(&lane->link.out) < SEND_SIZE && !lane->link.out.failed) {
        return TORC_OK;
    }
    int result = serve(target, lane);
    while (result == TORC_OK &&
           (pending(lane) > PENDING_MAX || buf_size(&lane->link.out) >= SEND_SIZE)) {
        result = poll_lanes(target);
    }
    return result;
}

/* A DUMP payload is the type byte, the value as the file has it, the version and a checksum. The
 * file's checksum has been verified, so the payload's checksum is 0, which saves both sides a pass
 * over the value. */
static int put_dump(struct target *target, struct lane *lane, const struct dumped_key *key)
{
    struct buf *out = &lane->link.out;
    if (key->version == TARGET_WHOLE_PAYLOAD) {
        return put_arguments(target, lane, &key->value, 1);
    }
    put_head(out, '$', 1 + key->value.size + RDB_END_SIZE);
    write_u8(out, key->type);
    const int result = put_bytes(target, lane, key->value);
    if (result == TORC_OK) {
        write_u16(out, key->version);
        write_u64(out, 0);
        write_fixed(out, "\r\n", 2);
    }
    return result;
}

static size_t leader_of(const struct target *target, uint16_t slot)
{
    return topology_owners(target->topology, slot)->nodes[0];
}

static int put_key(void *context, const struct dumped_key *key)
{
    struct target *target = context;
    struct lane *lane = &target->lanes[leader_of(target, key->slot)];
    char time[DECIMAL_SIZE], use[DECIMAL_SIZE];
    const struct bytes head[] = {BYTES_LITERAL("RESTORE"), key->name,
                                 link_decimal(key->expire_at_ms, time)};
    struct bytes options[4];
    size_t count = 0;
    if (key->expire_at_ms != 0) {
        options[count++] = BYTES_LITERAL("ABSTTL");
    }
    if (target->options.replace) {
        options[count++] = BYTES_LITERAL("REPLACE");
    }
    if (key->idle_s >= 0 || key->frequency >= 0) {
        const bool idle = key->idle_s >= 0;
        options[count++] = bytes_of(idle ? "IDLETIME" : "FREQ");
        options[count++] = link_decimal((uint64_t)(idle ? key->idle_s : key->frequency), use);
    }
    struct note note = {.kind = NOTE_KEY, .value_kind = key->kind, .database = key->database};
    int result = begin_request(target, lane, key->database, 4 + count);
    result = result == TORC_OK ? put_arguments(target, lane, head, 3) : result;
    result = result == TORC_OK ? put_dump(target, lane, key) : result;
    result = result == TORC_OK ? put_arguments(target, lane, options, count) : result;
    return result == TORC_OK ? end_request(target, lane, &note, key->name) : result;
}

int target_restore(struct target *target, uint64_t database, const struct rdb_record *key,
                   uint16_t version)
{
    const struct dumped_key dumped = {
        .name = key->name,
        .value = key->value,
        .expire_at_ms = key->expire_at_ms,
        .idle_s = key->idle_s,
        .frequency = (int16_t)key->frequency,
        .slot = key_groups_slot(topology_groups(target->topology), key->name),
        .database = (uint16_t)database,
        .version = version,
        .type = key->type,
        .kind = (uint8_t)key->value_kind};
    const int result = target_check_database(target, database);
    return result == TORC_OK ? slot_batches_add(&target->batches, &dumped) : result;
}

int target_flush(struct target *target)
{
    const int result = slot_batches_flush(&target->batches);
    return result == TORC_OK ? target_drain(target) : result;
}

static int put_command(struct target *target, struct lane *lane, const struct bytes *argv,
                       size_t argc, struct note *note)
{
    int result = begin_request(target, lane, note->database, argc);
    result = result == TORC_OK ? put_arguments(target, lane, argv, argc) : result;
    return result == TORC_OK ? end_request(target, lane, note, argv[0]) : result;
}

int target_load_library(struct target *target, struct bytes text)
{
    const bool replace = target->options.replace;
    const struct bytes argv[] = {BYTES_LITERAL("FUNCTION"), BYTES_LITERAL("LOAD"),
                                 replace ? BYTES_LITERAL("REPLACE") : text, text};
    return put_command(target, &target->lanes[target->first], argv, replace ? 4 : 3,
                       &(struct note){.kind = NOTE_LIBRARY, .value_kind = RDB_KIND_LIBRARY});
}

int target_keep_alive(struct target *target)
{
    const uint64_t now_ms = clock_now_ms();
    const struct bytes ping = BYTES_LITERAL("PING");
    int result = TORC_OK;
    for (size_t i = 0; i < target->lane_count && result == TORC_OK; i++) {
        struct lane *lane = &target->lanes[i];
        if (lane->link.job != NULL && lane->link.heard_ms + KEEP_ALIVE_MS < now_ms) {
            struct note note = {
                .kind = NOTE_OWN, .database = lane->database, .origin = "the source"};
            result = put_command(target, lane, &ping, 1, &note);
        }
    }
    return result;
}

/* ---- steps ---- */

static void end_step(struct target *target)
{
    const struct lane *lane = &target->lanes[target->step_lane];
    const struct claim claim = {target->step_lane, lane->answered + pending(lane)};
    if (target->step.is_everything) {
        target->claim_on_all = claim;
    }
    for (size_t i = 0; i < target->step.count; i++) {
        target->claims[target->step.slots[i]] = claim;
    }
    target->step.is_everything = false;
    target->step.count = 0;
}

/* If the claim's step is unanswered, the next step must use its lane: sets *lane. False if *lane is
 * already set to another lane. */
static bool follow_claim(const struct target *target, struct claim claim, size_t *lane)
{
    if (target->lanes[claim.lane].answered >= claim.until) {
        return true;
    }
    *lane = *lane == NO_LANE ? claim.lane : *lane;
    return *lane == claim.lane;
}

/* Finds the lane with the unanswered steps that share a slot with the footprint, or NO_LANE. False
 * if such steps are on several lanes. */
static bool find_earlier_steps(const struct target *target, const struct footprint *footprint,
                               size_t *lane)
{
    *lane = NO_LANE;
    bool one = follow_claim(target, target->claim_on_all, lane);
    for (size_t i = 0; i < footprint->count && one; i++) {
        one = follow_claim(target, target->claims[footprint->slots[i]], lane);
    }
    for (size_t i = 0; footprint->is_everything && i < target->lane_count && one; i++) {
        const struct claim all = {i, target->lanes[i].answered + pending(&target->lanes[i])};
        one = follow_claim(target, all, lane);
    }
    return one;
}

/* Chooses the least busy side lane. The side lanes are spread over the nodes. */
static int choose_side_lane(struct target *target, size_t *out)
{
    const size_t first = *out = target->topology->node_count;
    for (size_t i = first; i < target->lane_count; i++) {
        *out = pending(&target->lanes[i]) < pending(&target->lanes[*out]) ? i : *out;
    }
    struct lane *lane = &target->lanes[*out];
    size_t node = (*out - first) % target->topology->node_count;
    node = target->lanes[node].link.job != NULL ? node : target->first;
    return lane->link.job == NULL ? open_lane(target, lane, node) : TORC_OK;
}

int target_begin_step(struct target *target, const struct footprint *footprint)
{
    size_t lane = NO_LANE;
    int result = TORC_OK;
    end_step(target);
    while (result == TORC_OK && !find_earlier_steps(target, footprint, &lane)) {
        result = poll_lanes(target);
    }
    if (result == TORC_OK && lane == NO_LANE) {
        if (footprint->is_everything || footprint->count == 0) {
            lane = target->first;
        } else if (footprint->count == 1) {
            lane = leader_of(target, footprint->slots[0]);
        } else {
            result = choose_side_lane(target, &lane);
        }
    }
    if (result == TORC_OK) {
        target->step = *footprint;
        target->step_lane = lane;
    }
    return result;
}

int target_execute(struct target *target, const struct target_command *command)
{
    return put_command(target, &target->lanes[target->step_lane], command->argv, command->argc,
                       &(struct note){.kind = NOTE_COMMAND,
                                      .database = command->database,
                                      .origin = command->origin,
                                      .offset = command->offset});
}
