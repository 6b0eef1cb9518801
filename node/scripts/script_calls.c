#include "node/scripts/script_calls.h"

#include "node/resp/element.h"
#include "node/resp/reply.h"
#include "node/resp/request_text.h"
#include "node/scripts/guesses.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#define ROUND_BYTES_MAX (64 * 1024) /* then a round takes no further command */
#define LOG_BYTES_MAX (128 * 1024)  /* then the log is closed */
#define WRITE_OVERHEAD 64           /* bytes of a command's note in the journal, and its effect */
#define STREAKS 16                  /* call sites in loops that are followed at one time */
#define STREAK_REPLY_MAX 32         /* bytes: a few nulls, a number, or a word */

/* The latest reply to one call in a loop, and how often in a row it has come. */
struct streak {
    uint64_t place;
    uint64_t noted_at; /* calls->count when it was last updated */
    uint32_t length;
    uint32_t size;
    char reply[STREAK_REPLY_MAX];
};

/* A command that the script has called. Its guess or its reply follows. */
struct entry {
    uint64_t hash;  /* of the command */
    uint64_t place; /* see guesses.h; once the log is closed, the last four commands */
    uint32_t size;  /* of what follows */
    uint8_t need;   /* enum call_need */
    bool writes;
};

/* Reads the entry at an offset; returns the offset of the next one. */
static size_t read_entry(const struct buf *entries, size_t at, struct entry *entry,
                         struct bytes *reply)
{
    const char *head = buf_head(entries) + at;
    memcpy(entry, head, sizeof(*entry));
    *reply = (struct bytes){head + sizeof(*entry), entry->size};
    return at + sizeof(*entry) + entry->size;
}

void script_calls_deinit(struct script_calls *calls)
{
    buf_deinit(&calls->round);
    buf_deinit(&calls->asked);
    buf_deinit(&calls->log);
    free(calls->streaks);
}

static void clear_round(struct script_calls *calls)
{
    calls->no_memory = script_calls_lack_memory(calls);
    buf_reset(&calls->round, ROUND_BYTES_MAX);
    buf_reset(&calls->asked, SIZE_MAX);
    calls->round_arguments = 0;
    calls->round_count = 0;
    calls->awaited = NULL;
    calls->has_guessed = false;
    calls->must_repeat = false;
}

void script_calls_begin(struct script_calls *calls)
{
    assert(!calls->log_is_closed);
    assert(calls->round_count == 0);
    calls->at = 0;
    calls->count = 0;
    calls->place = calls->script;
    calls->executions++;
}

static bool may_repeat(const struct script_calls *calls)
{
    return !calls->log_is_closed && calls->executions < SCRIPT_EXECUTIONS_MAX;
}

/* ---- the log ---- */

/* With the true replies the script has taken another path: drops the rest of the log. If that rest
 * has a write, the script was misled. */
static void cut_log(struct script_calls *calls)
{
    struct entry entry;
    struct bytes reply;
    if (calls->altered.size > 0) {
        calls->misled = true;
        return;
    }
    for (size_t at = calls->at; at < buf_size(&calls->log);) {
        at = read_entry(&calls->log, at, &entry, &reply);
        calls->misled = calls->misled || entry.writes;
    }
    calls->log.end = calls->log.start + calls->at;
    for (size_t at = 0; at < calls->at && calls->guesses != NULL;) {
        at = read_entry(&calls->log, at, &entry, &reply);
        guesses_refute(calls->guesses, entry.place, reply);
    }
}

/* Gives the script its next logged reply. False: it has called another command than before. */
static bool give_logged(struct script_calls *calls, uint64_t hash, struct buf *out)
{
    struct entry entry;
    struct bytes reply;
    if (calls->at == buf_size(&calls->log)) {
        return false;
    }
    const size_t next = read_entry(&calls->log, calls->at, &entry, &reply);
    if (entry.hash != hash) {
        return false;
    }
    if (calls->altered.size > 0 && calls->altered_at == calls->at) {
        reply = calls->altered;
    }
    calls->at = next;
    buf_append(out, reply.data, reply.size);
    return true;
}

size_t script_calls_copies(const struct script_calls *calls, const struct script_call *call)
{
    struct entry entry;
    struct bytes reply = {NULL, 0};
    if (calls->at < buf_size(&calls->log)) {
        (void)read_entry(&calls->log, calls->at, &entry, &reply);
    }
    return reply.size + arguments_size(call->argv, call->argc);
}

void script_calls_end(struct script_calls *calls)
{
    if (calls->at < buf_size(&calls->log)) {
        cut_log(calls);
    }
}

bool script_calls_may_report(struct script_calls *calls)
{
    calls->must_repeat = calls->has_guessed;
    return !calls->has_guessed && calls->altered.size == 0;
}

/* ---- loops ---- */

/* The streak of `place`; or else the least recently updated one. */
static struct streak *find_streak(const struct script_calls *calls, uint64_t place)
{
    struct streak *oldest = calls->streaks;
    for (struct streak *at = calls->streaks; at < calls->streaks + STREAKS; at++) {
        if (at->place == place) {
            return at;
        }
        oldest = at->noted_at < oldest->noted_at ? at : oldest;
    }
    return oldest;
}

static void note_streak(struct script_calls *calls, uint64_t place, struct bytes reply)
{
    struct streak *streak = find_streak(calls, place);
    if (streak->place != place ||
        !bytes_equal((struct bytes){streak->reply, streak->size}, reply)) {
        const bool is_guessable = reply.size <= STREAK_REPLY_MAX && *reply.data != '-';
        *streak = (struct streak){.place = place, .size = is_guessable ? (uint32_t)reply.size : 0};
        memcpy(streak->reply, reply.data, streak->size);
    }
    streak->length += streak->length < STREAK_MIN;
    streak->noted_at = calls->count;
}

/* A loop on a command without keys, such as TIME, waits for a change. So its reply is not
 * guessed. */
static bool guess_in_loop(const struct script_calls *calls, const struct script_call *call,
                          struct buf *out)
{
    const struct streak *streak = find_streak(calls, calls->recent);
    if (!call->has_keys || streak->place != calls->recent || streak->length < STREAK_MIN) {
        return false;
    }
    buf_append(out, streak->reply, streak->size);
    return true;
}

/* ---- the next command ---- */

static bool fits_round(const struct script_calls *calls, const struct script_call *call)
{
    return calls->round_count == 0 ||
           (call->protocol == calls->protocol && call->database == calls->database &&
            calls->round_count < ROUND_COMMANDS_MAX && buf_size(&calls->round) < ROUND_BYTES_MAX);
}

/* Appends the command to the round. */
static struct entry append(struct script_calls *calls, const struct script_call *call)
{
    struct reply_writer writer = {.out = &calls->round, .protocol = 2};
    const size_t before = buf_size(&calls->round);
    struct entry entry = {.writes = call->writes,
                          .need = (uint8_t)(calls->awaits_all ? NEEDS_REPLY : call->need)};
    reply_bulk_integer(&writer, (int64_t)call->argc);
    for (size_t i = 0; i < call->argc; i++) {
        reply_bulk(&writer, call->argv[i]);
    }
    calls->round_arguments += call->argc + 1;
    calls->round_count++;
    calls->protocol = call->protocol;
    calls->database = call->database;
    calls->count++;
    if (!calls->log_is_closed) {
        const uint64_t context = (uint64_t)call->database << 8 | (uint64_t)call->protocol;
        entry.hash = XXH3_64bits_withSeed(buf_head(&calls->round) + before,
                                          buf_size(&calls->round) - before, context);
        entry.place = calls->place = XXH3_64bits_withSeed(call->argv->data, call->argv->size,
                                                          calls->place + (uint64_t)call->protocol);
    } else {
        entry.place = calls->recent =
            calls->recent << 16 | (uint16_t)XXH3_64bits(call->argv->data, call->argv->size);
    }
    return entry;
}

/* Appends a guess of the reply. `earlier`: bytes of the round before this command. */
static bool guess(struct script_calls *calls, const struct script_call *call, size_t earlier,
                  struct buf *out)
{
    struct bytes reply;
    if (calls->streaks != NULL) {
        return guess_in_loop(calls, call, out);
    }
    if (calls->guesses == NULL || !may_repeat(calls) || calls->count > GUESSED_CALLS_MAX ||
        calls->round.failed) {
        return false;
    }
    /* An earlier command that names the key may change its value. */
    if (calls->foresee != NULL && call->argc > 1 &&
        memmem(buf_head(&calls->round), earlier, call->argv[1].data, call->argv[1].size) == NULL &&
        calls->foresee(calls->context, call, out)) {
        return true;
    }
    if (!guesses_find(calls->guesses, calls->place, &reply)) {
        return false;
    }
    buf_append(out, reply.data, reply.size);
    return true;
}

enum call_step script_calls_add(struct script_calls *calls, const struct script_call *call,
                                struct buf *out)
{
    assert(calls->awaited == NULL);
    assert(buf_size(out) == 0);
    if (!fits_round(calls, call)) {
        return CALL_AFTER_ROUND;
    }
    const size_t earlier = buf_size(&calls->round);
    struct entry entry = append(calls, call);
    if (calls->at < buf_size(&calls->log) || calls->altered.size > 0) {
        if (give_logged(calls, entry.hash, out)) {
            clear_round(calls);
            return CALL_ANSWERED;
        }
        cut_log(calls);
    }
    if (calls->misled) {
        clear_round(calls);
        return CALL_MISLED;
    }
    if (call->writes) {
        calls->written_bytes += buf_size(&calls->round) - earlier + WRITE_OVERHEAD;
    }
    if (entry.need != NEEDS_REPLY) {
        buf_append_text(out, ":0\r\n");
    } else if (guess(calls, call, earlier, out)) {
        entry.size = (uint32_t)buf_size(out);
        calls->has_guessed = true;
    } else {
        calls->awaited = out;
    }
    buf_append(&calls->asked, &entry, sizeof(entry));
    if (entry.size > 0) {
        buf_append(&calls->asked, buf_head(out), entry.size);
    }
    return calls->awaited == NULL ? CALL_ANSWERED : CALL_AWAITS;
}

/* ---- the replies of a round ---- */

/* Compares the replies with what the script has assumed. */
static enum round_result compare(struct script_calls *calls, struct bytes replies)
{
    bool differs = calls->must_repeat;
    for (size_t at = 0; at < buf_size(&calls->asked);) {
        struct entry entry;
        struct bytes guessed;
        const struct bytes reply = {replies.data, element_size(replies)};
        if (reply.size == 0 || reply.size > UINT32_MAX) {
            return ROUND_INCOMPLETE;
        }
        at = read_entry(&calls->asked, at, &entry, &guessed);
        const bool fails = entry.need == NEEDS_SUCCESS && *reply.data == '-';
        calls->has_failed = calls->has_failed || fails;
        differs = differs || fails || (guessed.size > 0 && !bytes_equal(guessed, reply));
        replies = bytes_after(replies, reply.size);
    }
    return !differs ? ROUND_AS_ASSUMED : may_repeat(calls) ? ROUND_REPEAT : ROUND_MISLED;
}

/* Puts the replies into the log, and gives the script the one that it waits for. */
static void distribute(struct script_calls *calls, struct bytes replies)
{
    for (size_t at = 0; at < buf_size(&calls->asked);) {
        struct entry entry;
        struct bytes guessed;
        at = read_entry(&calls->asked, at, &entry, &guessed);
        const bool is_awaited = calls->awaited != NULL && at == buf_size(&calls->asked);
        entry.size = (uint32_t)element_size(replies);
        if (!calls->log_is_closed) {
            buf_append(&calls->log, &entry, sizeof(entry));
            (is_awaited ? buf_append : buf_append_consuming)(&calls->log, replies.data, entry.size);
        }
        if (calls->streaks != NULL && entry.need == NEEDS_REPLY) {
            note_streak(calls, entry.place, (struct bytes){replies.data, entry.size});
        }
        if (is_awaited) {
            buf_append_consuming(calls->awaited, replies.data, entry.size);
            calls->no_memory = calls->no_memory || calls->awaited->failed;
        }
        replies = bytes_after(replies, entry.size);
    }
}

enum round_result script_calls_take(struct script_calls *calls, struct bytes replies)
{
    assert(calls->round_count > 0);
    assert(calls->at == buf_size(&calls->log));
    const enum round_result result = compare(calls, replies);
    if (result == ROUND_REPEAT) {
        calls->awaited = NULL;
    } else if (result != ROUND_AS_ASSUMED) {
        return result;
    } else if (!calls->log_is_closed && (calls->count > GUESSED_CALLS_MAX ||
                                         buf_size(&calls->log) + replies.size > LOG_BYTES_MAX)) {
        calls->streaks = calls->guesses_loops ? calloc(STREAKS, sizeof(*calls->streaks)) : NULL;
        calls->log_is_closed = true;
        buf_deinit(&calls->log);
        buf_init(&calls->log);
    }
    distribute(calls, replies);
    calls->at = buf_size(&calls->log);
    clear_round(calls);
    return result;
}

/* ---- learning ---- */

bool script_calls_learn(struct script_calls *calls)
{
    struct entry entry;
    struct bytes reply;
    struct bytes guessed;
    for (size_t at = 0; at < buf_size(&calls->log) && calls->guesses != NULL;) {
        const size_t next = read_entry(&calls->log, at, &entry, &reply);
        if (entry.need == NEEDS_REPLY &&
            guesses_note(calls->guesses, entry.place, reply, &guessed) &&
            calls->altered.size == 0) {
            calls->altered = guessed;
            calls->altered_at = at;
        }
        at = next;
    }
    return calls->altered.size > 0;
}

void script_calls_judge(struct script_calls *calls, bool has_ended)
{
    struct entry entry;
    struct bytes reply;
    const bool same = has_ended && !calls->misled && calls->at == buf_size(&calls->log);
    (void)read_entry(&calls->log, calls->altered_at, &entry, &reply);
    guesses_judge(calls->guesses, entry.place, reply, !same);
    calls->altered = (struct bytes){NULL, 0};
    calls->misled = false;
}
