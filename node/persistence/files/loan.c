#include "node/persistence/files/loan.h"

#include "base/error.h"
#include "node/os/data_file.h"

#include <errno.h>
#include <string.h>

#define PIECE_SIZE (DISK_BATCH_SIZE / 4) /* copied under the log's lock */

struct loan {
    struct disk *disk;
    const struct disk_batch *batch;
    struct batch_sum *sum;
    struct loan_target next; /* where the next piece goes */
};

static int append(struct loan *loan, struct bytes piece)
{
    batch_sum_add(loan->sum, piece);
    int result = data_file_write(loan->next.fd, loan->next.offset, piece);
    loan->next.offset += piece.size;
    atomic_fetch_add(&loan->disk->written, piece.size);
    /* This sync only keeps the next one short. No sync point may point into a batch. */
    if (result == TORC_OK && loan->next.offset % DISK_SYNC_BYTES < piece.size) {
        result = data_file_sync(loan->next.fd);
        data_file_uncache(loan->next.fd);
    }
    return result;
}

/* The file gets a copy of each piece, because a write may hang for longer than the lender waits. */
static int append_lent(struct loan *loan, struct bytes lent)
{
    char piece[PIECE_SIZE];
    int result = TORC_OK;
    for (size_t at = 0; result == TORC_OK && at < lent.size; at += PIECE_SIZE) {
        const size_t size = lent.size - at < PIECE_SIZE ? lent.size - at : PIECE_SIZE;
        spin_lock(&loan->disk->lock);
        const bool is_lent = loan->disk->log->done < loan->batch->end;
        if (is_lent) {
            memcpy(piece, lent.data + at, size);
        }
        spin_unlock(&loan->disk->lock);
        result = is_lent ? append(loan, (struct bytes){piece, size}) : TORC_ECLOSED;
    }
    return result;
}

/* The header comes last, when its checksum is known. Until then the batch is a torn end. */
int loan_write(struct disk *disk, const struct disk_batch *batch, struct loan_target target)
{
    struct loan loan = {
        disk, batch,
        batch_sum_create(disk_batch_size(batch), batch->kind, target.seed, target.offset), target};
    char header[BATCH_HEADER_SIZE] = {0};
    if (loan.sum == NULL) {
        errno = ENOMEM;
        return TORC_EIO;
    }
    loan.next.offset += BATCH_HEADER_SIZE;
    int result =
        append(&loan, (struct bytes){buf_head(&batch->bytes) + BATCH_HEADER_SIZE, OP_HEADER_SIZE});
    for (size_t i = 0; result == TORC_OK && i <= OP_MORE; i++) {
        result = append_lent(&loan, batch->lent[i]);
    }
    batch_sum_finish(loan.sum, header);
    if (result == TORC_ECLOSED) {
        return data_file_truncate(target.fd, target.offset) == TORC_OK ? TORC_ECLOSED : TORC_EIO;
    }
    return result == TORC_OK
               ? data_file_write(target.fd, target.offset, (struct bytes){header, sizeof(header)})
               : result;
}
