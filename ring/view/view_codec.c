#include "ring/view/view.h"

#include "base/codec.h"
#include "base/error.h"
#include "ring/feature_level.h"

#include <assert.h>
#include <string.h>

#define VERSION_OF_LEVEL_0 3
#define VERSION_OF_LEVEL_1 4 /* the number of databases and the level itself come last */
#define VERSION_OF_LEVEL_7 5 /* a second byte of flags follows the first; it is never 0 */
#define VIEW_FLAG_CHANGING 1
#define VIEW_FLAG_TURNED_BACK 2
#define VIEW_FLAG_KEEPS_OLDER 4  /* from level 1 on */
#define VIEW_FLAG_GROUPS 8       /* from level 2 on; they follow the level */
#define VIEW_FLAG_PERSISTENCE 16 /* from level 2 on; it comes before the groups */
#define VIEW_FLAG_OUTAGE 32      /* from level 2 on; its epoch comes before the persistence */
#define VIEW_FLAG_COPIES 64      /* from level 4 on; the target ring's number follows the level */
#define VIEW_FLAG_TROUBLES 128   /* from level 5 on; they follow the target ring's copies */
#define VIEW_FLAG_PINS 256       /* from level 7 on; they come before the target ring's copies */
#define VIEW_FLAG_LACKING 512 /* from level 8 on; the nodes that lack slots follow the troubles */
#define VIEW_FLAGS 3          /* of level 0 */
#define VIEW_FLAGS_KNOWN 1023
#define NODE_FLAG_LEAVING 1
#define NODE_FLAG_PREFERRED 2
#define NODE_FLAG_REMOVING 4
#define NODE_FLAG_LOST 8
#define NODE_FLAG_LEFT_OUT 16      /* from level 1 on */
#define NODE_FLAG_TLS 32           /* from level 1 on */
#define NODE_FLAG_REPLICA_PORTS 64 /* from level 3 on */
#define NODE_FLAG_CLIENT_IP 128    /* from level 3 on */
#define NODE_FLAGS 15              /* of level 0 */

/* Readers of level 0 know nothing of levels. What they get of a view of a higher one has this id
 * among the removed nodes, where it does no harm, so that later readers know what it is. */
static const struct node_id outline_id = {"torc outline of view"};

static bool has_left_out(const struct view *view)
{
    bool any = false;
    for (size_t i = 0; i < view->node_count; i++) {
        any = any || view->nodes[i].left_out;
    }
    return any;
}

static size_t count_troubles(const struct view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        count += view->nodes[i].trouble.kind != TROUBLE_NONE;
    }
    return count;
}

static void write_troubles(const struct view *view, struct buf *out)
{
    write_u16(out, (uint16_t)count_troubles(view));
    for (size_t i = 0; i < view->node_count; i++) {
        const struct trouble *trouble = &view->nodes[i].trouble;
        if (trouble->kind != TROUBLE_NONE) {
            write_u16(out, (uint16_t)i);
            write_u8(out, trouble->kind);
            write_u8(out, trouble->set_aside);
            write_u16(out, trouble->witnesses);
            write_u16(out, trouble->wait_ms);
            write_u16(out, trouble->usual_ms);
            write_u16(out, trouble->return_after_s);
        }
    }
}

static size_t count_lacking(const struct view *view)
{
    size_t count = 0;
    for (size_t i = 0; i < view->node_count; i++) {
        count += view->nodes[i].lacks_slots;
    }
    return count;
}

static void write_lacking(const struct view *view, struct buf *out)
{
    write_u16(out, (uint16_t)count_lacking(view));
    for (size_t i = 0; i < view->node_count; i++) {
        if (view->nodes[i].lacks_slots) {
            write_u16(out, (uint16_t)i);
        }
    }
}

static void write_removed(const struct view *view, bool outline, struct buf *out)
{
    size_t first = outline && view->removed_count == REMOVED_MAX ? 1 : 0;
    write_u16(out, (uint16_t)(view->removed_count - first + outline));
    for (size_t i = first; i < view->removed_count; i++) {
        buf_append(out, view->removed[i].bytes, NODE_ID_SIZE);
    }
    if (outline) {
        buf_append(out, outline_id.bytes, NODE_ID_SIZE);
    }
}

/* `level`: the highest level that both the view and its reader have. */
static void write_node(const struct view_node *node, uint16_t level, bool changing, struct buf *out)
{
    const bool is_full = level_has(level, FEATURE_FULL_VIEW);
    const bool has_replica_ports =
        level_has(level, FEATURE_REPLICA_PORTS) && view_node_has_replica_port(node);
    const bool has_client_ip = level_has(level, FEATURE_CLIENT_IP) && node->client_ip[0] != '\0';
    /* An older reader must find the same primaries. */
    const bool leaving = level_has(level, FEATURE_PROBES) || node->status != NODE_UP
                             ? node->leaving
                             : view_node_gives_way(node);
    bool has_tls = is_full && node->tls_port != 0;
    buf_append(out, node->id.bytes, NODE_ID_SIZE);
    write_u64(out, node->incarnation);
    write_bytes16(out, bytes_of(node->host));
    write_u16(out, node->client_port);
    write_u16(out, node->direct_port);
    write_u16(out, node->http_port);
    write_u16(out, node->bus_port);
    write_bytes16(out, bytes_of(node->zone));
    write_u8(out, (uint8_t)node->status);
    write_u8(
        out,
        (uint8_t)((leaving ? NODE_FLAG_LEAVING : 0) | (node->preferred ? NODE_FLAG_PREFERRED : 0) |
                  (node->removing ? NODE_FLAG_REMOVING : 0) | (node->lost ? NODE_FLAG_LOST : 0) |
                  (is_full && node->left_out ? NODE_FLAG_LEFT_OUT : 0) |
                  (has_tls ? NODE_FLAG_TLS : 0) |
                  (has_replica_ports ? NODE_FLAG_REPLICA_PORTS : 0) |
                  (has_client_ip ? NODE_FLAG_CLIENT_IP : 0)));
    if (has_tls) {
        write_u16(out, node->tls_port);
        write_u16(out, node->tls_direct_port);
    }
    if (has_replica_ports) {
        write_u16(out, node->replica_port);
        write_u16(out, node->tls_replica_port);
    }
    if (has_client_ip) {
        write_bytes16(out, bytes_of(node->client_ip));
    }
    write_u64(out, node->last_up);
    write_u32(out, node->weight_asked);
    write_u32(out, node->weight_current);
    if (changing) {
        write_u32(out, node->weight_target);
    }
}

static bool node_suits_level(const struct view_node *node, uint16_t level)
{
    return (!node->left_out || level_has(level, FEATURE_LEFT_OUT_NODES)) &&
           (!node->lacks_slots || level_has(level, FEATURE_LACKED_SLOTS)) &&
           (node->tls_port == 0 || level_has(level, FEATURE_TLS_PORTS)) &&
           (!view_node_has_replica_port(node) || level_has(level, FEATURE_REPLICA_PORTS)) &&
           (node->client_ip[0] == '\0' || level_has(level, FEATURE_CLIENT_IP)) &&
           (node->trouble.kind == TROUBLE_NONE || level_has(level, FEATURE_PROBES));
}

bool view_is_encodable(const struct view *view)
{
    const uint16_t level = view->level;
    bool suits = (!view->outline || !level_has(level, FEATURE_FULL_VIEW)) &&
                 (!view->keeps_older || level_has(level, FEATURE_KEEPS_OLDER)) &&
                 (view->copies_target == 0 || level_has(level, FEATURE_COPIES_CHANGE)) &&
                 (!view_has_pins(view) || level_has(level, FEATURE_PINS));
    for (size_t i = 0; i < view->node_count && suits; i++) {
        suits = node_suits_level(&view->nodes[i], level);
    }
    return suits;
}

void view_encode(const struct view *view, struct buf *out)
{
    view_encode_for(view, view->level, out);
}

/* The flags for a reader of that level. They announce each optional field that it gets. */
static unsigned choose_flags(const struct view *view, uint16_t reader_level)
{
    const uint16_t level = level_common(view->level, reader_level);
    const bool keeps_older = view->keeps_older && level_has(level, FEATURE_FULL_VIEW);
    const bool has_groups = view->groups != NULL && level_has(reader_level, FEATURE_KEY_GROUPS);
    const bool has_persistence =
        view->persistence.mode_epoch != 0 && level_has(reader_level, FEATURE_PERSISTENCE);
    const bool has_outage =
        view->outage_epoch != 0 && level_has(reader_level, FEATURE_OUTAGE_EPOCH);
    const bool has_copies =
        view->copies_target != 0 && level_has(reader_level, FEATURE_COPIES_CHANGE);
    const bool has_troubles = count_troubles(view) > 0 && level_has(reader_level, FEATURE_PROBES);
    const bool has_pins = view_has_pins(view) && level_has(reader_level, FEATURE_PINS);
    const bool has_lacking =
        count_lacking(view) > 0 && level_has(reader_level, FEATURE_LACKED_SLOTS);
    return (view->changing ? VIEW_FLAG_CHANGING : 0) |
           (view->turned_back ? VIEW_FLAG_TURNED_BACK : 0) |
           (keeps_older ? VIEW_FLAG_KEEPS_OLDER : 0) | (has_groups ? VIEW_FLAG_GROUPS : 0) |
           (has_persistence ? VIEW_FLAG_PERSISTENCE : 0) | (has_outage ? VIEW_FLAG_OUTAGE : 0) |
           (has_copies ? VIEW_FLAG_COPIES : 0) | (has_troubles ? VIEW_FLAG_TROUBLES : 0) |
           (has_pins ? VIEW_FLAG_PINS : 0) | (has_lacking ? VIEW_FLAG_LACKING : 0);
}

/* Writes the fields at the end, which the flags announce. */
static void write_extras(const struct view *view, unsigned flags, uint16_t level, struct buf *out)
{
    if ((flags & VIEW_FLAG_PINS) != 0) {
        pins_write(&view->pins_current, out);
        if (view->changing) {
            pins_write(&view->pins_target, out);
        }
    }
    if ((flags & VIEW_FLAG_COPIES) != 0) {
        write_u8(out, view->copies_target);
    }
    if ((flags & VIEW_FLAG_TROUBLES) != 0) {
        write_troubles(view, out);
    }
    if ((flags & VIEW_FLAG_LACKING) != 0) {
        write_lacking(view, out);
    }
    if ((flags & VIEW_FLAG_OUTAGE) != 0) {
        write_u64(out, view->outage_epoch);
    }
    if ((flags & VIEW_FLAG_PERSISTENCE) != 0) {
        persistence_write(&view->persistence, out);
    }
    if ((flags & VIEW_FLAG_GROUPS) != 0) {
        key_groups_write(view->groups, level, out);
    }
}

void view_encode_for(const struct view *view, uint16_t reader_level, struct buf *out)
{
    assert(view->owners != NULL); /* sealed, so that every field was checked */
    const uint16_t level = level_common(view->level, reader_level);
    const bool is_full = level_has(level, FEATURE_FULL_VIEW);
    const unsigned flags = choose_flags(view, reader_level);
    const bool has_more_flags = flags > UINT8_MAX;
    const bool has_copies = (flags & VIEW_FLAG_COPIES) != 0;
    write_u16(out, has_more_flags ? VERSION_OF_LEVEL_7
                   : is_full      ? VERSION_OF_LEVEL_1
                                  : VERSION_OF_LEVEL_0);
    write_u64(out, view->epoch);
    buf_append(out, view->cluster_id.bytes, NODE_ID_SIZE);
    write_bytes16(out, bytes_of(view->cluster_name));
    /* An older reader gets the smaller number: it must not expect a copy that a slot lacks. */
    write_u8(out, has_copies ? view->copies : (uint8_t)view_least_copies(view));
    write_u32(out, view->lease_ms);
    write_u64(out, view->settled_epoch);
    write_u8(out, (uint8_t)(flags & UINT8_MAX));
    if (has_more_flags) {
        write_u8(out, (uint8_t)(flags >> 8));
    }
    write_u16(out, (uint16_t)view->node_count);
    for (size_t i = 0; i < view->node_count; i++) {
        write_node(&view->nodes[i], level, view->changing, out);
    }
    if (view->changing) {
        buf_append(out, view->moved, sizeof(view->moved));
    }
    if (is_full && has_left_out(view)) {
        buf_append(out, view->gaps, sizeof(view->gaps));
    }
    write_u8(out, (uint8_t)view->voter_count);
    for (size_t i = 0; i < view->voter_count; i++) {
        buf_append(out, view->voters[i].bytes, NODE_ID_SIZE);
    }
    write_removed(view, view->outline || (level_has(view->level, FEATURE_FULL_VIEW) && !is_full),
                  out);
    if (is_full) {
        write_u16(out, view->databases);
        write_u16(out, view->level);
    }
    write_extras(view, flags, level, out);
}

static void read_node(struct reader *reader, uint16_t version, bool changing,
                      struct view_node *node)
{
    memset(node, 0, sizeof(*node));
    read_raw(reader, node->id.bytes, NODE_ID_SIZE);
    node->incarnation = read_u64(reader);
    read_text16(reader, node->host, HOST_SIZE_MAX);
    node->client_port = read_u16(reader);
    node->direct_port = read_u16(reader);
    node->http_port = read_u16(reader);
    node->bus_port = read_u16(reader);
    read_text16(reader, node->zone, ZONE_SIZE_MAX);
    node->status = (enum node_status)read_u8(reader);
    uint8_t flags = read_u8(reader);
    node->leaving = (flags & NODE_FLAG_LEAVING) != 0;
    node->preferred = (flags & NODE_FLAG_PREFERRED) != 0;
    node->removing = (flags & NODE_FLAG_REMOVING) != 0;
    node->lost = (flags & NODE_FLAG_LOST) != 0;
    node->left_out = (flags & NODE_FLAG_LEFT_OUT) != 0;
    int known = version == VERSION_OF_LEVEL_0 ? NODE_FLAGS
                                              : NODE_FLAGS | NODE_FLAG_LEFT_OUT | NODE_FLAG_TLS |
                                                    NODE_FLAG_REPLICA_PORTS | NODE_FLAG_CLIENT_IP;
    reader->failed = reader->failed || (flags & ~known) != 0;
    if ((flags & NODE_FLAG_TLS) != 0) {
        node->tls_port = read_u16(reader);
        node->tls_direct_port = read_u16(reader);
        reader->failed = reader->failed || node->tls_port == 0; /* or there were two encodings */
    }
    if ((flags & NODE_FLAG_REPLICA_PORTS) != 0) {
        node->replica_port = read_u16(reader);
        node->tls_replica_port = read_u16(reader);
        reader->failed = reader->failed || !view_node_has_replica_port(node);
    }
    if ((flags & NODE_FLAG_CLIENT_IP) != 0) {
        read_text16(reader, node->client_ip, IP_TEXT_SIZE_MAX);
        reader->failed = reader->failed || node->client_ip[0] == '\0';
    }
    node->last_up = read_u64(reader);
    node->weight_asked = read_u32(reader);
    node->weight_current = read_u32(reader);
    node->weight_target = changing ? read_u32(reader) : node->weight_current;
}

static int read_nodes(struct reader *reader, uint16_t version, struct view *view)
{
    size_t count = read_u16(reader);
    if (count > NODES_MAX) {
        return TORC_ECORRUPT;
    }
    for (size_t i = 0; i < count; i++) {
        struct view_node node;
        read_node(reader, version, view->changing, &node);
        if (reader->failed) {
            return TORC_ECORRUPT;
        }
        /* view_put_node would sort them and drop duplicates, and so accept many encodings of one
         * view. */
        if (i > 0 && node_id_compare(&view->nodes[i - 1].id, &node.id) >= 0) {
            return TORC_ECORRUPT;
        }
        int error = view_put_node(view, &node);
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

static int read_removed(struct reader *reader, struct view *view)
{
    size_t count = read_u16(reader);
    if (count > REMOVED_MAX) {
        return TORC_ECORRUPT;
    }
    for (size_t i = 0; i < count; i++) {
        struct node_id id;
        read_raw(reader, id.bytes, NODE_ID_SIZE);
        if (reader->failed || view_was_removed(view, &id)) {
            return TORC_ECORRUPT;
        }
        if (i + 1 == count && node_id_equal(&id, &outline_id)) {
            view->outline = true;
            break;
        }
        int error = view_note_removed(view, &id);
        if (error != 0) {
            return error;
        }
    }
    return 0;
}

static void read_troubles(struct reader *reader, struct view *view)
{
    size_t next = 0; /* the indexes rise, or there were several encodings */
    size_t left = read_u16(reader);
    reader->failed = reader->failed || left == 0;
    for (; left > 0 && !reader->failed; left--) {
        const size_t index = read_u16(reader);
        struct trouble trouble = {.kind = read_u8(reader)};
        const uint8_t set_aside = read_u8(reader);
        trouble.set_aside = set_aside == 1;
        trouble.witnesses = read_u16(reader);
        trouble.wait_ms = read_u16(reader);
        trouble.usual_ms = read_u16(reader);
        trouble.return_after_s = read_u16(reader);
        reader->failed = reader->failed || index < next || index >= view->node_count ||
                         set_aside > 1 || trouble.kind == TROUBLE_NONE ||
                         trouble.kind > TROUBLE_UNSTABLE;
        if (!reader->failed) {
            view->nodes[index].trouble = trouble;
        }
        next = index + 1;
    }
}

static void read_lacking(struct reader *reader, struct view *view)
{
    size_t next = 0; /* the indexes rise, or there were several encodings */
    size_t left = read_u16(reader);
    reader->failed = reader->failed || left == 0;
    for (; left > 0 && !reader->failed; left--) {
        const size_t index = read_u16(reader);
        reader->failed = reader->failed || index < next || index >= view->node_count;
        if (!reader->failed) {
            view->nodes[index].lacks_slots = true;
        }
        next = index + 1;
    }
}

static void read_pins(struct reader *reader, struct view *view)
{
    pins_read(reader, &view->pins_current);
    view->pins_target = view->pins_current;
    if (view->changing) {
        pins_read(reader, &view->pins_target);
    }
    reader->failed = reader->failed || !view_has_pins(view); /* or there were two encodings */
}

static unsigned read_flags(struct reader *reader, uint16_t version)
{
    unsigned flags = read_u8(reader);
    if (version == VERSION_OF_LEVEL_7) {
        flags |= (unsigned)read_u8(reader) << 8;
        reader->failed = reader->failed || flags <= UINT8_MAX; /* or there were two encodings */
    }
    const unsigned known = version == VERSION_OF_LEVEL_0 ? VIEW_FLAGS : VIEW_FLAGS_KNOWN;
    reader->failed = reader->failed || (flags & ~known) != 0;
    return flags;
}

/* Reads the fields at the end, which the flags announce. */
static int read_extras(struct reader *reader, unsigned flags, struct view *view)
{
    int error = 0;
    if ((flags & VIEW_FLAG_PINS) != 0) {
        read_pins(reader, view);
    }
    if ((flags & VIEW_FLAG_COPIES) != 0) {
        view->copies_target = read_u8(reader);
        reader->failed = reader->failed || view->copies_target == 0;
    }
    if ((flags & VIEW_FLAG_TROUBLES) != 0) {
        read_troubles(reader, view);
    }
    if ((flags & VIEW_FLAG_LACKING) != 0) {
        read_lacking(reader, view);
    }
    if ((flags & VIEW_FLAG_OUTAGE) != 0) {
        view->outage_epoch = read_u64(reader);
        reader->failed = reader->failed || !level_has(view->level, FEATURE_OUTAGE_EPOCH) ||
                         view->outage_epoch == 0 || view->outage_epoch > view->epoch;
    }
    if ((flags & VIEW_FLAG_PERSISTENCE) != 0) {
        persistence_read(reader, &view->persistence);
        reader->failed = reader->failed || !level_has(view->level, FEATURE_PERSISTENCE);
    }
    if ((flags & VIEW_FLAG_GROUPS) != 0) {
        error = key_groups_read(reader, &view->groups);
        reader->failed =
            reader->failed || (error == 0 && !key_groups_are_known_at(view->groups, view->level));
    }
    return error != 0 ? error : reader_finish(reader);
}

static int read_view(struct reader *reader, struct view *view)
{
    uint16_t version = read_u16(reader);
    if (!reader->failed && (version < VERSION_OF_LEVEL_0 || version > VERSION_OF_LEVEL_7)) {
        return TORC_EVERSION;
    }
    view->epoch = read_u64(reader);
    read_raw(reader, view->cluster_id.bytes, NODE_ID_SIZE);
    read_text16(reader, view->cluster_name, CLUSTER_NAME_SIZE_MAX);
    view->copies = read_u8(reader);
    view->lease_ms = read_u32(reader);
    view->settled_epoch = read_u64(reader);
    const unsigned flags = read_flags(reader, version);
    if (reader->failed) {
        return TORC_ECORRUPT;
    }
    view->changing = (flags & VIEW_FLAG_CHANGING) != 0;
    view->turned_back = (flags & VIEW_FLAG_TURNED_BACK) != 0;
    view->keeps_older = (flags & VIEW_FLAG_KEEPS_OLDER) != 0;
    int error = read_nodes(reader, version, view);
    if (error != 0) {
        return error;
    }
    if (view->changing) {
        read_raw(reader, view->moved, sizeof(view->moved));
    }
    if (has_left_out(view)) {
        read_raw(reader, view->gaps, sizeof(view->gaps));
    }
    view->voter_count = read_u8(reader);
    if (view->voter_count > VOTERS_MAX) {
        return TORC_ECORRUPT;
    }
    for (size_t i = 0; i < view->voter_count; i++) {
        read_raw(reader, view->voters[i].bytes, NODE_ID_SIZE);
    }
    error = read_removed(reader, view);
    if (error != 0) {
        return error;
    }
    if (version != VERSION_OF_LEVEL_0) {
        view->databases = read_u16(reader);
        view->level = read_u16(reader);
        /* Otherwise a view of level 0 would have two encodings. */
        reader->failed = reader->failed || !level_has(view->level, FEATURE_FULL_VIEW);
    }
    return read_extras(reader, flags, view);
}

int view_decode(struct view **out, struct bytes input, const struct view *known)
{
    struct view *view = view_create();
    if (view == NULL) {
        return TORC_ENOMEM;
    }
    if (known != NULL) {
        view_expect_like(view, known);
    }
    struct reader reader;
    reader_init(&reader, input);
    int error = read_view(&reader, view);
    if (error == 0) {
        error = view_seal(view);
        error = error == TORC_EINVAL ? TORC_ECORRUPT : error;
    }
    if (error != 0) {
        view_release(view);
        return error;
    }
    *out = view;
    return 0;
}
