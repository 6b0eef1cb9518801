#include "node/store/types/json/json_names.h"

#include "node/store/allocate.h"
#include "node/store/types/json/json_packed.h"

#include <assert.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#define SLOT_EMPTY 0u
#define SLOT_REMOVED 1u /* no run has the number 0, so no name has such a slot */
#define TAG_BITS 8
#define NUMBERS_MAX (UINT32_C(1) << (32 - TAG_BITS))
#define SPARE 256u /* slots: cutting a run in two moves fewer names */
#define SPARE_NUMBERS 8u

struct json_names {
    uint32_t capacity;
    uint32_t room; /* empty slots that may still be taken */
    uint32_t number_count, number_capacity;
    struct json_run *runs[]; /* by number; the slots follow */
};

struct probe {
    uint32_t at;
    uint32_t tag;
};

static uint32_t *slots_of(const struct json_names *names)
{
    return (uint32_t *)(uintptr_t)(names->runs + names->number_capacity);
}

static struct probe begin_probe(const struct json_names *names, struct bytes name)
{
    const uint64_t hash = XXH3_64bits(name.data, name.size);
    return (struct probe){(uint32_t)((hash >> 32) * names->capacity >> 32), (uint8_t)hash};
}

static void step(const struct json_names *names, struct probe *probe)
{
    probe->at = probe->at + 1 == names->capacity ? 0 : probe->at + 1;
}

const uint8_t *json_names_find(const struct json_names *names, struct bytes name,
                               struct json_run **run)
{
    const uint32_t *slots = slots_of(names);
    for (struct probe probe = begin_probe(names, name); slots[probe.at] != SLOT_EMPTY;
         step(names, &probe)) {
        const uint32_t slot = slots[probe.at];
        if ((uint8_t)slot == probe.tag && slot != SLOT_REMOVED) {
            *run = names->runs[slot >> TAG_BITS];
            const uint8_t *entries = (*run)->entries;
            const uint8_t *entry = json_find_entry(entries, entries + (*run)->used, name);
            if (entry != NULL) {
                return entry;
            }
        }
    }
    return NULL;
}

bool json_names_add(struct json_names *names, struct json_run *run, uint32_t from, uint32_t to)
{
    if (run->number == 0) {
        if (names->number_count == names->number_capacity) {
            return false;
        }
        run->number = names->number_count++;
        names->runs[run->number] = run;
    }
    uint32_t *slots = slots_of(names);
    for (const uint8_t *at = run->entries + from; at < run->entries + to;
         at = json_entry_end(at, true)) {
        struct probe probe = begin_probe(names, json_packed_name(at));
        while (slots[probe.at] > SLOT_REMOVED) {
            step(names, &probe);
        }
        if (slots[probe.at] == SLOT_EMPTY && names->room-- == 0) {
            return false;
        }
        slots[probe.at] = run->number << TAG_BITS | probe.tag;
    }
    return true;
}

/* Two names of a run may have equal slots. The search then removes the first slot, and the other
 * name still reaches the second one, because no empty slot lies between the two. */
void json_names_remove(struct json_names *names, const struct json_run *run, uint32_t from,
                       uint32_t to)
{
    uint32_t *slots = slots_of(names);
    for (const uint8_t *at = run->entries + from; at < run->entries + to;
         at = json_entry_end(at, true)) {
        struct probe probe = begin_probe(names, json_packed_name(at));
        while (slots[probe.at] != (run->number << TAG_BITS | probe.tag)) {
            assert(slots[probe.at] != SLOT_EMPTY);
            step(names, &probe);
        }
        slots[probe.at] = SLOT_REMOVED;
    }
}

void json_names_relocate(struct json_names *names, struct json_run *run)
{
    assert(run->number != 0);
    names->runs[run->number] = run;
}

struct json_names *json_names_create(struct json_runs *runs)
{
    size_t numbers = 4 * SPARE_NUMBERS;
    for (struct json_run *run = json_runs_first(runs); run != NULL; run = json_run_next(run)) {
        run->number = 0;
        numbers += 2;
    }
    const uint32_t capacity = 2 * runs->total.count;
    struct json_names *names = numbers > NUMBERS_MAX
                                   ? NULL
                                   : store_allocate(sizeof(*names) + numbers * sizeof(void *) +
                                                    capacity * sizeof(uint32_t));
    if (names == NULL) {
        return NULL;
    }
    *names = (struct json_names){.capacity = capacity,
                                 .room = capacity / 8 * 7,
                                 .number_count = 1,
                                 .number_capacity = (uint32_t)numbers};
    memset(slots_of(names), 0, capacity * sizeof(uint32_t));
    for (struct json_run *run = json_runs_first(runs); run != NULL; run = json_run_next(run)) {
        const bool added = json_names_add(names, run, 0, run->used);
        assert(added);
    }
    return names;
}

bool json_names_may_fill(const struct json_names *names, size_t count)
{
    return names->room < count + SPARE ||
           names->number_capacity - names->number_count < count + SPARE_NUMBERS;
}

bool json_names_is_wasteful(const struct json_names *names, size_t count)
{
    return count < names->capacity / 8;
}
