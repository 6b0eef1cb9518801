#include "ring/view/persistence.h"

#define FLAG_PINNED 1
#define FLAG_HAS_CUT 2
#define FLAG_WHOLE_FROM 4

const char *persist_mode_name(enum persist_mode mode)
{
    static const char *const names[] = {"off", "snapshot", "everysec", "always"};
    return names[mode];
}

static bool set_mode(struct persistence *persistence, uint8_t mode, bool pins, uint64_t epoch)
{
    if (mode == persistence->mode ? !pins || persistence->pinned : persistence->pinned && !pins) {
        return false;
    }
    if (mode == PERSIST_OFF || persistence->mode == PERSIST_OFF) {
        *persistence = (struct persistence){.on_epoch = mode == PERSIST_OFF ? 0 : epoch};
    }
    if (mode != persistence->mode || persistence->mode_epoch == 0) {
        persistence->mode_epoch = epoch;
    }
    persistence->mode = mode;
    persistence->pinned = pins;
    return true;
}

/* Slots that still wait for their files keep the cut that was decided for them. If that decision
 * was RECOVER_WHOLE, their cut is now the result of that earlier recovery. */
static void go_on_with_whole_copies(struct recovery *recovery, uint64_t epoch)
{
    recovery->cut = recovery->cut == RECOVER_WHOLE ? recovery->result : recovery->cut;
    recovery->whole_from = recovery->whole_from != 0 ? recovery->whole_from : recovery->epoch;
    recovery->result = persistence_first_count(epoch);
}

bool persistence_grant(struct persistence *persistence, const struct persistence_proposal *proposal,
                       uint64_t epoch)
{
    const bool is_on = persistence_is_on(persistence);
    switch ((enum persistence_proposal_kind)proposal->kind) {
    case PROPOSE_NOTHING:
    case PROPOSE_KEEP_OLDER:
    case PROPOSE_LAST_COPY_LOST: return false;
    case PROPOSE_MODE:
    case PROPOSE_PINNED_MODE:
        return set_mode(persistence, (uint8_t)proposal->value,
                        proposal->kind == PROPOSE_PINNED_MODE, epoch);
    case PROPOSE_HAS_CUT:
        if (!is_on || persistence->has_cut) {
            return false;
        }
        persistence->has_cut = true;
        return true;
    case PROPOSE_RECOVERY:
        if (is_on) {
            persistence->recovery = (struct recovery){
                .epoch = epoch, .cut = proposal->value, .result = persistence_first_count(epoch)};
        }
        return is_on;
    case PROPOSE_RECOVERY_AGAIN:
    case PROPOSE_RECOVERY_ON:
        if (persistence->recovery.epoch == 0) {
            return false;
        }
        if (proposal->kind == PROPOSE_RECOVERY_ON) {
            go_on_with_whole_copies(&persistence->recovery, epoch);
        }
        persistence->recovery.epoch = epoch;
        return true;
    }
    return false;
}

void persistence_write(const struct persistence *persistence, struct buf *out)
{
    write_u8(out, persistence->mode);
    write_u8(out, (uint8_t)((persistence->pinned ? FLAG_PINNED : 0) |
                            (persistence->has_cut ? FLAG_HAS_CUT : 0) |
                            (persistence->recovery.whole_from != 0 ? FLAG_WHOLE_FROM : 0)));
    write_u64(out, persistence->mode_epoch);
    write_u64(out, persistence->on_epoch);
    write_u64(out, persistence->recovery.epoch);
    write_u64(out, persistence->recovery.cut);
    write_u64(out, persistence->recovery.result);
    if (persistence->recovery.whole_from != 0) {
        write_u64(out, persistence->recovery.whole_from);
    }
}

void persistence_read(struct reader *reader, struct persistence *out)
{
    out->mode = read_u8(reader);
    const uint8_t flags = read_u8(reader);
    out->pinned = (flags & FLAG_PINNED) != 0;
    out->has_cut = (flags & FLAG_HAS_CUT) != 0;
    out->mode_epoch = read_u64(reader);
    out->on_epoch = read_u64(reader);
    out->recovery.epoch = read_u64(reader);
    out->recovery.cut = read_u64(reader);
    out->recovery.result = read_u64(reader);
    out->recovery.whole_from = (flags & FLAG_WHOLE_FROM) != 0 ? read_u64(reader) : 0;
    reader->failed = reader->failed || out->mode > PERSIST_ALWAYS || out->mode_epoch == 0 ||
                     (flags & ~(FLAG_PINNED | FLAG_HAS_CUT | FLAG_WHOLE_FROM)) != 0 ||
                     ((flags & FLAG_WHOLE_FROM) != 0 && out->recovery.whole_from == 0) ||
                     persistence_is_on(out) != (out->on_epoch != 0);
}

void persistence_proposal_write(const struct persistence_proposal *proposal, struct buf *out)
{
    write_u8(out, proposal->kind);
    write_u64(out, proposal->value);
}

void persistence_proposal_read(struct reader *reader, struct persistence_proposal *out)
{
    out->kind = read_u8(reader);
    out->value = read_u64(reader);
    const bool is_mode = out->kind == PROPOSE_MODE || out->kind == PROPOSE_PINNED_MODE;
    reader->failed = reader->failed || out->kind > PROPOSE_LAST_COPY_LOST ||
                     (out->kind == PROPOSE_LAST_COPY_LOST && out->value > 1) ||
                     (is_mode && out->value > PERSIST_ALWAYS);
}
