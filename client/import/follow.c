#include "client/import/follow.h"

#include "client/engine/clock.h"
#include "client/import/promotion.h"
#include "client/import/refetch.h"
#include "client/import/sync.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#define IDLE_MS 2 /* between two polls of the streams while nothing arrives */
#define CHECK_SLOTS_MS 1000
/* Bytes of a stream that one round replays. This bounds what is refetched after a lost node. */
#define ROUND_SIZE ((uint64_t)1024 * 1024)
#define FREED_SIZE ((uint64_t)16 * 1024 * 1024) /* replayed bytes are freed in steps this large */

struct feed {
    struct sync *sync;
    struct sync_state state; /* from the last sync_poll */
    struct replay replay;
    struct refetch refetch;
    uint64_t round_offset, round_database; /* the replay's position when the round began */
    uint64_t freed;    /* bytes already freed at the start of the stream's file */
    struct link pause; /* the shard's own link may be busy when the pause is renewed */
};

static int idle(struct job *job)
{
    (void)poll(NULL, 0, IDLE_MS);
    return job_check(job);
}

static int add_files(struct follower *follower, struct inputs *snapshots, bool streams)
{
    const struct source *source = follower->source;
    int result = TORC_OK;
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        char name[ENDPOINT_TEXT_SIZE + 32];
        (void)snprintf(name, sizeof(name), "the snapshot of %s", source->shards[i].link.name);
        result = inputs_add_temporary(snapshots, source->job, name);
        if (result == TORC_OK && streams) {
            (void)snprintf(name, sizeof(name), "the stream of %s", source->shards[i].link.name);
            result = inputs_add_temporary(&follower->streams, source->job, name);
        }
    }
    return result;
}

static int await_snapshots(struct follower *follower, struct inputs *snapshots)
{
    struct job *job = follower->source->job;
    int result = TORC_OK;
    job_begin(job, "fetching", 0);
    for (size_t whole = 0; whole < snapshots->count && result == TORC_OK;) {
        result = idle(job);
        job->done = 0;
        whole = 0;
        for (size_t i = 0; i < snapshots->count && result == TORC_OK; i++) {
            struct feed *feed = &follower->feeds[i];
            result = sync_poll(feed->sync, job, &feed->state);
            snapshots->items[i].size = feed->state.snapshot_size;
            job->done += feed->state.snapshot_size;
            whole += feed->state.snapshot_whole;
        }
    }
    return result;
}

int follower_start(struct follower *follower, struct source *source, struct inputs *snapshots,
                   bool streams)
{
    follower->source = source;
    follower->feeds = calloc(source->count, sizeof(*follower->feeds));
    follower->round_ms = clock_now_ms();
    int result = follower->feeds == NULL ? job_fail_memory(source->job)
                                         : add_files(follower, snapshots, streams);
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        const struct sync_options options = {.endpoint = source->shards[i].endpoint,
                                             .credentials = &source->credentials,
                                             .snapshot_fd = snapshots->items[i].fd,
                                             .stream_fd =
                                                 streams ? follower->streams.items[i].fd : -1};
        result = sync_create(&follower->feeds[i].sync, source->job, &options);
    }
    result = result == TORC_OK ? await_snapshots(follower, snapshots) : result;
    return result == TORC_OK ? source_check_unchanged(source) : result;
}

void follower_deinit(struct follower *follower)
{
    for (size_t i = 0; follower->feeds != NULL && i < follower->source->count; i++) {
        sync_destroy(follower->feeds[i].sync);
        replay_deinit(&follower->feeds[i].replay);
        refetch_deinit(&follower->feeds[i].refetch);
        link_close(&follower->feeds[i].pause);
    }
    free(follower->feeds);
    inputs_deinit(&follower->streams);
    *follower = (struct follower){0};
}

void follower_attach(struct follower *follower, size_t shard, struct pass *pass, uint64_t database)
{
    struct feed *feed = &follower->feeds[shard];
    feed->replay = (struct replay){.pass = pass,
                                   .input = &follower->streams.items[shard],
                                   .share = source_share(follower->source, shard),
                                   .database = database,
                                   .refetch = &feed->refetch,
                                   .is_of_redis_6 = !follower->source->has_expiry_times};
    feed->refetch =
        (struct refetch){.source = follower->source, .shard = shard, .replay = &feed->replay};
}

/* Requires that the cluster has answered every request sent so far. */
static void begin_round(struct feed *feed)
{
    const struct input *input = feed->replay.input;
    feed->round_offset = input->offset;
    feed->round_database = feed->replay.database;
    refetch_commit(&feed->refetch);
    if (input->offset - feed->freed >= FREED_SIZE) {
        /* If the file system cannot punch holes, the file just grows. */
        (void)fallocate(input->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                        (off_t)input->offset);
        feed->freed = input->offset;
    }
}

/* Replays one round of a shard's stream. Never stops inside a transaction, because the target
 * cannot interleave it with another shard's commands. */
static int apply_feed(struct feed *feed, struct job *job)
{
    struct input *input = feed->replay.input;
    int result = TORC_OK;
    for (bool more = true; more && result == TORC_OK;) {
        uint64_t fetched_at = REFETCH_NONE;
        result = refetch_next(&feed->refetch, &fetched_at);
        result = result == TORC_OK ? sync_poll(feed->sync, job, &feed->state) : result;
        if (result != TORC_OK) {
            break;
        }
        const uint64_t begin = feed->state.stream_offset;
        const uint64_t stop = fetched_at > begin ? fetched_at - begin : 0;
        const uint64_t end = feed->round_offset + ROUND_SIZE;
        input->size = feed->state.stream_size;
        result = replay_until(&feed->replay, stop < end ? stop : end);
        more = feed->replay.in_transaction || input->offset >= stop;
        if (result == TORC_OK && more) {
            result = feed->replay.in_transaction
                         ? idle(job)
                         : refetch_apply(&feed->refetch, begin + input->offset != fetched_at);
        }
    }
    return result;
}

/* After a lost node, it is unknown which commands of this round were executed. Rewinds the streams,
 * so that the next round refetches the keys of those commands. */
static int repeat_round(struct follower *follower, struct target *target)
{
    int result = TORC_OK;
    for (size_t i = 0; i < follower->source->count && result == TORC_OK; i++) {
        struct feed *feed = &follower->feeds[i];
        struct replay *replay = &feed->replay;
        const uint64_t sent = replay->input->offset;
        replay->doubt_until = sent > replay->doubt_until ? sent : replay->doubt_until;
        replay->database = feed->round_database;
        replay->in_transaction = false;
        input_seek(replay->input, feed->round_offset);
        result = refetch_roll_back(&feed->refetch);
    }
    return result == TORC_OK ? target_reconnect(target) : result;
}

/* Updates the lag and the other figures of the follower. */
static void end_round(struct follower *follower, uint64_t begun_ms)
{
    bool is_behind = false, is_in_doubt = false;
    follower->resuming = false;
    follower->stale_keys = 0;
    for (size_t i = 0; i < follower->source->count; i++) {
        const struct feed *feed = &follower->feeds[i];
        const uint64_t offset = feed->replay.input->offset;
        is_behind = is_behind || offset >= feed->round_offset + ROUND_SIZE;
        is_in_doubt = is_in_doubt || offset < feed->replay.doubt_until;
        follower->resuming = follower->resuming || feed->state.resuming;
        follower->stale_keys += feed->refetch.count;
    }
    follower->is_consistent = follower->stale_keys == 0 && !is_in_doubt;
    /* No write of this round arrived before round_ms. */
    follower->lag_ms = clock_now_ms() - follower->round_ms;
    follower->round_ms = is_behind || is_in_doubt ? follower->round_ms : begun_ms;
}

int follower_round(struct follower *follower)
{
    struct source *source = follower->source;
    const struct pass *pass = follower->feeds[0].replay.pass;
    const uint64_t begun_ms = clock_now_ms();
    const uint64_t commands = pass->tally->commands;
    int result = TORC_OK;
    for (size_t i = 0; i < source->count; i++) {
        begin_round(&follower->feeds[i]);
    }
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        result = apply_feed(&follower->feeds[i], source->job);
    }
    result = result == TORC_OK ? target_keep_alive(pass->target) : result;
    result = result == TORC_OK ? target_drain(pass->target) : result;
    if (result != JOB_INTERRUPTED && target_is_in_doubt(pass->target)) {
        pass->tally->commands = commands;
        result = repeat_round(follower, pass->target);
    }
    end_round(follower, begun_ms);
    if (result == TORC_OK && !follower->resuming &&
        begun_ms - follower->checked_ms >= CHECK_SLOTS_MS) {
        follower->checked_ms = begun_ms;
        result = source_check_unchanged(source);
    }
    if (result != TORC_OK) {
        return result;
    }
    return pass->tally->commands == commands ? idle(source->job) : job_check(source->job);
}

/* ---- the switch ---- */

/* The caller frees *info. */
static int ask_primary(struct link *link, redisReply **info)
{
    const int result = link_call(link, info, "INFO replication");
    if (result == TORC_OK && !bytes_equal_nocase(link_info_field(*info, "role"), "master")) {
        return job_fail(link->job, TORC_ESTALE,
                        "%s is a replica, and a switch must pause the primary", link->name);
    }
    return result;
}

/* Fails unless pausing the shards stops all writes to the source. */
static int check_primaries(struct source *source)
{
    int result = TORC_OK;
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        redisReply *info = NULL;
        result = ask_primary(&source->shards[i].link, &info);
        result = result == TORC_OK ? promotion_rule_out(source, i, info) : result;
        torc_reply_free(info);
    }
    return result;
}

int follower_check_switch(struct source *source)
{
    int result = check_primaries(source);
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        struct link *link = &source->shards[i].link;
        result = link_call(link, NULL, "CLIENT PAUSE 0 WRITE");
        result =
            result == TORC_OK ? link_call(link, NULL, "SCAN 0 COUNT 1") : result; /* to compare */
    }
    return result;
}

static int pause_for(struct follower *follower, unsigned seconds)
{
    int result = TORC_OK;
    for (size_t i = 0; i < follower->source->count && result == TORC_OK; i++) {
        result = link_call(&follower->feeds[i].pause, NULL, "CLIENT PAUSE %u000 WRITE", seconds);
    }
    return result;
}

/* Applies every write that the shard has accepted so far. */
static int catch_up(struct follower *follower, size_t shard)
{
    struct link *link = &follower->source->shards[shard].link;
    const struct feed *feed = &follower->feeds[shard];
    redisReply *info = NULL;
    uint64_t offset = 0;
    int result = ask_primary(link, &info);
    if (result == TORC_OK &&
        (!aof_parse_number(link_info_field(info, "master_repl_offset"), &offset) ||
         !bytes_equal(link_info_field(info, "master_replid"), bytes_of(feed->state.id)))) {
        result = job_fail(link->job, TORC_ESTALE, "%s has restarted or failed over", link->name);
    }
    torc_reply_free(info);
    while (result == TORC_OK && (feed->state.stream_offset + feed->replay.input->offset < offset ||
                                 !follower->is_consistent)) {
        result = follower_round(follower);
    }
    return result;
}

static int catch_up_with_all(struct follower *follower)
{
    int result = TORC_OK;
    for (size_t i = 0; i < follower->source->count && result == TORC_OK; i++) {
        result = catch_up(follower, i);
    }
    return result == TORC_OK ? source_check_unchanged(follower->source) : result;
}

int follower_pause(struct follower *follower)
{
    struct source *source = follower->source;
    int result = TORC_OK;
    for (size_t i = 0; i < source->count && result == TORC_OK; i++) {
        result =
            source_reopen(source, i, &source->shards[i].link); /* may have been idle for days */
        result = result == TORC_OK ? source_reopen(source, i, &follower->feeds[i].pause) : result;
    }
    result = result == TORC_OK ? check_primaries(source) : result; /* replicas may be new */
    if (result != TORC_OK) {
        return result;
    }
    result = pause_for(follower, FOLLOW_PAUSE_LEASE_S);
    follower->paused = true; /* only now, or a tick would renew on a link that is in use */
    return result == TORC_OK ? catch_up_with_all(follower) : result;
}

int follower_renew_pause(struct follower *follower)
{
    return follower->paused ? pause_for(follower, FOLLOW_PAUSE_LEASE_S) : TORC_OK;
}

int follower_keep_pause(struct follower *follower)
{
    const struct tally *tally = follower->feeds[0].replay.pass->tally;
    const uint64_t commands = tally->commands;
    follower->paused = false; /* no more renewals */
    int result = pause_for(follower, FOLLOW_PAUSE_FINAL_H * 3600);
    result = result == TORC_OK ? check_primaries(follower->source) : result;
    result = result == TORC_OK ? catch_up_with_all(follower) : result;
    if (result == TORC_OK && tally->commands != commands) {
        result = job_fail(follower->source->job, TORC_ESTALE,
                          "the source has taken writes although it was paused");
    }
    follower->paused = result != TORC_OK;
    return result;
}

int follower_unpause(struct follower *follower)
{
    int first = TORC_OK;
    const size_t count = follower->paused ? follower->source->count : 0;
    follower->paused = false;
    for (size_t i = 0; i < count; i++) {
        struct link *link = &follower->feeds[i].pause;
        int result = source_reopen(follower->source, i, link); /* a reply may be outstanding */
        result = result == TORC_OK ? link_call(link, NULL, "CLIENT UNPAUSE") : result;
        first = first == TORC_OK ? result : first;
    }
    return first;
}
