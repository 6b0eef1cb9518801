#include "ring/interest/interest_exchange.h"

#include "base/codec.h"
#include "base/error.h"

#include <stdlib.h>

/* ---- the listener's node ---- */

void interest_sender_follow_view(struct interest_sender *sender, uint64_t term,
                                 const struct interest_peers *view)
{
    const size_t size = view->size > sender->view.size ? view->size : sender->view.size;
    for (size_t i = 0; i < size; i++) {
        if (term != sender->term || !view->has[i]) {
            sender->confirmed[i] = 0; /* it may be another process when it is back */
        }
    }
    sender->term = term;
    sender->view = *view;
}

bool interest_sender_owes(const struct interest_sender *sender, size_t peer)
{
    return sender->view.has[peer] && (sender->confirmed[peer] != sender->interest.version ||
                                      sender->told_epoch[peer] < sender->view.epoch);
}

void interest_sender_write(const struct interest_sender *sender, size_t peer, struct buf *out)
{
    write_u64(out, sender->view.epoch);
    interest_write(&sender->interest, sender->confirmed[peer], out);
}

void interest_sender_answered(struct interest_sender *sender, size_t peer, uint64_t epoch,
                              uint64_t version)
{
    if (epoch < sender->view.epoch) {
        return; /* the process that has answered may be gone */
    }
    sender->confirmed[peer] = version;
    if (version != 0 || sender->interest.version == 0) {
        sender->told_epoch[peer] = epoch;
    }
}

uint64_t interest_sender_confirmed(const struct interest_sender *sender)
{
    uint64_t least = sender->view.epoch == 0 ? 0 : UINT64_MAX; /* who the others are is unknown */
    for (size_t i = 0; i < sender->view.size; i++) {
        if (sender->view.has[i] && sender->confirmed[i] < least) {
            least = sender->confirmed[i];
        }
    }
    return least;
}

/* ---- the publisher's node ---- */

void interest_receiver_deinit(struct interest_receiver *receiver)
{
    for (size_t i = 0; i < INTEREST_PEERS_MAX; i++) {
        free(atomic_load(&receiver->heard[i]));
    }
}

static void note_ready(struct interest_receiver *receiver)
{
    if (receiver->awaited_count == 0) {
        atomic_store_explicit(&receiver->ready_term, receiver->term, memory_order_release);
    }
}

void interest_receiver_follow_view(struct interest_receiver *receiver, uint64_t term,
                                   uint64_t since_epoch, const struct interest_peers *view)
{
    const bool begins = term != receiver->term;
    receiver->term = term;
    receiver->since_epoch = since_epoch;
    receiver->awaited_count = 0;
    receiver->size = view->size > receiver->size ? view->size : receiver->size;
    for (size_t i = 0; i < receiver->size; i++) {
        /* One that comes up later waits for this node with each of its subscriptions. */
        receiver->awaited[i] = (begins || receiver->awaited[i]) && i < view->size && view->has[i] &&
                               atomic_load(&receiver->epochs[i]) < since_epoch;
        receiver->awaited_count += receiver->awaited[i];
    }
    note_ready(receiver);
}

int interest_receiver_read(struct interest_receiver *receiver, size_t peer, uint64_t run,
                           struct bytes message, uint64_t *version)
{
    struct heard *heard = atomic_load(&receiver->heard[peer]);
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
        atomic_store(&receiver->heard[peer], heard);
    } else if (heard->run != run) {
        heard_reset(heard, run);
    }
    const int result = heard_read(heard, bytes_after(message, sizeof(epoch)));
    *version = heard->version;
    if (result != TORC_OK) {
        return result == TORC_EAGAIN ? TORC_OK : result; /* it is sent what is missing */
    }
    if (epoch > atomic_load(&receiver->epochs[peer])) {
        atomic_store(&receiver->epochs[peer], epoch);
    }
    if (receiver->awaited[peer] && epoch >= receiver->since_epoch) {
        receiver->awaited[peer] = false;
        receiver->awaited_count--;
        note_ready(receiver);
    }
    return TORC_OK;
}

void interest_receiver_forget(struct interest_receiver *receiver, size_t peer)
{
    struct heard *heard = atomic_load(&receiver->heard[peer]);
    if (heard != NULL) {
        heard_reset(heard, 0); /* not freed: publishers read it without the lock */
    }
    atomic_store(&receiver->epochs[peer], 0);
}
