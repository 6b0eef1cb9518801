#include "ring/interest_exchange.h"

#include "base/codec.h"
#include "base/error.h"

#include <stdlib.h>
#include <string.h>

/* ---- the listener's node ---- */

void teller_follow_view(struct teller *teller, uint64_t term, const struct telling_view *view)
{
    const size_t size = view->size > teller->view.size ? view->size : teller->view.size;
    for (size_t i = 0; i < size; i++) {
        if (term != teller->term || !view->has[i]) {
            teller->confirmed[i] = 0; /* it may be another process when it is back */
        }
    }
    teller->term = term;
    teller->view = *view;
}

bool teller_owes(const struct teller *teller, size_t peer)
{
    return teller->view.has[peer] && (teller->confirmed[peer] != teller->interest.version ||
                                      teller->told_epoch[peer] < teller->view.epoch);
}

void teller_write(const struct teller *teller, size_t peer, struct buf *out)
{
    write_u64(out, teller->view.epoch);
    interest_write(&teller->interest, teller->confirmed[peer], out);
}

void teller_answered(struct teller *teller, size_t peer, uint64_t epoch, uint64_t version)
{
    if (epoch < teller->view.epoch) {
        return; /* the process that has answered may be gone */
    }
    teller->confirmed[peer] = version;
    if (version != 0 || teller->interest.version == 0) {
        teller->told_epoch[peer] = epoch;
    }
}

uint64_t teller_confirmed(const struct teller *teller)
{
    uint64_t least = teller->view.epoch == 0 ? 0 : UINT64_MAX; /* who the others are is unknown */
    for (size_t i = 0; i < teller->view.size; i++) {
        if (teller->view.has[i] && teller->confirmed[i] < least) {
            least = teller->confirmed[i];
        }
    }
    return least;
}

/* ---- the publisher's node ---- */

void hearer_deinit(struct hearer *hearer)
{
    for (size_t i = 0; i < TELLING_PEERS_MAX; i++) {
        free(atomic_load(&hearer->heard[i]));
    }
}

static void note_ready(struct hearer *hearer)
{
    if (hearer->awaited_count == 0) {
        atomic_store_explicit(&hearer->ready_term, hearer->term, memory_order_release);
    }
}

void hearer_follow_view(struct hearer *hearer, uint64_t term, uint64_t since_epoch,
                        const struct telling_view *view)
{
    const bool begins = term != hearer->term;
    hearer->term = term;
    hearer->since_epoch = since_epoch;
    hearer->awaited_count = 0;
    hearer->size = view->size > hearer->size ? view->size : hearer->size;
    for (size_t i = 0; i < hearer->size; i++) {
        /* One that comes up later waits for this node with each of its subscriptions. */
        hearer->awaited[i] = (begins || hearer->awaited[i]) && i < view->size && view->has[i] &&
                             atomic_load(&hearer->epochs[i]) < since_epoch;
        hearer->awaited_count += hearer->awaited[i];
    }
    note_ready(hearer);
}

int hearer_read(struct hearer *hearer, size_t peer, uint64_t run, struct bytes message,
                uint64_t *version)
{
    struct heard *heard = atomic_load(&hearer->heard[peer]);
    struct reader reader;
    reader_init(&reader, message);
    const uint64_t epoch = read_u64(&reader);
    if (reader.failed) {
        return TORC_ECORRUPT;
    }
    if (heard == NULL) {
        heard = calloc(1, sizeof(*heard));
        if (heard == NULL) {
            return TORC_ENOMEM;
        }
        heard->run = run;
        atomic_store(&hearer->heard[peer], heard);
    } else if (heard->run != run) {
        heard_reset(heard, run);
    }
    const int result = heard_read(
        heard, (struct bytes){message.data + sizeof(epoch), message.size - sizeof(epoch)});
    *version = heard->version;
    if (result != TORC_OK) {
        return result == TORC_EAGAIN ? TORC_OK : result; /* it is sent what is missing */
    }
    if (epoch > atomic_load(&hearer->epochs[peer])) {
        atomic_store(&hearer->epochs[peer], epoch);
    }
    if (hearer->awaited[peer] && epoch >= hearer->since_epoch) {
        hearer->awaited[peer] = false;
        hearer->awaited_count--;
        note_ready(hearer);
    }
    return TORC_OK;
}
