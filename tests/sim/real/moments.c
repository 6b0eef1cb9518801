#include "tests/sim/real/moments.h"

#include "tests/sim/real/faults.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#define TAGS "abcda" /* of the keys of a row: the first and the last share a slot */
#define PIPELINE_MAX 4
#define ROWS_MAX 200
#define REQUEST_SIZE 256

static_assert(sizeof(TAGS) - 1 == ROW_KEYS, "each key has a tag");

static const struct command_form {
    const char *name;
    enum action action;
    unsigned keys_max;
    bool in_multi; /* it is sent once for each key, in a transaction */
} write_forms[] = {{"SET", ACTION_SET, 1, false},
                   {"SET", ACTION_SET, 1, false},
                   {"SET", ACTION_SET, ROW_KEYS, true},
                   {"MSET", ACTION_SET, ROW_KEYS, false},
                   {"MSET", ACTION_SET, ROW_KEYS, false},
                   {"DEL", ACTION_DELETE, ROW_KEYS, false},
                   {"UNLINK", ACTION_DELETE, ROW_KEYS, false}},
  read_forms[] = {{"GET", ACTION_GET, 1, false},
                  {"GET", ACTION_GET, 1, false},
                  {"GET", ACTION_GET, ROW_KEYS, true},
                  {"MGET", ACTION_GET, ROW_KEYS, false},
                  {"MGET", ACTION_GET, ROW_KEYS, false},
                  {"MGET", ACTION_GET, ROW_KEYS, false},
                  {"EXISTS", ACTION_COUNT, ROW_KEYS, false}};

/* A command that is under way. */
struct sent {
    const struct command_form *form;
    struct operation *operation;
    unsigned key_count;
    unsigned keys[ROW_KEYS]; /* in the order of its arguments */
};

static struct row_history rows[ROWS_MAX];
static unsigned row_count;
static bool row_is_closed;
static size_t write_form_count = COUNT_OF(write_forms); /* the first so many are in use */

/* ---- sets of keys ---- */

static unsigned keys_in_slot_of(unsigned key)
{
    unsigned keys = 0;
    for (unsigned other = 0; other < ROW_KEYS; other++) {
        keys |= TAGS[other] == TAGS[key] ? 1u << other : 0;
    }
    return keys;
}

static bool are_in_one_slot(unsigned keys)
{
    return (keys & ~keys_in_slot_of((unsigned)__builtin_ctz(keys))) == 0;
}

/* True if `later` must take effect after `earlier`, of the same pipeline. A common key orders them.
 * But a read over slots sees the moment at which it began, and a read of one slot that is still
 * under way then may see newer values of other keys. */
static bool must_follow(const struct operation *earlier, const struct operation *later)
{
    if (operation_writes(earlier) || operation_writes(later) || !are_in_one_slot(earlier->keys)) {
        return (earlier->keys & later->keys) != 0;
    }
    return (earlier->keys & ~later->keys) == 0;
}

/* ---- sending ---- */

/* A row with room for so many operations; NULL = all are used up. */
static struct row_history *row_with_room(unsigned count)
{
    if (row_count == 0 || row_is_closed || rows[row_count - 1].count + count > ROW_OPERATIONS_MAX) {
        if (row_count == ROWS_MAX) {
            return NULL;
        }
        rows[row_count].number = row_count;
        row_count++;
        row_is_closed = false;
    }
    return &rows[row_count - 1];
}

static struct sent choose(struct row_history *row, const struct command_form *form)
{
    struct sent sent = {.form = form, .operation = &row->operations[row->count++]};
    struct operation *operation = sent.operation;
    *operation = (struct operation){
        .action = form->action, .name = form->in_multi ? "EXEC" : form->name, .span = span_begin()};
    for (const uint64_t count = draw(1, form->keys_max); sent.key_count < count;) {
        const unsigned key = draw_index(ROW_KEYS);
        if ((operation->keys & 1u << key) == 0) {
            operation->keys |= 1u << key;
            sent.keys[sent.key_count++] = key;
        }
    }
    return sent;
}

static void queue_command(struct client *client, const struct row_history *row,
                          const struct sent *sent)
{
    char arguments[REQUEST_SIZE] = "";
    if (sent->form->in_multi) {
        client_queue(client, "MULTI");
    }
    for (unsigned i = 0; i < sent->key_count; i++) {
        APPEND(arguments, " moment:{%c}%u:%u", TAGS[sent->keys[i]], row->number, sent->keys[i]);
        if (sent->form->action == ACTION_SET) {
            APPEND(arguments, " %td", sent->operation - row->operations + 1);
        }
        if (sent->form->in_multi || i + 1 == sent->key_count) {
            client_queue(client, "%s%s", sent->form->name, arguments);
            arguments[0] = '\0';
        }
    }
    if (sent->form->in_multi) {
        client_queue(client, "EXEC");
    }
}

static void receive(struct client *client, const struct row_history *row, const struct sent *sent)
{
    struct operation *operation = sent->operation;
    const struct reply *reply =
        sent->form->in_multi ? client_read_exec(client, sent->key_count) : client_read(client);
    if (!span_end(&operation->span, client, reply)) {
        /* Each write that may yet take effect doubles the orders that the check has to try. */
        row_is_closed |= operation_writes(operation) && row->number == row_count - 1 &&
                         operation->span.outcome != OUTCOME_REFUSED;
        return;
    }
    operation->count = reply->number;
    if (operation->action == ACTION_GET) {
        const bool is_list = sent->form->keys_max > 1;
        if (is_list && reply->count != sent->key_count) {
            fail("moments", "%s of %u keys has %zu replies", operation->name, sent->key_count,
                 reply->count);
        }
        for (unsigned i = 0; i < sent->key_count; i++) {
            operation->seen.of[sent->keys[i]] =
                (uint8_t)(is_list ? &reply->items[i] : reply)->number;
        }
    }
}

/* `writing`: the share of writes. */
static void send_pipeline(struct client *client, unsigned count, double writing)
{
    struct row_history *row = row_with_room(count);
    if (row == NULL) {
        return;
    }
    struct sent sent[PIPELINE_MAX];
    const unsigned first = row->count;
    for (unsigned i = 0; i < count; i++) {
        sent[i] = choose(row, chance(writing) ? &write_forms[draw_index(write_form_count)]
                                              : &read_forms[draw_index(COUNT_OF(read_forms))]);
        queue_command(client, row, &sent[i]);
    }
    for (unsigned i = 0; i < count; i++) {
        receive(client, row, &sent[i]);
        for (unsigned j = 0; j < i; j++) {
            if (must_follow(sent[j].operation, sent[i].operation)) {
                sent[i].operation->follows |= UINT64_C(1) << (first + j);
            }
        }
    }
}

/* ---- the workload ---- */

static void write_once(struct client *client)
{
    send_pipeline(client, 1, 1);
}

static void read_in_pipeline(struct client *client)
{
    send_pipeline(client, (unsigned)draw(1, PIPELINE_MAX), 0);
}

static void mix_in_pipeline(struct client *client)
{
    send_pipeline(client, (unsigned)draw(2, PIPELINE_MAX), 0.5);
}

static void start(struct client *client)
{
    (void)client;
    scenario_add_client("moment writer", write_once);
    scenario_add_client("moment mixer", mix_in_pipeline);
    scenario_add_client("moment reader", read_in_pipeline);
    scenario_add_client("moment reader", read_in_pipeline);
}

static void check(struct client *client)
{
    (void)client;
    for (unsigned i = 0; i < row_count; i++) {
        moments_check(&rows[i]);
    }
}

const struct workload moments_workload = {"moments", 0.4, start, check};

/* ---- scripted scenarios ---- */

void moments_set_up(void)
{
    scenario = (struct scenario){
        .node_count = 3, .copies = (unsigned)draw(2, 3), .threads = 2, .pause_max = 100 * MS};
}

void moments_set_up_one_copy(void)
{
    moments_set_up();
    scenario.copies = 1;
}

/* The parts of a read reach their slots at very different times. */
void moments_on_slow_links(struct client *client)
{
    scenario.is_calm = true;
    scenario.pause_max = 2 * MS;
    start(client);
    scenario_add_client("moment writer", write_once);
    scenario_add_client("moment writer", write_once);
    for (unsigned i = 0; i < 20; i++) {
        faults_slow_all_links(chance(0.5) ? MS : 5 * MS);
        fiber_sleep(30 * MS);
    }
    faults_slow_all_links(0);
    scenario_end_load(client);
    check(client);
}

/* Without transactions to wait for, several writes fit between the parts of one read. */
void moments_beside_single_writes(struct client *client)
{
    write_form_count = 1;
    moments_on_slow_links(client);
}

void moments_under_faults(struct client *client)
{
    start(client);
    faults_happen();
    scenario_end_load(client);
    check(client);
}
