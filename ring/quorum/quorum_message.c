#include "ring/quorum/quorum_message.h"

#include "base/codec.h"
#include "base/error.h"
#include "ring/feature_level.h"
#include "ring/quorum/quorum.h"

#include <string.h>
#include <xxhash.h>

#define QUORUM_VERSION 2
#define VIEW_BYTES_MAX (4u * 1024 * 1024)
#define FLAG_LEAVING 1
#define FLAG_FAREWELL 2
#define FLAG_GRANTED 4
#define FLAG_ANSWERED 8
#define FLAG_CAPACITY 16
#define FLAG_HOLDS_MOVED_SLOTS 32
#define FLAG_FILES_ARE_NEEDED 64
#define FLAG_FINDINGS 128

#define POLICY_ONLY_REPORTS 128u
#define POLICY_LEAVE_IS_OVERDUE 64u
#define POLICY_LACKS_SLOTS 32u
#define POLICY_REPLICAS 31u

#define MAGIC_SIZE 4

uint64_t quorum_cluster_tag(const struct node_id *cluster_id)
{
    return XXH3_64bits(cluster_id->bytes, NODE_ID_SIZE);
}

static void write_id(struct buf *out, const struct node_id *id)
{
    buf_append(out, id->bytes, NODE_ID_SIZE);
}

static void read_id(struct reader *reader, struct node_id *id)
{
    read_raw(reader, id->bytes, NODE_ID_SIZE);
}

static void write_ids(struct buf *out, const struct node_id *ids, size_t count)
{
    write_u8(out, (uint8_t)count);
    for (size_t i = 0; i < count; i++) {
        write_id(out, &ids[i]);
    }
}

static size_t read_ids(struct reader *reader, struct node_id *ids, size_t count_max)
{
    size_t count = read_u8(reader);
    if (count > count_max) {
        reader->failed = true;
        return 0;
    }
    for (size_t i = 0; i < count; i++) {
        read_id(reader, &ids[i]);
    }
    return count;
}

static void write_ballot(struct buf *out, const struct ballot *ballot)
{
    write_u64(out, ballot->number);
    write_id(out, &ballot->node);
}

static void read_ballot(struct reader *reader, struct ballot *ballot)
{
    ballot->number = read_u64(reader);
    read_id(reader, &ballot->node);
}

/* A view, or nothing. */
static void write_view(struct buf *out, const struct view *view)
{
    struct buf encoded = {0};
    if (view != NULL) {
        view_encode(view, &encoded);
    }
    out->failed = out->failed || encoded.failed;
    write_bytes32(out, buf_bytes(&encoded));
    buf_deinit(&encoded);
}

static int read_view(struct reader *reader, const struct view *known, const struct view **out)
{
    struct bytes bytes = read_bytes32(reader, VIEW_BYTES_MAX);
    struct view *view = NULL;
    int result = TORC_OK;
    if (!reader->failed && bytes.size > 0) {
        result = view_decode(&view, bytes, known);
    }
    *out = view;
    return result;
}

static void write_agreement(struct buf *out, const struct agreement_message *message)
{
    write_u8(out, message->kind);
    write_u64(out, message->instance);
    write_ballot(out, &message->ballot);
    write_ballot(out, &message->other);
    write_view(out, message->view);
}

static int read_agreement(struct reader *reader, const struct view *known,
                          struct agreement_message *message)
{
    message->kind = read_u8(reader);
    message->instance = read_u64(reader);
    read_ballot(reader, &message->ballot);
    read_ballot(reader, &message->other);
    int result = read_view(reader, known, &message->view);
    bool valid = message->kind >= AGREEMENT_PREPARE && message->kind <= AGREEMENT_REFUSED &&
                 message->ballot.number > 0 &&
                 (message->kind == AGREEMENT_PROMISE
                      ? (message->view != NULL) == (message->other.number > 0)
                      : (message->view != NULL) == (message->kind == AGREEMENT_ACCEPT)) &&
                 (message->view == NULL || message->view->epoch == message->instance);
    return result == TORC_OK && !valid ? TORC_ECORRUPT : result;
}

static void write_findings(struct buf *out, const struct quorum_wire *wire)
{
    write_u8(out, (uint8_t)wire->finding_count);
    for (size_t i = 0; i < wire->finding_count; i++) {
        write_id(out, &wire->findings[i].id);
        write_u8(out, wire->findings[i].flags);
        write_u16(out, wire->findings[i].wait_ms);
        write_u16(out, wire->findings[i].usual_ms);
    }
}

static void read_findings(struct reader *reader, struct quorum_wire *wire)
{
    const size_t count = read_u8(reader);
    reader->failed = reader->failed || count == 0 || count > QUORUM_FINDINGS_MAX;
    while (wire->finding_count < count && !reader->failed) {
        struct probe_finding *finding = &wire->findings[wire->finding_count++];
        read_id(reader, &finding->id);
        finding->flags = read_u8(reader);
        finding->wait_ms = read_u16(reader);
        finding->usual_ms = read_u16(reader);
        reader->failed = reader->failed || finding->flags == 0 || finding->flags > FINDING_FLAGS;
    }
}

/* The default is left out, unless the sizes follow. */
static void write_policy(struct buf *out, const struct quorum_wire *wire)
{
    const unsigned byte = (wire->policy.only_reports ? POLICY_ONLY_REPORTS : 0) |
                          (wire->report.lacks_slots ? POLICY_LACKS_SLOTS : 0) |
                          (wire->report.leave_is_overdue ? POLICY_LEAVE_IS_OVERDUE : 0) |
                          wire->policy.min_replicas;
    if (byte != 0 || wire->report.capacity.has_sizes) {
        write_u8(out, (uint8_t)byte);
    }
}

static void read_policy(struct reader *reader, struct quorum_wire *wire)
{
    if (reader_left(reader) > 0) {
        const uint8_t byte = read_u8(reader);
        wire->report.lacks_slots = (byte & POLICY_LACKS_SLOTS) != 0;
        wire->policy.only_reports = (byte & POLICY_ONLY_REPORTS) != 0;
        wire->report.leave_is_overdue = (byte & POLICY_LEAVE_IS_OVERDUE) != 0;
        wire->policy.min_replicas = byte & POLICY_REPLICAS;
        reader->failed =
            (byte == 0 && reader_left(reader) == 0) || wire->policy.min_replicas > COPIES_MAX;
    }
}

static void write_sizes(struct buf *out, const struct capacity *capacity)
{
    if (capacity->has_sizes) {
        write_u64(out, capacity->stored_bytes);
        large_slots_write(&capacity->large, out);
    }
    if (capacity->has_sizes && capacity->room_bytes != 0) {
        write_u64(out, capacity->room_bytes);
    }
}

static void read_sizes(struct reader *reader, struct quorum_wire *wire)
{
    if (wire->has_capacity && reader_left(reader) > 0) {
        wire->report.capacity.has_sizes = true;
        wire->report.capacity.stored_bytes = read_u64(reader);
        large_slots_read(reader, &wire->report.capacity.large);
    }
    if (wire->report.capacity.has_sizes && reader_left(reader) > 0) {
        wire->report.capacity.room_bytes = read_u64(reader);
        reader->failed = reader->failed || wire->report.capacity.room_bytes == 0;
    }
}

static void write_lease(struct buf *out, const struct quorum_wire *wire)
{
    const bool holds_moved_slots = wire->has_capacity && wire->report.capacity.holds_moved_slots;
    write_u64(out, wire->asked_ms);
    write_u64(out, wire->requester);
    write_u8(out,
             (uint8_t)((wire->report.leaving ? FLAG_LEAVING : 0) |
                       (wire->farewell ? FLAG_FAREWELL : 0) | (wire->granted ? FLAG_GRANTED : 0) |
                       (wire->answered ? FLAG_ANSWERED : 0) |
                       (wire->has_capacity ? FLAG_CAPACITY : 0) |
                       (holds_moved_slots ? FLAG_HOLDS_MOVED_SLOTS : 0) |
                       (wire->report.capacity.files_are_needed ? FLAG_FILES_ARE_NEEDED : 0) |
                       (wire->finding_count > 0 ? FLAG_FINDINGS : 0)));
    write_u64(out, wire->report.complete_epoch);
    write_ids(out, wire->silent, wire->silent_count);
    if (wire->has_capacity) {
        write_u64(out, wire->report.capacity.unevictable_bytes);
        write_u64(out, wire->report.capacity.bytes_max);
    }
    if (wire->finding_count > 0) {
        write_findings(out, wire);
    }
    write_policy(out, wire);
    write_sizes(out, &wire->report.capacity);
}

static int read_lease(struct reader *reader, struct quorum_wire *wire)
{
    wire->asked_ms = read_u64(reader);
    wire->requester = read_u64(reader);
    const uint8_t flags = read_u8(reader);
    wire->report.leaving = (flags & FLAG_LEAVING) != 0;
    wire->farewell = (flags & FLAG_FAREWELL) != 0;
    wire->granted = (flags & FLAG_GRANTED) != 0;
    wire->answered = (flags & FLAG_ANSWERED) != 0;
    wire->has_capacity = (flags & FLAG_CAPACITY) != 0;
    wire->report.capacity.holds_moved_slots = (flags & FLAG_HOLDS_MOVED_SLOTS) != 0;
    wire->report.capacity.files_are_needed = (flags & FLAG_FILES_ARE_NEEDED) != 0;
    wire->report.complete_epoch = read_u64(reader);
    wire->silent_count = read_ids(reader, wire->silent, QUORUM_SILENT_MAX);
    if (wire->has_capacity) {
        wire->report.capacity.unevictable_bytes = read_u64(reader);
        wire->report.capacity.bytes_max = read_u64(reader);
    }
    if ((flags & FLAG_FINDINGS) != 0) {
        read_findings(reader, wire);
    }
    read_policy(reader, wire);
    read_sizes(reader, wire);
    const bool valid =
        wire->has_capacity || (flags & (FLAG_HOLDS_MOVED_SLOTS | FLAG_FILES_ARE_NEEDED)) == 0;
    return valid ? TORC_OK : TORC_ECORRUPT;
}

void quorum_wire_encode(const struct quorum_wire *wire, struct buf *out)
{
    buf_append(out, QUORUM_MAGIC, MAGIC_SIZE);
    write_u8(out, QUORUM_VERSION);
    write_u8(out, wire->kind);
    write_u64(out, wire->cluster_tag);
    write_id(out, &wire->sender);
    write_u64(out, wire->incarnation);
    write_u64(out, wire->epoch);
    switch ((enum quorum_kind)wire->kind) {
    case QUORUM_LEASE_REQUEST:
    case QUORUM_LEASE_ANSWER: write_lease(out, wire); return;
    case QUORUM_AGREEMENT: write_agreement(out, &wire->agreement); return;
    case QUORUM_VIEW: write_view(out, wire->view); return;
    case QUORUM_REPORT:
        write_u8(out, wire->has_ready);
        if (wire->has_ready) {
            buf_append(out, wire->ready, sizeof(wire->ready));
        }
        write_ids(out, wire->slow, wire->slow_count);
        if (wire->certain_count > 0) {
            write_u8(out, (uint8_t)wire->certain_count);
        }
        return;
    case QUORUM_PERSISTENCE_PROPOSAL: persistence_proposal_write(&wire->persistence, out); return;
    case QUORUM_PROPOSAL:
        write_id(out, &wire->prefer);
        write_id(out, &wire->forget);
        ring_proposal_write(&wire->ring, out);
        if (wire->groups != NULL) {
            key_groups_write(wire->groups, FEATURE_LEVEL, out);
        }
        return;
    }
}

static int read_body(struct reader *reader, const struct view *known, struct quorum_wire *wire)
{
    switch ((enum quorum_kind)wire->kind) {
    case QUORUM_LEASE_REQUEST:
    case QUORUM_LEASE_ANSWER: return read_lease(reader, wire);
    case QUORUM_AGREEMENT: return read_agreement(reader, known, &wire->agreement);
    case QUORUM_VIEW: {
        int result = read_view(reader, known, &wire->view);
        return result == TORC_OK && wire->view == NULL ? TORC_ECORRUPT : result;
    }
    case QUORUM_REPORT: {
        uint8_t has_ready = read_u8(reader);
        wire->has_ready = has_ready == 1;
        if (wire->has_ready) {
            read_raw(reader, wire->ready, sizeof(wire->ready));
        }
        wire->slow_count = read_ids(reader, wire->slow, QUORUM_SLOW_MAX);
        if (reader_left(reader) > 0) {
            wire->certain_count = read_u8(reader);
            reader->failed = wire->certain_count == 0 || wire->certain_count > wire->slow_count;
        }
        return has_ready > 1 ? TORC_ECORRUPT : TORC_OK;
    }
    case QUORUM_PERSISTENCE_PROPOSAL:
        persistence_proposal_read(reader, &wire->persistence);
        return TORC_OK;
    case QUORUM_PROPOSAL: {
        read_id(reader, &wire->prefer);
        read_id(reader, &wire->forget);
        const int result = ring_proposal_read(reader, &wire->ring);
        return result == TORC_OK && reader_left(reader) > 0 ? key_groups_read(reader, &wire->groups)
                                                            : result;
    }
    }
    return TORC_ECORRUPT;
}

int quorum_wire_decode(struct quorum_wire *wire, struct bytes input, const struct view *known)
{
    struct reader reader;
    char seen[MAGIC_SIZE];
    *wire = (struct quorum_wire){0};
    reader_init(&reader, input);
    read_raw(&reader, seen, sizeof(seen));
    uint8_t version = read_u8(&reader);
    if (reader.failed || memcmp(seen, QUORUM_MAGIC, MAGIC_SIZE) != 0) {
        return TORC_ECORRUPT;
    }
    if (version != QUORUM_VERSION) {
        return TORC_EVERSION;
    }
    wire->kind = read_u8(&reader);
    wire->cluster_tag = read_u64(&reader);
    read_id(&reader, &wire->sender);
    wire->incarnation = read_u64(&reader);
    wire->epoch = read_u64(&reader);
    int result = read_body(&reader, known, wire);
    if (result == TORC_OK) {
        result = node_id_is_zero(&wire->sender) ? TORC_ECORRUPT : reader_finish(&reader);
    }
    if (result != TORC_OK) {
        quorum_wire_deinit(wire);
    }
    return result;
}

void quorum_wire_deinit(struct quorum_wire *wire)
{
    view_release(wire->agreement.view);
    view_release(wire->view);
    wire->agreement.view = NULL;
    wire->view = NULL;
    ring_proposal_deinit(&wire->ring);
    key_groups_release(wire->groups);
    wire->groups = NULL;
}
