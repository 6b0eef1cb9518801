#include "tests/sim/real/log_queues.h"

#include "node/core/node.h"
#include "ring/view/view.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/machines.h"
#include "tests/sim/real/scenario.h"

#define OUTRUN_BYTES (256u * 1024) /* half of what refills may queue: see CMakeLists.txt */
#define MARK_EVERY (16u * 1024)
#define MARKS 256 /* they span twice the longest queue */

/* Counts the *urgent* bytes: those of operations that do not wait for the disk. */
static struct queue {
    const struct process *process;
    uint64_t urgent;
    uint64_t urgent_before[MARKS]; /* the log's positions, in steps of MARK_EVERY; a ring */
    uint64_t marked;               /* the last of those steps */
    uint64_t outrun_at;            /* 0 = never */
} queues[NODE_HOSTS];

static bool is_outrun(const struct queue *queue, const struct disk_log *log)
{
    const uint64_t written = log->done / MARK_EVERY;
    if (log->queued < OUTRUN_BYTES || written > queue->marked) {
        return false;
    }
    return queue->marked - written >= MARKS ||
           queue->urgent - queue->urgent_before[written % MARKS] >= OUTRUN_BYTES;
}

/* Refills do not wait for a disk that is outrun, fails or seems to hang. */
static bool refills_must_wait(const struct queue *queue)
{
    const uint64_t frozen_until = queue->process->frozen_until;
    return (queue->outrun_at == 0 || world_now() > queue->outrun_at + DISK_PAUSE_MAX) &&
           (frozen_until == 0 || world_now() > frozen_until + DISK_PAUSE_MAX) &&
           !causes_explain(SYMPTOM_MISCONF, host_self(), world_now());
}

static void note(const struct disk_log *log, size_t urgent_size)
{
    struct queue *queue = &queues[host_self()->index];
    if (queue->process != process_self()) {
        *queue = (struct queue){.process = process_self()};
    }
    while (queue->marked < log->position / MARK_EVERY) {
        queue->urgent_before[++queue->marked % MARKS] = queue->urgent;
    }
    if (!disk_log_is_open(log)) {
        return;
    }
    queue->urgent += urgent_size;
    const bool overflows = log->queued > log->queued_max;
    if (urgent_size >= OUTRUN_BYTES || is_outrun(queue, log)) {
        queue->outrun_at = world_now();
        /* Bursts often outrun a fast disk for a moment, and that explains no error. */
        if (machines_have_slowed_down() || overflows) {
            causes_note_disk(host_self(), 0);
        }
    }
    if (overflows && refills_must_wait(queue)) {
        fail("disks", "a refill outruns the disk of %s, and breaks its log", host_self()->name);
    }
}

/* The slot is not served until its owner has it, so such a refill does not wait. */
static bool is_owned(unsigned slot)
{
    const struct node *node = host_self()->node;
    const int index = node->view == NULL ? -1 : view_find(node->view, &node->id);
    uint16_t owners[COPIES_MAX];
    return index >= 0 && node->view->nodes[index].status == NODE_UP &&
           view_list_has(owners, view_owners(node->view, (uint16_t)slot, owners), index);
}

/* Such a node serves those slots only once it has all its others, so none of its refills waits. */
static bool brings_back_slots(void)
{
    const struct node *node = host_self()->node;
    const int index = node->view == NULL ? -1 : view_find(node->view, &node->id);
    if (index < 0 || node->view->nodes[index].status != NODE_SYNCING) {
        return false;
    }
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint16_t owners[COPIES_MAX];
        if (view_owners(node->view, slot, owners) > 0 && owners[0] == index &&
            !view_slot_is_served(node->view, slot)) {
            return true;
        }
    }
    return false;
}

void log_queues_note_op(const struct disk_log *log, const struct op *op, enum disk_cause cause)
{
    const bool is_urgent = cause == DISK_CHANGE &&
                           (op->kind == OP_EFFECT || is_owned(op->slot) || brings_back_slots());
    note(log, is_urgent ? op_size(op) : 0);
}

void log_queues_note_effects(const struct disk_log *log, size_t size)
{
    note(log, size);
}
