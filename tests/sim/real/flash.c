#include "tests/sim/real/flash.h"

#include "base/error.h"
#include "node/core/node.h"
#include "node/flash/file.h"
#include "node/flash/flash.h"
#include "node/flash/record.h"
#include "node/store/compression/stub.h"
#include "tests/sim/real/evictions.h"
#include "tests/sim/real/planted.h"

#include <stdio.h>
#include <string.h>

#define OWNERS 4
#define CELLS 6 /* of each owner */
#define TEXT_MAX 3000
#define SUFFIX_MAX 100

static bool is_forced_in_all_runs;

/* ---- what the nodes call ---- */

void flash_force_in_all_runs(void)
{
    is_forced_in_all_runs = true;
}

void flash_choose(bool is_random_run)
{
    if (is_random_run && is_forced_in_all_runs && !scenario.has_mixed_cache) {
        scenario.persist = PERSIST_OFF;
        scenario.memory_is_limited = false;
    }
    const bool may_have = scenario.persist == PERSIST_OFF && !scenario.memory_is_limited &&
                          strstr(scenario.options, "--memory") == NULL;
    if (scenario.flash == FLASH_NONE && may_have &&
        (is_forced_in_all_runs || (is_random_run && chance(0.25)))) {
        scenario.flash = FLASH_TINY;
    }
    if (scenario.flash == FLASH_TINY || scenario.flash == FLASH_FORCED) {
        /* Only values that may be evicted move. The limit is never reached. */
        APPEND(scenario.options, "--memory 4gb --eviction %s ", evictions_draw_policy());
    }
}

bool flash_is_given(void)
{
    return scenario.flash != FLASH_NONE && (scenario.flash != FLASH_TINY || chance(0.8));
}

/* Few and small pages, so that they are reused and collected. Large values need larger ones. */
static uint64_t tiny_size(void)
{
    static uint64_t sizes[NODE_HOSTS];
    uint64_t *size = &sizes[host_self()->index];
    if (*size == 0 || chance(0.1)) { /* another size discards a kept file */
        *size = scenario.has_large_values ? 8u << 20 : (uint64_t)8 << draw(13, 15);
    }
    return *size;
}

int __real_flash_start(struct node *node, const struct view *remembered, flash_evictor *evict);
REPLACE(int, flash_start, struct node *node, const struct view *remembered, flash_evictor *evict)
{
    if (scenario.flash == FLASH_TINY && node->config.flash_size > 0) {
        node->config.flash_size = tiny_size();
    }
    if (scenario.flash == FLASH_ROOMY) {
        node->config.flash_size = 32 * MEMORY_LIMIT;
    }
    const int result = __real_flash_start(node, remembered, evict);
    if (result == TORC_OK && node->flash != NULL && scenario.flash < FLASH_USUAL) {
        flash_force(node, true);
    }
    return result;
}

int __real_flash_file_take_over(struct flash_file *file);
REPLACE(int, flash_file_take_over, struct flash_file *file)
{
    if (is_planted(LIST_LOADED_TWICE)) {
        file->alignment = FLASH_BLOCK_SIZE;
        return TORC_OK;
    }
    return __real_flash_file_take_over(file);
}

unsigned __real_space_page_shift(uint64_t file_size);
REPLACE(unsigned, space_page_shift, uint64_t file_size)
{
    return scenario.flash == FLASH_TINY ? (unsigned)__builtin_ctzll(file_size / 8)
                                        : __real_space_page_shift(file_size);
}

bool __real_record_read(struct bytes bytes, uint64_t seed, struct record *out);
REPLACE(bool, record_read, struct bytes bytes, uint64_t seed, struct record *out)
{
    return __real_record_read(bytes, seed, out) ||
           (is_planted(CHECKSUM_IGNORED) && record_size_at(bytes.data) == bytes.size);
}

void __real_stub_count(const struct stub *stub, int change);
REPLACE(void, stub_count, const struct stub *stub, int change)
{
    struct stub counted = *stub;
    counted.record_size = is_planted(LIVE_PAGE_REUSED) ? 0 : stub->record_size;
    __real_stub_count(&counted, change);
}

bool __real_flash_stubs_take_half(const struct node *node);
REPLACE(bool, flash_stubs_take_half, const struct node *node)
{
    return is_planted(STUBS_EVICTED) || __real_flash_stubs_take_half(node);
}

int64_t __real_budget_credit(const struct budget *budget);
REPLACE(int64_t, budget_credit, const struct budget *budget)
{
    struct budget seen = *budget;
    seen.copies_wait_for_flash = budget->copies_wait_for_flash && !is_planted(REFILL_UNPACED);
    return __real_budget_credit(&seen);
}

/* ---- the workload ---- */

/* A key that only one client uses. */
struct cell {
    char key[32];
    char text[TEXT_MAX + 2 * SUFFIX_MAX]; /* "" = there is no such key */
};

static struct cell cells[OWNERS][CELLS];

/* Also after a write with an unknown outcome, since that may still come. */
static void take_new_key(struct cell *cell)
{
    static unsigned count;
    snprintf(cell->key, sizeof(cell->key), "cell:%u{%u}", count++, draw_index(4));
    cell->text[0] = '\0';
}

static void draw_text(char *out, size_t size_max)
{
    const size_t size = draw(size_max / 2, size_max - 1);
    const uint64_t letters = draw(0, UINT64_MAX - 1);
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)('a' + (letters >> i % 59) % 26);
    }
    out[size] = '\0';
}

static void read_cells(struct client *client, const struct cell *a, const struct cell *b)
{
    const bool reads_one = chance(0.5);
    const struct reply *reply = reads_one ? client_call(client, "GET %s", a->key)
                                          : client_call(client, "MGET %s %s", a->key, b->key);
    if (outcome_of(client, reply) == OUTCOME_DONE &&
        (strcmp((reads_one ? reply : &reply->items[0])->text, a->text) != 0 ||
         (!reads_one && strcmp(reply->items[1].text, b->text) != 0))) {
        fail("flash", "%s does not read what it wrote to %s or %s", client->name, a->key, b->key);
    }
}

/* Writes the text that the keys must have if the request is done. `a` exists. */
static const struct reply *edit(struct client *client, struct cell *a, struct cell *b)
{
    char suffix[SUFFIX_MAX];
    draw_text(suffix, sizeof(suffix));
    const unsigned kind = draw_index(7);
    if (kind == 0) {
        APPEND(a->text, "%s", suffix);
        return client_call(client, "APPEND %s %s", a->key, suffix);
    }
    if (kind <= 2) {
        APPEND(a->text, "%s", suffix);
        APPEND(b->text, "%s", suffix);
        client_queue(client, "MULTI");
        client_queue(client, "APPEND %s %s", a->key, suffix);
        client_queue(client, "APPEND %s %s", b->key, suffix);
        client_queue(client, "EXEC");
        return client_read_exec(client, 2);
    }
    if (kind == 3) {
        a->text[0] = suffix[0];
        return client_call(client, "SETRANGE %s 0 %c", a->key, suffix[0]);
    }
    memcpy(b->text, a->text, sizeof(b->text));
    if (kind == 4) {
        a->text[0] = '\0';
        return client_call(client, "RENAME %s %s", a->key, b->key);
    }
    return kind == 5 ? client_call(client, "COPY %s %s REPLACE", a->key, b->key)
                     : client_call(client,
                                   "EVAL `redis.call('set', KEYS[1], redis.call('get', ARGV[1]))` "
                                   "1 %s %s",
                                   b->key, a->key);
}

static void use_cells(struct client *client)
{
    struct cell *own = client->context;
    const unsigned first = draw_index(CELLS);
    struct cell *const both[] = {&own[first], &own[(first + draw(1, CELLS - 1)) % CELLS]};
    if (chance(0.3)) {
        read_cells(client, both[0], both[1]);
        return;
    }
    struct cell after[] = {*both[0], *both[1]};
    const struct reply *reply;
    if (after[0].text[0] == '\0' || strlen(after[0].text) >= TEXT_MAX ||
        strlen(after[1].text) >= TEXT_MAX || chance(0.1)) {
        draw_text(after[0].text, chance(0.5) ? SUFFIX_MAX : TEXT_MAX);
        reply = client_call(client, "SET %s %s", after[0].key, after[0].text);
    } else {
        reply = edit(client, &after[0], &after[1]);
    }
    const enum outcome outcome = outcome_of(client, reply);
    for (size_t i = 0; i < COUNT_OF(both) && outcome != OUTCOME_REFUSED; i++) {
        outcome == OUTCOME_DONE ? (void)(*both[i] = after[i]) : take_new_key(both[i]);
    }
}

static void start(struct client *client)
{
    (void)client;
    for (unsigned owner = 0; owner < OWNERS; owner++) {
        for (unsigned i = 0; i < CELLS; i++) {
            take_new_key(&cells[owner][i]);
        }
        scenario_add_client("cells", use_cells)->context = cells[owner];
    }
}

static void check(struct client *client)
{
    for (unsigned i = 0; i < OWNERS * CELLS; i++) {
        const struct cell *cell = &cells[i / CELLS][i % CELLS];
        if (strcmp(must(client, client_call(client, "GET %s", cell->key))->text, cell->text) != 0) {
            fail("flash", "%s is not what was written", cell->key);
        }
    }
}

const struct workload flash_workload = {"flash", 1, start, check};
