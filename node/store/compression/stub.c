#include "node/store/compression/stub.h"

#include <assert.h>
#include <string.h>

#define FILES 256 /* only the simulator has several nodes in a process */
#define SIZE_BITS 24
#define SIZE_MASK ((1u << SIZE_BITS) - 1)

static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the state must be the first byte");

static _Atomic(struct stub_counts *) files[FILES];

bool stub_counts_register(struct stub_counts *counts)
{
    for (unsigned file = 0; file < FILES; file++) {
        struct stub_counts *none = NULL;
        counts->file = (uint8_t)file;
        if (atomic_compare_exchange_strong(&files[file], &none, counts)) {
            return true;
        }
    }
    return false;
}

void stub_counts_unregister(struct stub_counts *counts)
{
    assert(atomic_load(&counts->values) == 0);
    atomic_store(&files[counts->file], NULL);
}

struct stub stub_decode(const char *stored)
{
    uint64_t words[3];
    memcpy(words, stored, sizeof(words));
    return (struct stub){.state = (uint8_t)words[0],
                         .file = (uint8_t)(words[0] >> 8),
                         .address = words[0] >> 16,
                         .slot = (uint16_t)words[1],
                         .record_size = (uint32_t)(words[1] >> 16) & SIZE_MASK,
                         .value_size = (uint32_t)(words[1] >> (16 + SIZE_BITS)),
                         .hash = words[2]};
}

void stub_encode(const struct stub *stub, char *stored)
{
    assert(stub->state >= STUB_LOADED);
    assert(stub->value_size < stub->record_size && stub->record_size <= SIZE_MASK);
    const uint64_t words[3] = {stub->state | (uint64_t)stub->file << 8 | stub->address << 16,
                               stub->slot | (uint64_t)stub->record_size << 16 |
                                   (uint64_t)stub->value_size << (16 + SIZE_BITS),
                               stub->hash};
    memcpy(stored, words, sizeof(words));
}

void stub_count(const struct stub *stub, int change)
{
    struct stub_counts *counts = atomic_load_explicit(&files[stub->file], memory_order_acquire);
    const int64_t value_size = change * (int64_t)stub->value_size;
    const int64_t record_size = change * (int64_t)stub->record_size;
    atomic_fetch_add(&counts->values, change);
    atomic_fetch_add(&counts->name_bytes, record_size - value_size);
    if (stub->state != STUB_LOADED) {
        atomic_fetch_add(&counts->absent, value_size);
        atomic_fetch_add(&counts->absent_in[stub->slot], value_size);
    }
    atomic_fetch_add(&counts->pages[stub->address >> counts->page_shift], (uint64_t)record_size);
}
