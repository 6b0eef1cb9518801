#include "node/core/replay.h"

#include "node/core/guesses.h"
#include "node/resp/element.h"
#include "node/resp/request_text.h"

#include <string.h>
#include <strings.h>
#include <xxhash.h>

#define ROUND_COMMANDS_MAX 64       /* a wrong guess may keep a script in a loop */
#define ROUND_BYTES_MAX (64 * 1024) /* that are asked for on guesses */

/* A command that the script has asked for; and in `replies`, with the reply behind it. */
struct asked {
    uint64_t hash;  /* of the command */
    uint64_t place; /* see guesses.h */
    bool writes;
    uint32_t reply_size;
};

void replay_deinit(struct replay *replay)
{
    buf_deinit(&replay->replies);
    buf_deinit(&replay->wanted);
    buf_deinit(&replay->messages);
    buf_deinit(&replay->asked);
    *replay = (struct replay){.at = 0};
}

static void forget_wanted(struct replay *replay)
{
    replay->no_memory = replay_lacks_memory(replay);
    buf_reset(&replay->wanted, ROUND_BYTES_MAX);
    buf_reset(&replay->asked, SIZE_MAX);
    replay->wanted_arguments = 0;
}

void replay_begin(struct replay *replay)
{
    replay->at = 0;
    replay->too_long = false;
    replay->interrupted = false;
    replay->database = replay->begins_in;
    replay->place = replay->script;
    forget_wanted(replay);
    if (replay->guesses != NULL) {
        guesses_begin(replay->guesses, replay->argv, replay->argc);
    }
}

/* ---- the replies that there are ---- */

/* Reads the reply at an offset; returns the offset of the next one. */
static size_t read_reply(const struct replay *replay, size_t at, struct asked *asked,
                         struct bytes *reply)
{
    const char *entry = buf_head(&replay->replies) + at;
    memcpy(asked, entry, sizeof(*asked));
    *reply = (struct bytes){entry + sizeof(*asked), asked->reply_size};
    return at + sizeof(*asked) + asked->reply_size;
}

/* The script does not ask for what follows, now that it has the true replies. */
static void drop_misled(struct replay *replay)
{
    struct asked asked;
    struct bytes reply;
    for (size_t at = replay->at; at < buf_size(&replay->replies);) {
        at = read_reply(replay, at, &asked, &reply);
        replay->misled = replay->misled || asked.writes;
    }
    replay->replies.end = replay->replies.start + replay->at;
    for (size_t at = 0; at < replay->at && replay->guesses != NULL;) {
        at = read_reply(replay, at, &asked, &reply);
        guesses_refute(replay->guesses, asked.place, reply);
    }
}

/* ---- the next command ---- */

/* Appends the command to those that are wanted; returns its hash. */
static uint64_t want(struct replay *replay, const struct replay_command *command)
{
    struct reply_writer writer = {.out = &replay->wanted, .protocol = 2};
    const size_t before = buf_size(&replay->wanted);
    reply_bulk_integer(&writer, (int64_t)command->argc);
    for (size_t i = 0; i < command->argc; i++) {
        reply_bulk(&writer, command->argv[i]);
    }
    replay->wanted_arguments += command->argc + 1;
    return XXH3_64bits(buf_head(&replay->wanted) + before, buf_size(&replay->wanted) - before);
}

/* A reply that is there. False: the script has asked for something else. */
static bool give_reply(struct replay *replay, uint64_t hash, struct buf *out)
{
    struct asked asked;
    struct bytes reply;
    const size_t next = read_reply(replay, replay->at, &asked, &reply);
    if (asked.hash != hash) {
        return false;
    }
    if (replay->instead.size > 0 && replay->instead_at == replay->at) {
        reply = replay->instead;
    }
    replay->at = next;
    replay->certain = next > replay->certain ? next : replay->certain;
    buf_append(out, reply.data, reply.size);
    return true;
}

size_t replay_copies(const struct replay *replay, const struct replay_command *command)
{
    struct asked asked;
    struct bytes reply = {NULL, 0};
    if (replay->at < buf_size(&replay->replies)) {
        (void)read_reply(replay, replay->at, &asked, &reply);
    }
    return reply.size + arguments_size(command->argv, command->argc);
}

static bool may_guess(const struct replay *replay)
{
    return replay->guesses != NULL && buf_size(&replay->wanted) < ROUND_BYTES_MAX &&
           buf_size(&replay->asked) < ROUND_COMMANDS_MAX * sizeof(struct asked);
}

/* False also if one of the first `earlier` bytes that are wanted may name the command's key: that
 * command may change the value. */
static bool foresee(const struct replay *replay, const struct replay_command *command,
                    size_t earlier, struct buf *out)
{
    return replay->foresee != NULL && command->argc > 1 && !replay->wanted.failed &&
           memmem(buf_head(&replay->wanted), earlier, command->argv[1].data,
                  command->argv[1].size) == NULL &&
           replay->foresee(replay->context, command, out);
}

enum replay_step replay_next(struct replay *replay, const struct replay_command *command,
                             struct buf *out)
{
    const size_t earlier = buf_size(&replay->wanted);
    if (earlier > 0 && (command->here || command->protocol != replay->protocol)) {
        return REPLAY_ENDS; /* first the true replies */
    }
    replay->place = XXH3_64bits_withSeed(command->argv->data, command->argv->size,
                                         replay->place + (uint64_t)command->protocol);
    struct asked asked = {.place = replay->place, .writes = command->writes};
    struct bytes guess;
    asked.hash = want(replay, command);
    replay->protocol = command->protocol;
    if (replay->at < buf_size(&replay->replies)) {
        if (give_reply(replay, asked.hash, out)) {
            forget_wanted(replay);
            return REPLAY_REPLIED;
        }
        replay->diverged = replay->at < replay->certain || replay->instead.size > 0;
        if (!replay->diverged) {
            drop_misled(replay);
        }
    } else {
        replay->diverged = replay->instead.size > 0;
    }
    if (replay->diverged || replay->misled) {
        forget_wanted(replay);
        return REPLAY_ENDS;
    }
    buf_append(&replay->asked, &asked, sizeof(asked));
    if (command->here) {
        return REPLAY_EXECUTE;
    }
    if (!may_guess(replay)) {
        return REPLAY_ENDS;
    }
    if (foresee(replay, command, earlier, out)) {
        return REPLAY_REPLIED;
    }
    if (!guesses_find(replay->guesses, asked.place, &guess)) {
        return REPLAY_ENDS;
    }
    buf_append(out, guess.data, guess.size);
    return REPLAY_REPLIED;
}

/* The end of a list that LMOVE names: "L" or "R"; NULL = none. */
static const char *read_end(struct bytes word)
{
    return word.size == 4 && strncasecmp(word.data, "left", 4) == 0    ? "L"
           : word.size == 5 && strncasecmp(word.data, "right", 5) == 0 ? "R"
                                                                       : NULL;
}

enum replay_step replay_move(struct replay *replay, const struct replay_command *command,
                             struct buf *out)
{
    const char *from = command->argc == 5 ? read_end(command->argv[3]) : "R";
    const char *to = command->argc == 5 ? read_end(command->argv[4]) : "L";
    if (from == NULL || to == NULL) {
        return replay_next(replay, command, out);
    }
    const size_t before = buf_size(out);
    struct replay_command next = *command;
    next.argv = (const struct bytes[]){bytes_of(*from == 'L' ? "LPOP" : "RPOP"), command->argv[1]};
    next.argc = 2;
    enum replay_step step = replay_next(replay, &next, out);
    struct bytes value;
    if (step != REPLAY_REPLIED ||
        !reply_read_bulk((struct bytes){buf_head(out) + before, buf_size(out) - before}, &value)) {
        return step;
    }
    struct buf ignored = {0};
    next.argv =
        (const struct bytes[]){bytes_of(*to == 'L' ? "LPUSH" : "RPUSH"), command->argv[2], value};
    next.argc = 3;
    step = replay_next(replay, &next, &ignored);
    if (step == REPLAY_REPLIED && *buf_head(&ignored) == '-') {
        replay->misled = true; /* the value should have stayed where it was */
        step = REPLAY_ENDS;
    }
    buf_deinit(&ignored);
    return step;
}

bool replay_add(struct replay *replay, struct bytes replies, bool consume)
{
    const size_t count = buf_size(&replay->asked) / sizeof(struct asked);
    for (size_t i = 0; i < count; i++) {
        struct asked asked;
        const size_t size = element_size(replies);
        if (size == 0 || size > UINT32_MAX) {
            return false;
        }
        memcpy(&asked, buf_head(&replay->asked) + i * sizeof(asked), sizeof(asked));
        asked.reply_size = (uint32_t)size;
        buf_append(&replay->replies, &asked, sizeof(asked));
        (consume ? buf_append_consuming : buf_append)(&replay->replies, replies.data, size);
        replies = (struct bytes){replies.data + size, replies.size - size};
        if (i == 0) { /* whatever came before it was true */
            replay->certain = buf_size(&replay->replies);
        }
    }
    forget_wanted(replay);
    replay->at = buf_size(&replay->replies);
    return !replay->replies.failed;
}

bool replay_end(struct replay *replay)
{
    if (replay->at < buf_size(&replay->replies)) {
        drop_misled(replay);
    }
    return !replay->misled;
}

/* ---- learning ---- */

bool replay_learn(struct replay *replay)
{
    struct asked asked;
    struct bytes reply;
    struct bytes guess;
    bool test = false;
    replay->instead = (struct bytes){NULL, 0};
    for (size_t at = 0; at < buf_size(&replay->replies) && replay->guesses != NULL;) {
        const size_t next = read_reply(replay, at, &asked, &reply);
        if (guesses_note(replay->guesses, asked.place, reply, &guess) && !test) {
            replay->instead = guess;
            replay->instead_at = at;
            test = true;
        }
        at = next;
    }
    return test;
}

void replay_judge(struct replay *replay)
{
    struct asked asked;
    struct bytes reply;
    const bool same = !replay->diverged && replay->at == buf_size(&replay->replies);
    (void)read_reply(replay, replay->instead_at, &asked, &reply);
    guesses_judge(replay->guesses, asked.place, reply, !same);
    replay->instead = (struct bytes){NULL, 0};
    replay->diverged = false;
}
