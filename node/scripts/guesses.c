#include "node/scripts/guesses.h"

#include "base/buf.h"
#include "node/resp/number.h"
#include "node/resp/reply.h"

#include <stdlib.h>
#include <string.h>

#define PLACES 2048   /* about 220 KiB */
#define WAYS 4        /* the table is a set-associative cache */
#define REPLY_MAX 72  /* of a longer reply only the type is kept */
#define SAME_MIN 2    /* equal replies needed before guessing; doubled by each strike */
#define STRIKES_MAX 6 /* after so many wrong guesses it takes 128 equal replies */
#define PART_MIN 8    /* bytes; a shorter reply may match an argument by chance */

enum guess_kind {
    GUESS_SAME,     /* `reply` */
    GUESS_NEXT,     /* the number in `reply`, plus one */
    GUESS_ARGUMENT, /* a part of an argument of the script */
};

struct guess {
    uint64_t place;
    uint64_t noted;  /* guesses->noted when it was last updated, for LRU */
    uint8_t same;    /* replies in a row that were as guessed */
    uint8_t strikes; /* wrong guesses that mattered */
    bool unused;     /* the script does the same whatever the reply is */
    uint8_t kind;    /* enum guess_kind */
    uint8_t size;    /* of `reply`; 0 = no guess */
    char reply[REPLY_MAX];
    uint32_t argument, offset, length; /* GUESS_ARGUMENT */
    uint32_t behind;                   /* bytes of the argument that follow the part */
    bool stretches;                    /* the part's length varies, and `behind` stays the same */
};

struct guesses {
    struct guess places[PLACES];
    uint64_t noted;
    const struct bytes *argv; /* of the script; borrowed */
    size_t argc;
    char made[REPLY_MAX]; /* storage for the last guess that had to be built */
};

struct guesses *guesses_create(void)
{
    return calloc(1, sizeof(struct guesses));
}

void guesses_destroy(struct guesses *guesses)
{
    free(guesses);
}

/* The entry of `place`, with its index in *oldest. Otherwise NULL, and *oldest is the entry to
 * replace. */
static const struct guess *look(const struct guesses *guesses, uint64_t place, size_t *oldest)
{
    const size_t first = place % PLACES / WAYS * WAYS;
    *oldest = first;
    for (size_t i = first; i < first + WAYS; i++) {
        if (guesses->places[i].place == place) {
            *oldest = i;
            return &guesses->places[i];
        }
        *oldest = guesses->places[i].noted < guesses->places[*oldest].noted ? i : *oldest;
    }
    return NULL;
}

static struct guess *find(struct guesses *guesses, uint64_t place)
{
    size_t at;
    return look(guesses, place, &at) == NULL ? NULL : &guesses->places[at];
}

/* The guess to keep after this reply. An error is never guessed: the script might end there. */
static struct bytes guess_after(struct bytes reply)
{
    if (reply.size == 0 || *reply.data == '-' || *reply.data == '!') {
        return (struct bytes){NULL, 0};
    }
    if (reply.size <= REPLY_MAX) {
        return reply;
    }
    switch (*reply.data) {
    case '*': return BYTES_LITERAL("*0\r\n");
    case '%': return BYTES_LITERAL("%0\r\n");
    case '~': return BYTES_LITERAL("~0\r\n");
    case '$': return BYTES_LITERAL("$0\r\n\r\n");
    default: return (struct bytes){NULL, 0};
    }
}

/* ---- making guesses ---- */

/* Reads ":12" and "$2 12". */
static bool read_number(struct bytes reply, int64_t *out)
{
    struct bytes text = {reply.data + 1, reply.size - (reply.size > 3 ? 3 : reply.size)};
    const bool is_text = reply_read_bulk(reply, &text);
    return (is_text || (reply.size > 3 && *reply.data == ':')) && parse_int64(text, out) &&
           *out < INT64_MAX;
}

static struct bytes made(struct guesses *guesses, char type, struct bytes text)
{
    if (text.size > sizeof(guesses->made)) {
        return (struct bytes){NULL, 0};
    }
    struct buf out = {0};
    struct reply_writer writer = {.out = &out, .protocol = 2};
    if (type == '$') {
        reply_bulk(&writer, text);
    } else {
        buf_append_format(&out, ":%.*s\r\n", (int)text.size, text.data);
    }
    const size_t size = buf_size(&out) <= sizeof(guesses->made) ? buf_size(&out) : 0;
    if (size > 0) {
        memcpy(guesses->made, buf_head(&out), size);
    }
    buf_deinit(&out);
    return (struct bytes){guesses->made, size};
}

/* Builds the guessed reply. Size 0: there is none. */
static struct bytes make(struct guesses *guesses, const struct guess *guess)
{
    const struct bytes reply = {guess->reply, guess->size};
    char text[NUMBER_INT64_SIZE];
    int64_t number;
    if (guess->kind == GUESS_NEXT && read_number(reply, &number)) {
        return made(guesses, *reply.data, (struct bytes){text, format_int64(text, number + 1)});
    }
    if (guess->kind == GUESS_ARGUMENT) {
        const struct bytes from = guess->argument < guesses->argc ? guesses->argv[guess->argument]
                                                                  : (struct bytes){NULL, 0};
        const size_t least =
            (size_t)guess->offset + (guess->stretches ? guess->behind : guess->length);
        if (least > from.size) {
            return (struct bytes){NULL, 0};
        }
        const size_t length = guess->stretches ? from.size - least : guess->length;
        return made(guesses, '$', (struct bytes){from.data + guess->offset, length});
    }
    return reply;
}

/* ---- learning ---- */

/* Finds out how the reply follows from the one before, or from the arguments. */
static void explain(const struct guesses *guesses, struct guess *guess, struct bytes reply)
{
    int64_t before;
    int64_t now;
    struct bytes text;
    guess->kind = GUESS_SAME;
    if (guess->size > 0 && read_number((struct bytes){guess->reply, guess->size}, &before) &&
        read_number(reply, &now) && now == before + 1) {
        guess->kind = GUESS_NEXT;
        return;
    }
    if (reply.size > REPLY_MAX || !reply_read_bulk(reply, &text)) {
        return;
    }
    text.size = reply.size - (size_t)(text.data - reply.data) - 2;
    for (size_t i = 2; i < guesses->argc && text.size >= PART_MIN; i++) {
        const struct bytes from = guesses->argv[i];
        const char *at = memmem(from.data, from.size, text.data, text.size);
        if (at != NULL) {
            const uint32_t behind = (uint32_t)(from.size - (size_t)(at - from.data) - text.size);
            guess->kind = GUESS_ARGUMENT;
            guess->stretches = guess->length != text.size && guess->behind == behind;
            guess->behind = behind;
            guess->argument = (uint32_t)i;
            guess->offset = (uint32_t)(at - from.data);
            guess->length = (uint32_t)text.size;
            return;
        }
    }
}

static void keep(struct guess *guess, struct bytes reply)
{
    const struct bytes next = guess_after(reply);
    guess->size = (uint8_t)next.size;
    if (next.size > 0) {
        memcpy(guess->reply, next.data, next.size);
    }
}

/* The guess was wrong, and it matters. */
static void correct(const struct guesses *guesses, struct guess *guess, struct bytes reply)
{
    explain(guesses, guess, reply);
    keep(guess, reply);
    guess->same = 0;
}

void guesses_begin(struct guesses *guesses, const struct bytes *argv, size_t argc)
{
    guesses->argv = argv;
    guesses->argc = argc;
}

bool guesses_find(struct guesses *guesses, uint64_t place, struct bytes *reply)
{
    const struct guess *guess = find(guesses, place);
    if (guess == NULL || guess->size == 0) {
        return false;
    }
    *reply = make(guesses, guess);
    return reply->size > 0 && (guess->unused || guess->same >= SAME_MIN << guess->strikes);
}

bool guesses_note(struct guesses *guesses, uint64_t place, struct bytes reply, struct bytes *guess)
{
    size_t at;
    const bool is_new = look(guesses, place, &at) == NULL;
    struct guess *known = &guesses->places[at];
    guesses->noted++;
    if (is_new) {
        *known = (struct guess){.place = place, .noted = guesses->noted};
        keep(known, reply);
        return false;
    }
    known->noted = guesses->noted;
    *guess = make(guesses, known);
    if (known->unused) {
        return false;
    }
    if (bytes_equal(*guess, reply)) {
        known->same = known->same == UINT8_MAX ? UINT8_MAX : known->same + 1;
        keep(known, reply);
        return false;
    }
    if (known->size == 0 || known->strikes > 0) {
        correct(guesses, known, reply);
        return false;
    }
    return true;
}

void guesses_judge(struct guesses *guesses, uint64_t place, struct bytes reply, bool matters)
{
    struct guess *known = find(guesses, place);
    if (known != NULL) {
        known->unused = !matters;
        if (matters) {
            known->strikes = known->strikes == STRIKES_MAX ? STRIKES_MAX : known->strikes + 1;
            correct(guesses, known, reply);
        }
    }
}

void guesses_refute(struct guesses *guesses, uint64_t place, struct bytes reply)
{
    struct bytes guess;
    if (guesses_find(guesses, place, &guess) && !bytes_equal(guess, reply)) {
        /* If this reply was thought not to matter, test that again instead of counting a strike. */
        guesses_judge(guesses, place, reply, !find(guesses, place)->unused);
        find(guesses, place)->unused = false;
    }
}
