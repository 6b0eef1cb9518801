/*
 * Data files. No mutation would pass their checksums, so the input is a script that writes them:
 * three bytes for each step, which adds a batch, syncs, begins a file or does damage. Whatever the
 * index then says it can give is visited, and must be a whole copy and effects below the limit.
 * The input is also read as a file, and as the messages about files.
 */
#include "replication/disk/cut_rounds.h"
#include "replication/disk/recovery.h"
#include "tests/unit/replication/support/memory_files.h"

#define SLOTS 2
#define STEPS_MAX 256

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct script {
    struct memory_files files;
    uint64_t ends[STEPS_MAX]; /* of the files after each step */
    size_t steps;
    struct bytes rest;
};

static uint64_t earlier_end(const struct script *script, uint8_t choice)
{
    return script->steps == 0 ? 0 : script->ends[choice % script->steps];
}

static void add_op(struct script *script, enum op_kind kind, uint8_t first, uint8_t second)
{
    memory_add_op(&script->files, &(struct op){.kind = (uint8_t)kind,
                                               .flags = first >= 0xf0 ? OP_FLAG_KEEP : 0,
                                               .slot = first % SLOTS,
                                               .view_epoch = second % 32,
                                               .epoch = earlier_end(script, first / SLOTS),
                                               .sequence = second / 8});
}

static void add_raw(struct script *script, uint8_t kind, size_t size)
{
    const struct bytes content = {script->rest.data,
                                  size < script->rest.size ? size : script->rest.size};
    memory_add_batch(&script->files, (enum batch_kind)kind, content);
    script->rest = (struct bytes){content.data + content.size, script->rest.size - content.size};
}

/* Some bytes before the end of an earlier step. */
static void do_damage(struct script *script, uint64_t end, uint8_t back, bool truncates)
{
    const uint32_t segment = disk_place_segment(end);
    if (end != 0 && disk_place_offset(end) <= buf_size(&script->files.segments[segment]) &&
        disk_place_offset(end) > SEGMENT_BATCHES_AT) {
        (truncates ? memory_truncate : memory_flip)(&script->files, end - 1 - back);
    }
}

static void take_step(struct script *script, char verb, uint8_t first, uint8_t second)
{
    struct memory_files *files = &script->files;
    switch (verb) {
    case '[': add_op(script, OP_REFILL_BEGIN, first, second); break;
    case 'p': add_op(script, OP_REFILL_KEYS, first, second); break;
    case 'k': add_op(script, OP_REFILL_KEY, first, second); break;
    case ']': add_op(script, OP_REFILL_END, first, second); break;
    case 'g': add_op(script, OP_STORED_GONE, first, second); break;
    case 'r': add_op(script, OP_STORED_RESUME, first, second); break;
    case 'c': memory_add_claim(files, second % 32, first % 32, SLOTS); break;
    case 'b': add_raw(script, first, second); break;
    case 's': memory_sync(files); break;
    case 'f': do_damage(script, earlier_end(script, first), second, false); break;
    case 't': do_damage(script, earlier_end(script, first), second, true); break;
    case 'm': files->missing[1 + first % files->last] = true; break;
    case 'n':
        if (files->last < MEMORY_SEGMENTS_MAX) {
            memory_begin_segment(files);
        }
        break;
    default: add_op(script, OP_EFFECT, first, second);
    }
    script->ends[script->steps++] = memory_end(files);
}

struct loading {
    enum { NOT_BEGUN, BEGUN, WHOLE } stages[SLOTS];
    const struct disk_target *targets;
};

static void load(void *context, const struct op *op)
{
    struct loading *loading = context;
    assert(op->slot < SLOTS && loading->targets[op->slot].place != 0);
    if (op->kind == OP_EFFECT || (op->kind == OP_REFILL_END && (op->flags & OP_FLAG_KEEP) != 0)) {
        assert(loading->stages[op->slot] == WHOLE);
    } else {
        assert(loading->stages[op->slot] == (op->kind == OP_REFILL_BEGIN ? NOT_BEGUN : BEGUN));
        loading->stages[op->slot] = op->kind == OP_REFILL_END ? WHOLE : BEGUN;
    }
}

static void load_slots(const struct disk_index *index, const struct disk_source *source,
                       const struct recovery *recovery, enum load_kind kind)
{
    static struct disk_target targets[SLOT_COUNT];
    struct loading loading = {.targets = targets};
    for (uint16_t slot = 0; slot < SLOTS; slot++) {
        const struct disk_target target = recovery_target(recovery, index, slot, kind);
        targets[slot] =
            disk_index_needs(index, slot, target) != 0 ? target : (struct disk_target){0};
    }
    const int result = disk_index_visit(index, source, targets, load, &loading);
    assert(result == TORC_OK);
    for (uint16_t slot = 0; slot < SLOTS; slot++) {
        assert((loading.stages[slot] == WHOLE) == (targets[slot].place != 0));
    }
}

static void read_files(struct memory_files *files)
{
    const struct disk_source source = memory_source(files);
    struct disk_index *index = NULL;
    const int result = disk_index_create(&source, 1, files->last, 0, &index);
    assert(result == TORC_OK);
    struct recovery recovery = {0};
    load_slots(index, &source, &recovery, LOAD_SALVAGE);
    if (index->claim_count > 0) {
        recovery.cut = index->claims[index->claim_count - 1].claim.cut;
        load_slots(index, &source, &recovery, LOAD_CUT);
    }
    disk_index_destroy(index);
    memory_files_deinit(files);
}

static void read_messages(struct bytes input)
{
    static struct holdings holdings;
    struct cut_message message;
    if (holdings_decode(input, &holdings) == TORC_OK) {
        assert(holdings.cut_count <= DISK_CLAIMS_KEPT);
    }
    if (cut_message_decode(input, &message) == TORC_OK) {
        assert(message.kind >= CUT_DRAIN && message.kind <= CUT_PROGRESS);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct bytes input = {(const char *)data, size};
    struct script script = {.rest = input};
    memory_begin_segment(&script.files);
    while (script.rest.size >= 3 && script.steps < STEPS_MAX) {
        const char *step = script.rest.data;
        script.rest = (struct bytes){step + 3, script.rest.size - 3};
        take_step(&script, step[0], (uint8_t)step[1], (uint8_t)step[2]);
    }
    read_files(&script.files);

    script.files.last = 1;
    buf_append(&script.files.segments[1], input.data, input.size);
    read_files(&script.files);
    read_messages(input);
    return 0;
}
